//! Describes the workload's programs, which are shell scripts in real runs and tasks in simulated ones.

use serde_json::{Value, json};

/// A tool that runs as a program and writes ledger lines while it runs.
pub(crate) struct Program {
    pub(crate) name: &'static str,
    cost_class: &'static str,
    effects: &'static str,
    /// How many `Tick` lines the program writes, 100 ms apart.
    pub(crate) ticks: u32,
    /// Whether the program's first attempt exits with status 75 to request a retry.
    pub(crate) requests_retry: bool,
    /// Whether the program has a disconnect grace of [`GRACE_MS`].
    has_grace: bool,
}

const fn program(name: &'static str, cost_class: &'static str, effects: &'static str, ticks: u32) -> Program {
    Program { name, cost_class, effects, ticks, requests_retry: false, has_grace: false }
}

/// The disconnect grace of the programs that have one.
pub(crate) const GRACE_MS: u64 = 2_000;

/// The programs without limits.
pub(crate) const PROGRAMS: [Program; 6] = [
    program("work", "cpu", "guarded", 2),
    program("labour", "model", "guarded", 50),
    program("pay", "io", "irrevocable", 2),
    Program { requests_retry: true, ..program("pay-twice", "io", "irrevocable", 1) },
    Program { has_grace: true, ..program("graced", "io", "guarded", 60) },
    program("endless", "io", "guarded", 36_000),
];

/// The programs of graphs with limits.
pub(crate) const LIMITED_PROGRAMS: [Program; 2] =
    [program("capped", "io", "guarded", 3), program("paced", "cpu", "guarded", 1)];

/// The programs that only graphs with files use.
pub(crate) const FILE_PROGRAMS: [Program; 1] = [program("compute", "cpu", "pure", 4)];

/// The programs whose manifests have `resources`.
pub(crate) const SIZED_PROGRAMS: [Program; 2] =
    [program("train", "cpu", "guarded", 3), program("infer", "io", "idempotent", 12)];

/// The programs that are no declared tool, and that only nodes with `run` start.
pub(crate) const SUBMITTED_PROGRAMS: [Program; 1] = [program("instant", "cpu", "guarded", 0)];

impl Program {
    /// Looks up a program in all lists.
    pub(crate) fn named(name: &str) -> Option<&'static Self> {
        let lists: [&[Self]; 5] = [&PROGRAMS, &LIMITED_PROGRAMS, &FILE_PROGRAMS, &SIZED_PROGRAMS, &SUBMITTED_PROGRAMS];
        lists.into_iter().flatten().find(|program| program.name == name)
    }

    /// The tool's manifest as JSON.
    pub(crate) fn manifest(&self) -> Value {
        let mut manifest = json!({"cost_class": self.cost_class, "effects": self.effects, "retries": 20, "backoff": {"initial": "50ms", "max": "1s"}});
        if self.has_grace {
            manifest["disconnect_grace"] = format!("{GRACE_MS}ms").into();
        }
        manifest
    }
}
