//! The programs of a simulated forager. They take virtual time and write ledger lines while they run.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::pin::Pin;
use std::time::Duration;

use antfarm_env::Env;
use antfarm_forager::{ProgramCall, ProgramEnd, ProgramSimulator};
use antfarm_model::ResourceUsage;
use serde_json::{Value, json};

use super::files::WorkingDirectory;
use super::ledger::Ledger;
use super::resources::grant;
use crate::history::{Invocation, Line, LineKind};
use crate::work::Program;

/// The interval between `Tick` lines.
const TICK: Duration = Duration::from_millis(100);

/// After a suspension, a program resumes this much later than its keeper. On a real machine, the program races with the
/// sentry that kills it; only real runs can test that.
const AFTER_SUSPENSION: Duration = Duration::from_millis(2);

/// `EX_TEMPFAIL`, the exit status with which a program requests a retry.
const TEMPORARY: i32 = 75;

/// The programs of one machine during one boot.
pub(super) struct Programs {
    pub(super) forager: String,
    /// The environment of the programs and their keeper.
    pub(super) env: Env,
    pub(super) ledger: Ledger,
    /// The real directory below which programs may read and write, in a run with files.
    pub(super) directory: Option<PathBuf>,
}

impl ProgramSimulator for Programs {
    fn env(&self) -> Env {
        self.env.clone()
    }

    fn usage(&self, call: &ProgramCall, run_time: Duration) -> Option<ResourceUsage> {
        let run_ms = super::clock::millis(run_time);
        grant(call).map(|_| ResourceUsage {
            cpu_ms: run_ms / 2,
            run_ms,
            peak_memory_bytes: 1 << 20,
            out_of_memory: false,
        })
    }

    fn run(&self, call: ProgramCall) -> Pin<Box<dyn Future<Output = ProgramEnd> + Send>> {
        let (forager, ledger, env) = (self.forager.clone(), self.ledger.clone(), self.env.clone());
        let directory = self.directory.as_ref().and_then(|root| WorkingDirectory::of(&call.environment, root));
        Box::pin(async move {
            // Use the last argument as the program's name, because a shell command is passed as its shell's last
            // argument.
            let name = call.command.last().map_or("", String::as_str);
            #[cfg(test)]
            if name == super::files::attachments::PROGRAM {
                return super::files::attachments::run(&call).await;
            }
            let Some(program) = Program::named(name) else {
                return ProgramEnd { code: 127, output: String::new() };
            };
            let line = |event, exit| line(&call.environment, &forager, event, exit);
            let invocation = invocation(&call);
            let files = directory.as_ref().map(WorkingDirectory::consume);
            let start =
                Line { invocation: invocation.clone(), files, grant: grant(&call), ..line(LineKind::Start, None) };
            let write_outputs = |count| directory.iter().for_each(|it| it.write_outputs(&start, count));
            ledger.write(start.clone());
            write_outputs(1);
            for _ in 0..program.ticks {
                let suspended = suspended(&env);
                tokio::time::sleep(TICK).await;
                if self::suspended(&env) > suspended {
                    tokio::time::sleep(AFTER_SUSPENSION).await;
                }
                ledger.write(line(LineKind::Tick, None));
            }
            write_outputs(usize::MAX);
            if program.requests_retry && call.environment.get("ANTFARM_ATTEMPT").is_some_and(|attempt| attempt == "1") {
                ledger.write(line(LineKind::End, Some(TEMPORARY)));
                return ProgramEnd { code: TEMPORARY, output: String::new() };
            }
            // A shell command gets its arguments as variables.
            if call.environment.contains_key("FAILS") {
                ledger.write(line(LineKind::End, Some(1)));
                return ProgramEnd { code: 1, output: String::new() };
            }
            let end = line(LineKind::End, None);
            let mut output = json!({"fence": end.fence});
            if let Some(Invocation { args, .. }) = invocation {
                let attempt = call.environment.get("ANTFARM_ATTEMPT").and_then(|attempt| attempt.parse().ok());
                let may_fail = end.index.is_multiple_of(2) && args["given"].get("item").is_none_or(|item| item == "a");
                if may_fail && attempt <= args["failing_attempts"].as_u64() {
                    ledger.write(line(LineKind::End, Some(1)));
                    return ProgramEnd { code: 1, output: String::new() };
                }
                output["args"] = args;
                output["list"] = list(end.fence);
            }
            let output = output.to_string();
            ledger.write(end);
            ProgramEnd { code: 0, output }
        })
    }
}

/// The list that an attempt returns, with up to four items. It depends on the fence, so that items move, repeat and
/// change between attempts.
fn list(fence: u64) -> Value {
    let item = |position| match (fence / 5 + position) % 4 {
        1 => fence.to_string(),
        3 => "b".to_owned(),
        _ => "a".to_owned(),
    };
    (0..fence % 5).map(item).collect()
}

/// The inputs to record in the ledger. `None` unless the program is a [step](crate::history::Step) of a workflow.
fn invocation(call: &ProgramCall) -> Option<Invocation> {
    let args: Value = serde_json::from_str(&call.input).ok()?;
    args.get("failing_attempts")?;
    Some(Invocation { args, idempotency_key: call.environment.get("ANTFARM_IDEMPOTENCY_KEY")?.clone() })
}

/// The total time for which the machine was suspended since it booted.
fn suspended(env: &Env) -> Duration {
    env.boot_time().saturating_sub(env.monotonic())
}

fn line(environment: &BTreeMap<String, String>, forager: &str, event: LineKind, exit: Option<i32>) -> Line {
    let text = |name: &str| environment.get(name).cloned().unwrap_or_default();
    let number = |name: &str| text(name).parse().unwrap_or(0);
    Line {
        event,
        graph: text("ANTFARM_GRAPH"),
        node: text("ANTFARM_NODE"),
        index: u32::try_from(number("ANTFARM_ARRAY_INDEX")).unwrap_or(0),
        fence: number("ANTFARM_FENCE"),
        epoch: number("ANTFARM_EPOCH"),
        forager: forager.to_owned(),
        at: 0,
        exit,
        invocation: None,
        files: None,
        grant: None,
    }
}
