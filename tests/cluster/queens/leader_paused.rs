//! After a paused leader resumes, no attempt that it had assigned in its old epoch starts.

use std::time::{Duration, Instant};

use antfarm_testkit::{Cluster, Random, Workflow, wait_until};
use anyhow::ensure;

use crate::support::fixtures::{
    MONTAGE, SHORT_TIMEOUT, assert_ran_once_in_order, now_ms, submit_workflow, wait_for_lines,
};

/// How long the leader is paused: far longer than an election takes, and shorter than a lease.
const PAUSE: Duration = Duration::from_secs(5);

#[test]
fn a_leader_that_resumes_after_being_replaced_starts_no_attempt_in_its_old_epoch() {
    let mut random = Random::named("leader_paused");
    let cluster = Cluster::spec().default_timeouts().start();
    let workflow = Workflow::generate(MONTAGE, cluster.scratch());
    let ledger = cluster.ledger();
    let submission = submit_workflow(&cluster, &workflow, &ledger, 100);
    let moment = random.in_range(1..2 * workflow.tasks.len() / 3);
    wait_for_lines(&ledger, moment);
    let paused = cluster.leader();
    let epoch = paused.epoch();
    let begun = Instant::now();
    paused.pause();
    let next = cluster.leader_other_than(paused);
    println!("another queen leads after {:?}", begun.elapsed());
    assert!(next.epoch() > epoch);
    wait_for_lines(&ledger, ledger.len() + 100);
    wait_until("the end of the pause", 2 * PAUSE, || {
        ensure!(begun.elapsed() >= PAUSE, "it is not over");
        Ok(())
    });
    paused.resume();
    let resumed_at = now_ms();
    wait_until("the paused queen to follow", SHORT_TIMEOUT, || {
        ensure!(!paused.leads(), "it still thinks that it leads");
        Ok(())
    });
    let _ = submission.finish().exits(0);
    assert_ran_once_in_order(&workflow, &ledger);
    ledger.nothing_started_in_epoch_after(epoch, resumed_at);
    cluster.agrees();
}
