//! Tool manifests: cost class, effect class, timeout and retries.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::{Name, SHELL_TOOL, Span};

/// The kind of resource that a tool mainly uses. Each class has its own queue.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum CostClass {
    /// Computation on the forager.
    Cpu,
    /// Waiting for disks and networks.
    Io,
    /// A slow, expensive call to a machine learning model.
    Model,
}

impl CostClass {
    /// All classes, in the order in which the scheduler's round robin visits their queues.
    pub const ALL: [Self; 3] = [Self::Cpu, Self::Io, Self::Model];

    /// The position in [`CostClass::ALL`].
    pub const fn index(self) -> usize {
        self as usize
    }

    /// The class's name in a manifest, such as `cpu`.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Cpu => "cpu",
            Self::Io => "io",
            Self::Model => "model",
        }
    }
}

impl fmt::Display for CostClass {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

/// Whether a tool is safe to repeat, which determines whether an attempt with an unknown outcome is reissued.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum EffectClass {
    /// A computation without side effects. It is reissued when its forager is suspect; if two attempts run, the first
    /// result wins.
    Pure,
    /// A call that deduplicates itself by the idempotency key: reissued when its forager is suspect.
    Idempotent,
    /// A write whose target can check the fence: reissued only when its forager is lost.
    #[default]
    Guarded,
    /// An effect such as a payment or an email: never reissued automatically.
    Irrevocable,
}

impl EffectClass {
    /// All classes, from the weakest to the strictest.
    pub const ALL: [Self; 4] = [Self::Pure, Self::Idempotent, Self::Guarded, Self::Irrevocable];

    /// Whether two attempts of one instance may run concurrently.
    pub const fn may_overlap(self) -> bool {
        matches!(self, Self::Pure | Self::Idempotent)
    }

    /// The class's name in a manifest, such as `guarded`.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Pure => "pure",
            Self::Idempotent => "idempotent",
            Self::Guarded => "guarded",
            Self::Irrevocable => "irrevocable",
        }
    }
}

impl fmt::Display for EffectClass {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

/// How long a failed instance waits before its next attempt: `initial`, multiplied by `factor_percent` each time, up to `max`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Backoff {
    /// The wait after the first failure.
    pub initial: Span,
    /// The multiplier for each further wait, in percent; 200 doubles it.
    pub factor_percent: u32,
    /// The longest wait.
    pub max: Span,
}

impl Default for Backoff {
    fn default() -> Self {
        Self { initial: Span::from_secs(1), factor_percent: 200, max: Span::from_secs(60) }
    }
}

impl Backoff {
    /// The wait before the next attempt, after `failures` failures (at least 1).
    pub fn after(&self, failures: u32) -> Span {
        let mut wait = self.initial.0.min(self.max.0);
        for _ in 1..failures {
            if wait >= self.max.0 {
                break;
            }
            wait = (wait.saturating_mul(u64::from(self.factor_percent)) / 100).min(self.max.0);
            if self.factor_percent <= 100 {
                break;
            }
        }
        Span(wait)
    }
}

/// The description of a tool. Graphs may use only tools that have a manifest.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Manifest {
    /// The name that nodes use for the tool.
    pub name: Name,
    /// The cost class, which selects the queue.
    pub cost_class: CostClass,
    /// Whether the tool is safe to repeat.
    pub effects: EffectClass,
    /// The time limit of an attempt, unless the node overrides it.
    pub timeout: Span,
    /// The number of retries after the first attempt, unless the node overrides it.
    pub retries: u32,
    /// The wait between attempts.
    pub backoff: Backoff,
}

impl Manifest {
    /// The timeout of a manifest that specifies none.
    pub const DEFAULT_TIMEOUT: Span = Span::from_secs(600);

    /// The retry count of a manifest that specifies none.
    pub const DEFAULT_RETRIES: u32 = 2;

    /// A manifest with the defaults: `guarded`, a timeout of 10 minutes, 2 retries, and a backoff that doubles from 1 s
    /// to 1 minute.
    pub fn new(name: Name, cost_class: CostClass) -> Self {
        Self {
            name,
            cost_class,
            effects: EffectClass::default(),
            timeout: Self::DEFAULT_TIMEOUT,
            retries: Self::DEFAULT_RETRIES,
            backoff: Backoff::default(),
        }
    }

    /// The default manifest of [`SHELL_TOOL`], which an operator may replace: `cpu`, `guarded`, a timeout of one hour
    /// and no retries.
    pub fn shell() -> Self {
        let name = Name::new(SHELL_TOOL).expect("a valid name");
        Self { timeout: Span::from_secs(3_600), retries: 0, ..Self::new(name, CostClass::Cpu) }
    }

    /// The manifests of the tools that every forager has built in.
    pub fn built_in() -> Vec<Self> {
        let cases = [
            ("append", CostClass::Io, EffectClass::Guarded),
            ("echo", CostClass::Cpu, EffectClass::Pure),
            ("fail", CostClass::Cpu, EffectClass::Pure),
            ("noop", CostClass::Cpu, EffectClass::Pure),
            ("sleep", CostClass::Io, EffectClass::Pure),
            ("spin", CostClass::Cpu, EffectClass::Pure),
        ];
        cases
            .into_iter()
            .filter_map(|(name, class, effects)| Some(Self { effects, ..Self::new(Name::new(name).ok()?, class) }))
            .collect()
    }
}
