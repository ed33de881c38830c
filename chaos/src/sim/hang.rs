//! Stalls the leader's disk in an otherwise healthy cluster. Another queen must take over and accept submissions.

use std::sync::Arc;
use std::time::Duration;

use anyhow::ensure;
use tokio::time::{Instant, sleep};

use super::closing;
use super::collector::RecordWriter;
use super::harness::Harness;
use super::machine::Machine;
use crate::history::{Call, FaultKind, Goal, What};
use crate::work::RequestOutcome;

/// How long to wait for all queens to catch up. Until they have, a majority without the leader may not exist.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(10);

/// The interval between checks of the queens' progress.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// This fault's number in the history. It is above the numbers of the planned faults.
const FAULT: u64 = 1_000_000;

/// Stalls the leader's disk until the other queens serve requests without it.
pub(super) async fn hang(harness: &Harness, records: &mut RecordWriter) {
    let Some(leader) = await_caught_up_leader(harness).await else { return };
    let on = format!("the disk of {} hangs", leader.name);
    records.write(What::FaultOn { fault: FAULT, kind: FaultKind::DiskStall, on, confirmed_by: None });
    leader.health.stall(true);
    let others: Vec<u16> = harness.queen_ids().into_iter().filter(|queen| *queen != leader.host.0).collect();
    let graph = closing::fresh_graph("fresh-hanging");
    harness.submitted().graphs.push(graph.clone());
    let mut client_records = harness.collector.writer("asker-hanging");
    closing::await_goal(records, Goal::ServesAgain, async || {
        // The submission makes the stalled leader write to its disk. The other queens must still accept the submission.
        let outcome = harness.call_queen(&mut client_records, others[0], &Call::Submit { graph: graph.clone() }).await;
        ensure!(outcome == RequestOutcome::Done, "a submission is not acknowledged");
        let successor = harness.queens().iter().find(|queen| queen.leads() && queen.host != leader.host);
        ensure!(successor.is_some() && !leader.leads(), "{} leads although its disk hangs", leader.name);
        Ok(())
    })
    .await;
    let waiting = leader.unsynced();
    leader.health.stall(false);
    let confirmed_by = (waiting > 0).then(|| format!("{waiting} changes waited for a sync"));
    records.write(What::FaultOff { fault: FAULT, confirmed_by });
}

/// Waits until all queens have reached the leader's applied index, and returns the leader; `None` on timeout.
pub(super) async fn await_caught_up_leader(harness: &Harness) -> Option<Arc<Machine>> {
    let until = Instant::now() + CATCH_UP_TIMEOUT;
    while Instant::now() < until {
        let applied = |queen: &Machine| {
            let mut applied = None;
            queen.with_queen(|handle, _| applied = Some(handle.status().applied_index.0));
            applied
        };
        if let Ok(leader) = harness.leader()
            && let Some(wanted) = applied(leader)
        {
            sleep(POLL_INTERVAL).await;
            let even = harness.queens().iter().all(|queen| applied(queen).is_some_and(|index| index >= wanted));
            if even && leader.leads() {
                return Some(leader.clone());
            }
        }
        sleep(POLL_INTERVAL).await;
    }
    None
}
