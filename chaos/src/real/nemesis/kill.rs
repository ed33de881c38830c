//! Kills processes with SIGKILL and restarts them. A new, running pid confirms the fault.

use antfarm_testkit::is_alive;

use super::injection::{Confirmation, Injection};

/// The percentage of kills that are followed by an immediate restart.
const IMMEDIATE_RESTART_PERCENT: u64 = 30;

pub(super) fn kill(injection: &mut Injection<'_>) -> Confirmation {
    let mut killed = Vec::new();
    for name in injection.victims.clone() {
        killed.push((injection.kill(&name)?, name));
    }
    if !injection.random.percent(IMMEDIATE_RESTART_PERCENT) {
        std::thread::sleep(injection.hold);
    }
    let mut confirmed = Vec::new();
    for (former, name) in killed {
        let pid = injection.cluster.start(&name)?;
        if let Some(former) = former.filter(|former| is_alive(pid) && !is_alive(*former)) {
            confirmed.push(format!("{name}: pid {former}, then {pid}"));
        }
    }
    Ok((!confirmed.is_empty()).then(|| confirmed.join(", ")))
}
