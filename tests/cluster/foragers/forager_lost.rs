//! The attempts of a lost forager are reissued soon after its lease ends, and never overlap.

use std::ops::Range;

use antfarm_testkit::{Attempt, Cluster, Ledger, wait_until};
use anyhow::{Context, ensure};
use serde_json::{Value, json};

use crate::support::fixtures::{GRAPH_TIMEOUT, SLACK_MS, now_ms, single};

const LEASE_MS: u64 = 5_000;

const HEARTBEAT_MS: u64 = 200;

/// The time limit from the end of the lease to the reissue of the attempt.
const REISSUE_LIMIT_MS: u64 = 1_000;

fn cluster() -> Cluster {
    let lease = format!("[lease]\nttl = \"{LEASE_MS}ms\"\nheartbeat = \"{HEARTBEAT_MS}ms\"\n");
    Cluster::spec().foragers(2).queen_settings(&lease).start()
}

/// The arguments of an `append` node that writes its end line only if the ledger has no higher fence.
fn guarded(ledger: &Ledger, ms: u64) -> Value {
    json!({"path": ledger.path(), "ms": ms, "guard": true})
}

/// Submits one guarded node, and waits until it runs.
fn running(cluster: &Cluster, ledger: &Ledger, ms: u64) -> Attempt {
    cluster.submit(&single("guarded", "append", &guarded(ledger, ms)));
    wait_until("the node to run", GRAPH_TIMEOUT, || {
        ledger.attempts_of("guarded", "only").pop().context("it does not run")
    })
}

/// Waits for the next attempt, and asserts that it started on another forager about one lease after the leader began to
/// wait for heartbeats. That wait began at some time within `timeout_start`.
fn assert_reissued_in_time(ledger: &Ledger, first: &Attempt, timeout_start: Range<u64>) {
    let second = wait_until("another attempt", GRAPH_TIMEOUT, || {
        let attempts = ledger.attempts_of("guarded", "only");
        attempts.into_iter().find(|attempt| attempt.fence > first.fence).context("there is none")
    });
    assert_ne!(second.forager, first.forager);
    let after = second.started_at - timeout_start.start;
    println!("given to another {after} ms after it fell silent, with a lease of {LEASE_MS} ms");
    assert!(after >= LEASE_MS - SLACK_MS, "too early: its lease was not over");
    assert!(second.started_at <= timeout_start.end + LEASE_MS + REISSUE_LIMIT_MS + SLACK_MS, "too late");
}

fn state_of(cluster: &Cluster, forager: &str) -> anyhow::Result<String> {
    let record = cluster.get(&format!("/v1/foragers/{forager}"))?.ok()?;
    Ok(record["state"].as_str().unwrap_or_default().to_owned())
}

#[test]
fn a_killed_foragers_attempt_is_reissued_soon_after_its_lease_expires() {
    let cluster = cluster();
    let ledger = cluster.ledger();
    let first = running(&cluster, &ledger, 3_000);
    let before = now_ms();
    cluster.forager_named(&first.forager).kill();
    assert_reissued_in_time(&ledger, &first, before..now_ms());
    cluster.wait_for_success("guarded", GRAPH_TIMEOUT);
    ledger.no_overlapping_attempts();
}

#[test]
fn a_killed_foragers_attempt_is_reissued_one_lease_period_after_a_new_leader_is_elected() {
    let cluster = cluster();
    let ledger = cluster.ledger();
    let first = running(&cluster, &ledger, 3_000);
    let (leader, forager) = (cluster.leader(), cluster.forager_named(&first.forager));
    let killed_at = now_ms();
    forager.kill();
    leader.kill();
    cluster.leader_other_than(leader);
    let led_at = now_ms();
    println!("another queen led {} ms after the kill", led_at - killed_at);
    // The new leader counts the lease from its election. Election time is not under test here.
    assert_reissued_in_time(&ledger, &first, killed_at..led_at);
    leader.start();
    cluster.wait_for_success("guarded", GRAPH_TIMEOUT);
    ledger.no_overlapping_attempts();
    cluster.agrees();
}

#[test]
fn a_guarded_attempt_never_finishes_if_its_forager_is_paused_for_two_lease_periods() {
    let cluster = cluster();
    let ledger = cluster.ledger();
    let first = running(&cluster, &ledger, 2 * LEASE_MS);
    let forager = cluster.forager_named(&first.forager);
    let before = now_ms();
    forager.pause();
    let paused_at = now_ms();
    assert_reissued_in_time(&ledger, &first, before..paused_at);
    wait_until("twice the lease to pass", GRAPH_TIMEOUT, || {
        ensure!(now_ms() >= paused_at + 2 * LEASE_MS, "it has not passed");
        Ok(())
    });
    forager.resume();
    wait_until("the forager to be back", GRAPH_TIMEOUT, || {
        let state = state_of(&cluster, forager.name())?;
        ensure!(state == "ready", "it is {state}");
        Ok(())
    });
    cluster.wait_for_success("guarded", GRAPH_TIMEOUT);
    ledger.no_overlapping_attempts();
    let attempts = ledger.attempts_of("guarded", "only");
    assert!(attempts.len() == 2 && attempts[0].end_line.is_none() && attempts[1].end_line.is_some(), "{attempts:?}");
}

#[test]
fn a_quickly_restarted_forager_registers_without_waiting_for_its_old_lease_to_expire() {
    let cluster = cluster();
    let ledger = cluster.ledger();
    let incarnation = |forager: &str| -> anyhow::Result<u64> {
        let record = cluster.get(&format!("/v1/foragers/{forager}"))?.ok()?;
        record["incarnation"].as_u64().context("it has none")
    };
    let first = running(&cluster, &ledger, 1_500);
    let before = incarnation(&first.forager).expect("it is registered");
    cluster.forager_named(&first.forager).kill_and_restart();
    let restarted_at = now_ms();
    wait_until("another incarnation", GRAPH_TIMEOUT, || {
        let now = incarnation(&first.forager)?;
        ensure!(now > before, "it is {now}");
        Ok(())
    });
    let after = now_ms() - restarted_at;
    println!("registered again after {after} ms");
    assert!(after < LEASE_MS - SLACK_MS, "it waited for something");
    cluster.wait_for_success("guarded", GRAPH_TIMEOUT);
    ledger.no_overlapping_attempts();
}

#[test]
fn a_result_sent_to_a_dying_leader_is_resent_to_the_next_leader() {
    let cluster = Cluster::spec().default_timeouts().foragers(2).start();
    let ledger = cluster.ledger();
    let first = running(&cluster, &ledger, 700);
    let leader = cluster.leader();
    leader.pause();
    wait_until("the end of the run", GRAPH_TIMEOUT, || {
        let ended = ledger.attempts_of("guarded", "only")[0].end_line;
        ended.map(drop).context("it runs")
    });
    leader.kill();
    leader.start();
    cluster.wait_for_success("guarded", GRAPH_TIMEOUT);
    let attempts = ledger.attempts_of("guarded", "only");
    assert!(attempts.len() == 1 && attempts[0].fence == first.fence, "{attempts:?}");
    cluster.agrees();
}
