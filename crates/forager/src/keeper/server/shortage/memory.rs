//! Keeps the memory of all programs within a budget, because the kernel may kill a whole container at its limit.

use std::cmp::Reverse;
use std::time::Duration;

use super::{KillCause, Program, Programs};
use crate::attempt::Shortage;
use crate::keeper::server::supervisor::{on_thread, timed};
use crate::process::TreeMemory;

/// The next sample is due when programs that grow at this rate would reach the budget.
const GROWTH_BYTES_PER_MS: u64 = 4 << 20;

/// The bounds of the pause between two samples.
const MIN_PAUSE: Duration = Duration::from_millis(20);
const MAX_PAUSE: Duration = Duration::from_secs(1);

/// Within those bounds, the samples use one part in this many of a CPU.
const CPU_PARTS: u32 = 10;

pub(super) async fn watch(programs: Programs) {
    let mut budgets = programs.memory_budget.subscribe();
    while let Ok(Some(budget)) = budgets.wait_for(Option::is_some).await.map(|budget| *budget) {
        let pause = sample(&programs, budget).await;
        tokio::time::sleep(pause.clamp(MIN_PAUSE, MAX_PAUSE)).await;
    }
}

/// Enforces the budget, and returns the time to the next sample.
async fn sample(programs: &Programs, budget: u64) -> Duration {
    let running = programs.running();
    let (trees, cost) = timed(|| running.iter().map(|(sentry, _)| TreeMemory::below(*sentry)).collect::<Vec<_>>());
    if let Some(left) = budget.checked_sub(trees.iter().map(TreeMemory::at_most).sum()) {
        return Duration::from_millis(left / GROWTH_BYTES_PER_MS).max(cost * CPU_PARTS);
    }
    let (sizes, exact_cost) = on_thread(move || timed(|| TreeMemory::exactly_if_above(&trees, budget))).await;
    let Some(sizes) = sizes else { return (cost + exact_cost) * CPU_PARTS };
    // A program may have reached its own limit meanwhile.
    let sized = running.iter().map(|(_, program)| &**program).zip(sizes);
    kill_excess(sized.filter(|(program, _)| program.kill_cause().is_none()).collect(), budget);
    Duration::ZERO
}

/// Kills idle workers, and then the programs that are furthest above their requests, until the others fit.
fn kill_excess(mut programs: Vec<(&Program, u64)>, budget: u64) {
    programs.sort_by_cached_key(|(program, used)| {
        Reverse((program.activity().is_idle, used.saturating_sub(program.memory_request), *used))
    });
    let mut total: u64 = programs.iter().map(|(_, used)| used).sum();
    for (program, used) in programs {
        if total > budget {
            program.request_kill(KillCause::Shortage(Shortage::Memory { used, budget }));
            total -= used;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn idle_workers_go_first_and_programs_within_their_requests_last() {
        let killed = |budget| {
            let programs = [Some(60), None, None, None].map(|request| Program::new(request, "".as_ref(), None, 0));
            programs[3].end_call();
            kill_excess(programs.iter().zip([50, 15, 30, 5]).collect(), budget);
            programs.map(|program| u8::from(program.kill_cause().is_some()))
        };
        assert_eq!([100, 99, 94, 64].map(killed), [[0, 0, 0, 0], [0, 0, 0, 1], [0, 0, 1, 1], [0, 1, 1, 1]]);
    }
}
