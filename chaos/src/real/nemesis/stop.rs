//! Pauses and resumes processes with SIGSTOP and SIGCONT. The state `T` in `/proc` confirms the fault.

use super::injection::{Confirmation, Injection};

pub(super) fn stop(injection: &mut Injection<'_>) -> Confirmation {
    let process = injection.cluster.process(&injection.victim())?;
    let pid = process.pause()?;
    std::thread::sleep(injection.hold);
    process.resume();
    Ok(pid.map(|pid| format!("state T of pid {pid}")))
}
