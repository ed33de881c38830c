//! SIGKILL, and a new process when the fault is over. Confirmed by a new pid that runs.

use antfarm_testkit::is_alive;

use super::injection::{Confirmation, Injection};

/// Of a hundred processes that are killed, so many are started again at once.
const AT_ONCE_PERCENT: u64 = 30;

pub(super) fn kill(injection: &mut Injection<'_>) -> Confirmation {
    let mut killed = Vec::new();
    for name in injection.victims.clone() {
        killed.push((injection.kill(&name)?, name));
    }
    if !injection.random.percent(AT_ONCE_PERCENT) {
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
