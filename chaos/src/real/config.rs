//! Generates the configuration files of queens and foragers, including the scripts that foragers run.

use std::fmt::Write as _;

use super::cluster::Cluster;
use super::workload::wall_ms;
use crate::history::Tool;
use crate::work::limits::zone_of;
use crate::work::{LIMITED_PROGRAMS, PROGRAMS, Program};

pub(super) const FORAGERS: u16 = 3;

/// This forager starts a process for each attempt. The others run the same tools in persistent workers.
const FORAGER_WITHOUT_WORKERS: &str = "forager-3";

/// The slots of each forager.
pub(super) const SLOTS: u32 = 8;

/// The slots of each forager for the cost class `model`.
pub(super) const MODEL_SLOTS: u32 = 2;

/// The lease is short, so that foragers can be declared lost within a run.
const LEASE_TTL: &str = "3s";
const LEASE_HEARTBEAT: &str = "300ms";
const KILL_GRACE: &str = "500ms";

/// The local and replicated settings that a rolling restart switches between two sets of values.
pub(super) struct Settings {
    pub(super) lease_ttl: &'static str,
    poison_limit: u32,
    /// A line of `[raft]`, or nothing for adaptive timeouts.
    timeouts: &'static str,
}

impl Settings {
    pub(super) fn of(is_alternative: bool) -> Self {
        if is_alternative {
            Self { lease_ttl: "4s", poison_limit: 5, timeouts: "election_timeout_max = '400ms'" }
        } else {
            Self { lease_ttl: LEASE_TTL, poison_limit: 3, timeouts: "" }
        }
    }
}

/// The configuration file of a queen. A spare queen is configured to join the current members.
pub(super) fn queen(id: u16, cluster: &Cluster) -> String {
    let Cluster { setup, network, folder, .. } = cluster;
    let members = if id <= setup.queens {
        let founders = (1..=setup.queens).map(|id| {
            format!("  {{ id = {id}, http = \"{}\", raft = \"{}\" }},\n", network.http(id), network.raft(id))
        });
        format!("initial_members = [\n{}]", founders.collect::<Vec<_>>().concat())
    } else {
        let others = cluster.queens().into_iter().filter(|other| *other != id);
        format!("join = {:?}", others.map(|other| network.raft(other).to_string()).collect::<Vec<_>>())
    };
    let Settings { lease_ttl, poison_limit, timeouts } = cluster.settings();
    let snapshots = if setup.snapshots_often { "snapshot_floor = \"64KiB\"\nentries_kept = 128\n" } else { "" };
    format!(
        "id = {id}\ncluster_id = \"chaos\"\ninsecure = true\ndata_dir = \"{}\"\nhttp = \"{}\"\n{members}\n\n\
         [raft]\naddress = \"{}\"\n{timeouts}\n\n\
         [lease]\nttl = \"{lease_ttl}\"\nheartbeat = \"{LEASE_HEARTBEAT}\"\n\n\
         [scheduler]\npoison_limit = {poison_limit}\n\n[storage]\nengine = \"{}\"\n{snapshots}",
        folder.join(format!("queen-{id}")).display(),
        network.http(id),
        network.raft(id),
        setup.engine.name(),
    )
}

/// The configuration file of a forager.
pub(super) fn forager(name: &str, cluster: &Cluster) -> String {
    let Cluster { network, folder, ledger, .. } = cluster;
    let queens: Vec<String> = cluster.queens().iter().map(|id| format!("\"http://{}\"", network.http(*id))).collect();
    let mut text = format!(
        "name = \"{name}\"\nqueens = [{}]\ndata_dir = \"{}\"\nslots = {SLOTS}\nkill_grace = \"{KILL_GRACE}\"\n\n[class_slots]\nmodel = {MODEL_SLOTS}\n\n[labels]\nzone = \"{}\"\n",
        queens.join(", "),
        folder.join(name).display(),
        zone_of(name),
    );
    for program in PROGRAMS.iter().chain(&LIMITED_PROGRAMS) {
        // The ledger times a rate-limited attempt by the start of its process, which a worker's attempt does not have.
        let is_persistent = name != FORAGER_WITHOUT_WORKERS && program.name != Tool::Paced.name();
        let (main, key) = if is_persistent { (WORKER_MAIN, "persistent = true\n") } else { (PROGRAM_MAIN, "") };
        let script = script(program, name, ledger) + main;
        // Writing to a `String` cannot fail.
        let _ = write!(text, "\n[tools.{}]\ncommand = [\"/bin/sh\", \"-c\", '''\n{script}''']\n{key}", program.name);
    }
    text
}

/// Defines the shell function `attempt`, which reads `args`, appends lines to the ledger while it runs, and sets
/// `result`. It behaves like the simulator's programs.
fn script(program: &Program, forager: &str, ledger: &str) -> String {
    let again = if program.requests_retry {
        "if [ \"$ANTFARM_ATTEMPT\" = 1 ]; then mark end ',\"exit\":75'; return 75; fi\n"
    } else {
        ""
    };
    // A rate limit applies to process starts, and on a busy machine the first ledger line can lag by more than the
    // limit's margin. So use the start time in field 22 of `/proc/PID/stat`, in hundredths of a second since boot.
    let started = if program.name == Tool::Paced.name() {
        format!("read -r stat < /proc/$$/stat; set -- $stat; started=$(({} + ${{22}} * 10))\n", boot_wall_ms())
    } else {
        String::new()
    };
    format!(
        r#"mark() {{ printf '{{"event":"%s","graph":"%s","node":"%s","index":%s,"fence":%s,"epoch":%s,"forager":"{forager}","at":%s%s}}\n' "$1" "$ANTFARM_GRAPH" "$ANTFARM_NODE" "${{ANTFARM_ARRAY_INDEX:-0}}" "$ANTFARM_FENCE" "$ANTFARM_EPOCH" "${{3:-$(date +%s%3N)}}" "$2" >> "{ledger}"; }}
attempt() {{
invocation= result= list=
{started}{READ_STEP}
mark start "$invocation" "$started"
left={ticks}; while [ "$left" -gt 0 ]; do sleep 0.1; mark tick ''; left=$((left - 1)); done
{again}{END_STEP}
mark end ''
result="{{\"fence\":$ANTFARM_FENCE$result}}"
}}
"#,
        ticks = program.ticks,
    )
}

const PROGRAM_MAIN: &str = "read -r args; attempt && printf %s \"$result\"\n";

/// Runs each attempt in the worker's own process, so that only the worker's death stops its ledger lines.
const WORKER_MAIN: &str = r#"echo '{"ready":true}' >&4
while read -r request <&3; do
  args=${request#*'"args":'}; args=${args%',"dir":'*}; variables=${request##*'"env":'}
  for name in GRAPH NODE ARRAY_INDEX ATTEMPT FENCE EPOCH IDEMPOTENCY_KEY; do
    case $variables in *"ANTFARM_$name"*) value=${variables#*"ANTFARM_$name"'":"'};; *) value=;; esac
    value=${value%%'"'*}; eval "ANTFARM_$name=\$value"
  done
  if attempt; then reply="\"result\":$result"; else reply="\"error\":\"exit code $?\",\"status\":$?"; fi
  printf '%s,%s}\n' "${request%%,*}" "$reply" >&4
done
"#;

/// Shell code that sets `invocation` and `failing` if the program is a [step](crate::history::Step) of a workflow. The
/// step's arguments can contain those of earlier steps, but JSON keys are sorted, so the first `failing_attempts`
/// belongs to this step.
const READ_STEP: &str = r#"case $args in *'"failing_attempts":'*)
  invocation=",\"invocation\":{\"args\":$args,\"idempotency_key\":\"$ANTFARM_IDEMPOTENCY_KEY\"}"
  failing=${args#*'"failing_attempts":'}; failing=${failing%%[!0-9]*}
esac"#;

/// Shell code that ends a workflow step: it fails the attempt if `failing` requires that, and otherwise sets `result`.
const END_STEP: &str = r#"if [ -n "$invocation" ]; then
  if [ $((${ANTFARM_ARRAY_INDEX:-0} % 2)) = 0 ] && [ "$ANTFARM_ATTEMPT" -le "$failing" ]; then mark end ',"exit":1'; return 1; fi
  set -- a "$ANTFARM_FENCE" a b a "$ANTFARM_FENCE" a b; shift $((ANTFARM_FENCE / 5 % 4))
  left=$((ANTFARM_FENCE % 5)); while [ $left -gt 0 ]; do list="$list${list:+,}\"$1\""; shift; left=$((left - 1)); done
  result=",\"args\":$args,\"list\":[$list]"
fi"#;

/// The wall time at which the machine booted.
fn boot_wall_ms() -> u64 {
    let uptime = rustix::time::clock_gettime(rustix::time::ClockId::Boottime);
    wall_ms() - (uptime.tv_sec * 1_000 + uptime.tv_nsec / 1_000_000).unsigned_abs()
}
