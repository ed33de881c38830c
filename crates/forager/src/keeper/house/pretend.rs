//! Supervises one simulated attempt under the keeper.

use std::sync::Arc;

use antfarm_env::Env;
use antfarm_protocol::AttemptRef;
use tokio::sync::{mpsc, watch};

use super::attend::Report;
use super::kept::Until;
use crate::keeper::simulated::{ProgramCall, ProgramEnd, Workshop};
use crate::keeper::wire::{Ended, Exit, Start};
use crate::process::ProcessMark;

/// The signal that ends a simulated program as soon as it is stopped.
const SIGTERM: i32 = 15;

/// Runs a simulated program, and reports its start and end to the keeper server.
pub(super) async fn attend(
    start: Start,
    workshop: Arc<dyn Workshop>,
    env: Env,
    reports: mpsc::Sender<(AttemptRef, Report)>,
    mut due: watch::Receiver<Until>,
) {
    let attempt = start.attempt;
    // A simulated program has no pid.
    let program = ProcessMark { id: 0, started_ticks: start.mark };
    let _ = reports.send((attempt, Report::Started(program))).await; // the keeper may have exited
    let environment = start.environment.into_iter().collect();
    let mut run = workshop.run(ProgramCall { command: start.command, environment, input: start.input });
    let ended = loop {
        let until = *due.borrow_and_update();
        let stop_in = until.due().stop_at.saturating_sub(env.boot_time());
        tokio::select! {
            biased;
            ProgramEnd { code, output } = &mut run => {
                let output = output.into_bytes();
                break Ended { output, ..Ended::silent(Exit::Code(code), None) };
            }
            changed = due.changed() => if changed.is_err() {
                return; // the keeper was killed, which also kills the program
            },
            () = tokio::time::sleep(stop_in) => if until.due().stop_at <= env.boot_time() {
                break Ended::silent(Exit::Signal(SIGTERM), Some(until.cause()));
            },
        }
    };
    drop(run);
    let _ = reports.send((attempt, Report::Ended(ended))).await; // the keeper may have exited
}
