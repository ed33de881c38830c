//! Supervises one simulated attempt under the keeper.

use std::sync::Arc;

use antfarm_env::Env;
use antfarm_protocol::AttemptRef;
use antfarm_protocol::session::Details;
use tokio::sync::{mpsc, watch};

use super::stop::StopSchedule;
use super::supervisor::Report;
use crate::attempt::{Ended, Exit, Measurement, Start};
use crate::keeper::simulated::{ProgramCall, ProgramEnd, ProgramSimulator};
use crate::process::ProcessMark;

/// The signal that ends a simulated program as soon as it is stopped.
const SIGTERM: i32 = 15;

/// Runs a simulated program, and reports its start and end to the keeper server.
pub(super) async fn supervise(
    start: Box<Start>,
    simulator: Arc<dyn ProgramSimulator>,
    env: Env,
    reports: mpsc::Sender<(AttemptRef, Report)>,
    mut deadlines: watch::Receiver<StopSchedule>,
) {
    let (attempt, memory_limit) = (start.attempt, start.memory_limit());
    // A simulated program has no pid.
    let program = ProcessMark { id: 0, started_ticks: start.mark };
    let _ = reports.send((attempt, Report::Started(program))).await; // the keeper may have exited
    let environment = start.environment.into_iter().collect();
    let (call, began) = (ProgramCall { command: start.command, environment, input: start.input }, env.monotonic());
    let mut run = simulator.run(call.clone());
    let ended = loop {
        let schedule = *deadlines.borrow_and_update();
        let stop_in = schedule.deadlines().stop_at.saturating_sub(env.boot_time());
        tokio::select! {
            biased;
            ProgramEnd { code, output } = &mut run => {
                let output = output.into_bytes();
                let details = (code != 0).then(|| Details { exit_code: Some(code), ..Details::default() }.into());
                break Ended { output, details, ..Ended::without_output(Exit::Code(code), None) };
            }
            changed = deadlines.changed() => if changed.is_err() {
                return; // the keeper was killed, which also kills the program
            },
            () = tokio::time::sleep(stop_in) => if schedule.deadlines().stop_at <= env.boot_time() {
                let details = Some(Details { signal: Some(SIGTERM), ..Details::default() }.into());
                break Ended { details, ..Ended::without_output(Exit::Signal(SIGTERM), Some(schedule.cause())) };
            },
        }
    };
    drop(run);
    let usage = simulator.usage(&call, env.monotonic().saturating_sub(began));
    let ended = ended.measured(usage.map(|usage| Measurement {
        cpu_ms: usage.cpu_ms,
        run_ms: usage.run_ms,
        peak_memory_bytes: usage.peak_memory_bytes,
        killed_at_bytes: memory_limit.filter(|_| usage.out_of_memory),
    }));
    let _ = reports.send((attempt, Report::Ended(ended))).await; // the keeper may have exited
}
