//! The workload's programs as shell scripts. They behave like the simulator's programs.

use std::fmt::Write as _;
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::process::Command;

use super::cluster::Cluster;
use super::workload::wall_ms;
use crate::history::{Tool, Workload};
use crate::work::files::MAX_RECORDED_BYTES;
use crate::work::resources::{REVISIONS, capacity};
use crate::work::{FILE_PROGRAMS, LIMITED_PROGRAMS, PROGRAMS, Program, SIZED_PROGRAMS, SUBMITTED_PROGRAMS};

/// This forager starts a process for each attempt. The others run the same tools in persistent workers.
const FORAGER_WITHOUT_WORKERS: &str = "forager-3";

/// The shell writes a longer ledger line in pieces, between which another program could write. So `dd` collects them.
const MAX_DIRECT_BYTES: usize = 3_000;

/// One start of a forager.
pub(super) struct Forager<'a> {
    pub(super) cluster: &'a Cluster,
    pub(super) name: &'a str,
    /// The revision of its `[resources]`.
    pub(super) revision: u32,
}

/// Writes the programs that nodes with `run` find on the `PATH` of each start of a forager.
pub(super) fn install(cluster: &Cluster) -> anyhow::Result<()> {
    let names: Vec<String> = Cluster::forager_names().collect();
    let starts = names.iter().flat_map(|name| (0..REVISIONS).map(move |turn| Forager::of(cluster, name, turn)));
    for forager in starts.filter(Forager::allows_shell) {
        fs::create_dir_all(forager.bin())?;
        for program in PROGRAMS.iter().chain(&FILE_PROGRAMS).chain(&SUBMITTED_PROGRAMS) {
            let (path, script) = (forager.bin().join(program.name), forager.script(program));
            let main = format!("if [ -n \"$ANTFARM_REQUEST_FD\" ]; then\n{WORKER_MAIN}else\n{PROGRAM_MAIN}fi\n");
            fs::write(&path, format!("#!/bin/sh\n{script}{main}"))?;
            fs::set_permissions(&path, fs::Permissions::from_mode(0o755))?;
        }
    }
    Ok(())
}

impl<'a> Forager<'a> {
    /// The forager after `turn` earlier starts. It skips a revision without a capacity, because it would detect one.
    pub(super) fn of(cluster: &'a Cluster, name: &'a str, turn: u32) -> Self {
        let varies = cluster.setup.workload == Workload::Resources && !capacity(name, turn % REVISIONS).is_empty();
        Self { cluster, name, revision: if varies { turn % REVISIONS } else { 0 } }
    }

    /// Whether the workload has nodes with `run`.
    pub(super) fn allows_shell(&self) -> bool {
        matches!(self.cluster.setup.workload, Workload::Resources | Workload::Queue)
    }

    /// Sets the forager's environment, which its programs inherit.
    pub(super) fn attach(&self, command: &mut Command) {
        if self.allows_shell() {
            let path = std::env::var("PATH").unwrap_or_default();
            command.env("PATH", format!("{}:{path}", self.bin().display())).env_remove("CUDA_VISIBLE_DEVICES");
        }
    }

    fn bin(&self) -> PathBuf {
        self.cluster.folder.join(format!("bin-{}-{}", self.name, self.revision))
    }

    /// The `[tools]` of the forager's configuration.
    pub(super) fn tools(&self) -> String {
        let workload = self.cluster.setup.workload;
        let others: &[Program] = match workload {
            Workload::Files => &FILE_PROGRAMS,
            Workload::Resources => &SIZED_PROGRAMS,
            Workload::Plain | Workload::Workflows | Workload::Flows | Workload::Queue => &[],
        };
        let mut text = String::new();
        for program in PROGRAMS.iter().chain(&LIMITED_PROGRAMS).chain(others) {
            // The ledger times a rate-limited attempt by the start of its process, which a worker's attempt does not
            // have. The short timeout of a node with files would include the wait for a worker.
            let (main, key) = if workload == Workload::Files {
                (PROGRAM_MAIN, "allow_files = true\n")
            } else if self.name == FORAGER_WITHOUT_WORKERS || program.name == Tool::Paced.name() {
                (PROGRAM_MAIN, "")
            } else {
                (WORKER_MAIN, "persistent = true\n")
            };
            let (name, script) = (program.name, self.script(program) + main);
            // Writing to a `String` cannot fail.
            let _ = write!(text, "\n[tools.{name}]\ncommand = [\"/bin/sh\", \"-c\", '''\n{script}''']\n{key}");
        }
        text
    }

    /// Defines the shell function `attempt`, which reads `args`, appends lines to the ledger while it runs, and sets
    /// `result`.
    fn script(&self, program: &Program) -> String {
        let Self { cluster: Cluster { ledger, folder, setup, .. }, name: forager, revision } = self;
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
        let data = folder.join(forager);
        let (look, finish) = match setup.workload {
            Workload::Files => {
                (format!("data=\"{}\" max_recorded={MAX_RECORDED_BYTES}\n{READ_FILES}", data.display()), FINISH_OUTPUTS)
            }
            Workload::Resources => (format!("revision={revision}\n{READ_GRANT}"), ""),
            Workload::Plain | Workload::Workflows | Workload::Flows | Workload::Queue => (String::new(), ""),
        };
        format!(
            r#"line() {{ printf '{{"event":"%s","graph":"%s","node":"%s","index":%s,"fence":%s,"epoch":%s,"forager":"{forager}","at":%s%s}}\n' "$1" "$ANTFARM_GRAPH" "$ANTFARM_NODE" "${{ANTFARM_ARRAY_INDEX:-0}}" "$ANTFARM_FENCE" "$ANTFARM_EPOCH" "${{3:-$(date +%s%3N)}}" "$2"; }}
mark() {{ if [ ${{#2}} -gt {MAX_DIRECT_BYTES} ]; then line "$@" | dd bs=4M iflag=fullblock status=none; else line "$@"; fi >> "{ledger}"; }}
attempt() {{
invocation= result= list= seen=
{started}{READ_STEP}
{look}mark start "$invocation$seen" "$started"
left={ticks}; while [ "$left" -gt 0 ]; do sleep 0.1; mark tick ''; left=$((left - 1)); done
{finish}{again}{END_STEP}
mark end ''
result="{{\"fence\":$ANTFARM_FENCE$result}}"
}}
"#,
            ticks = program.ticks,
        )
    }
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
/// belongs to this step. The children of odd items never fail, so that some succeed beside those that do.
const READ_STEP: &str = r#"case $args in *'"failing_attempts":'*)
  invocation=",\"invocation\":{\"args\":$args,\"idempotency_key\":\"$ANTFARM_IDEMPOTENCY_KEY\"}"
  failing=${args#*'"failing_attempts":'}; failing=${failing%%[!0-9]*}
  case $ANTFARM_NODE in *.[13].*) failing=0; esac
esac"#;

/// Shell code that ends a workflow step: it fails the attempt if `failing` requires that, and otherwise sets `result`.
const END_STEP: &str = r#"if [ -n "$invocation" ]; then
  if [ $((${ANTFARM_ARRAY_INDEX:-0} % 2)) = 0 ] && [ "$ANTFARM_ATTEMPT" -le "$failing" ]; then mark end ',"exit":1'; return 1; fi
  set -- a "$ANTFARM_FENCE" a b a "$ANTFARM_FENCE" a b; shift $((ANTFARM_FENCE / 5 % 4))
  left=$((ANTFARM_FENCE % 5)); while [ $left -gt 0 ]; do list="$list${list:+,}\"$1\""; shift; left=$((left - 1)); done
  result=",\"args\":$args,\"list\":[$list]"
fi"#;

/// Shell code that sets `seen` to the files in the attempt's directory, and overwrites them. That must not reach the
/// cache.
const READ_FILES: &str = r#"files=
while read -r size path; do
  [ -n "$path" ] || continue
  if [ "$size" -gt "$max_recorded" ]; then text=$(sha256sum < "$path"); text="$size bytes with the hash ${text%% *}"
  else IFS= read -r text < "$path"; fi
  files="$files${files:+,}\"$path\":\"$text\""; echo overwritten by a program > "$path"
done <<END
$(case $PWD in "$data"/*) find . -type f -printf '%s %P\n'; esac)
END
[ -z "$files" ] || seen=",\"files\":{$files}"
out=out-${ANTFARM_NODE##*.}
output() { [ -z "$files" ] || printf %s "${ANTFARM_NODE%"${ANTFARM_NODE##*.}"}$1 of $ANTFARM_GRAPH[${ANTFARM_ARRAY_INDEX:-0}]#$ANTFARM_FENCE" > "$out/$1"; }
[ -z "$files" ] || mkdir -p "$out/only"
output first
"#;

/// Shell code that writes the rest of the [outputs](crate::work::files::outputs).
const FINISH_OUTPUTS: &str = "output \"only/$ANTFARM_FENCE\"; output rest\n";

/// Shell code that sets `seen` to the program's [grant](crate::history::Grant).
const READ_GRANT: &str = r#"for name in CUDA_VISIBLE_DEVICES ANTFARM_CPUS; do
  case $variables in *"\"$name\""*) value=${variables#*"$name"'":"'}; value=${value%%'"'*}; eval "$name=\$value"; esac
done
gpus=; IFS=,; for id in $CUDA_VISIBLE_DEVICES; do gpus="$gpus${gpus:+,}\"$id\""; done; unset IFS
seen=",\"grant\":{\"revision\":$revision,\"cpus\":${ANTFARM_CPUS:-null},\"gpus\":[$gpus]}"
"#;

/// The wall time at which the machine booted.
fn boot_wall_ms() -> u64 {
    let uptime = rustix::time::clock_gettime(rustix::time::ClockId::Boottime);
    wall_ms() - (uptime.tv_sec * 1_000 + uptime.tv_nsec / 1_000_000).unsigned_abs()
}
