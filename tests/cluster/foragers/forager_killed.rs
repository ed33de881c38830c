//! A guarded attempt whose forager died is retried only after the attempt is known to have stopped.

use antfarm_testkit::{Attempt, Cluster, Ledger, wait_until};
use anyhow::{Context, ensure};

use crate::support::fixtures::{GRAPH_TIMEOUT, SLACK_MS, append, now_ms, single};

/// A short lease, for tests that wait for it to expire.
const SHORT_LEASE_MS: u64 = 5_000;

/// A lease long enough for a forager to restart before it expires.
const LONG_LEASE_MS: u64 = 20_000;

const HEARTBEAT_MS: u64 = 200;

fn cluster(lease_ms: u64) -> Cluster {
    let lease = format!("[lease]\nttl = \"{lease_ms}ms\"\nheartbeat = \"{HEARTBEAT_MS}ms\"\n");
    Cluster::spec().foragers(2).queen_settings(&lease).start()
}

/// Submits one guarded node that takes a while, and waits until it runs.
fn running(cluster: &Cluster, ledger: &Ledger) -> Attempt {
    cluster.submit(&single("guarded", "append", &append(ledger, 3_000)));
    wait_until("the node to run", GRAPH_TIMEOUT, || {
        ledger.attempts_of("guarded", "only").pop().context("it does not run")
    })
}

fn attempt_states(cluster: &Cluster) -> anyhow::Result<Vec<String>> {
    let attempts = cluster.get("/v1/graphs/guarded/nodes/only/attempts")?.ok()?;
    let attempts = attempts["attempts"].as_array().context("no list of attempts")?;
    Ok(attempts.iter().filter_map(|attempt| attempt["state"].as_str().map(str::to_owned)).collect())
}

#[test]
fn a_guarded_attempt_of_a_killed_forager_is_reissued_only_after_its_lease_expires() {
    let cluster = cluster(SHORT_LEASE_MS);
    let ledger = cluster.ledger();
    let first = running(&cluster, &ledger);
    let killed_at = now_ms();
    cluster.forager_named(&first.forager).kill();
    cluster.wait_for_success("guarded", GRAPH_TIMEOUT);
    ledger.no_overlapping_attempts();
    let [_, second] = &ledger.attempts_of("guarded", "only")[..] else {
        panic!("two attempts: {:?}", ledger.attempts())
    };
    assert_ne!(second.forager, first.forager);
    let waited = second.started_at - killed_at;
    assert!(waited >= SHORT_LEASE_MS - SLACK_MS, "it was reissued {waited} ms after the kill");
    println!("reissued {waited} ms after the kill");
    assert_eq!(attempt_states(&cluster).expect("it answers"), ["lost", "succeeded"]);
}

#[test]
fn a_restarted_forager_reports_its_interrupted_attempts() {
    let cluster = cluster(LONG_LEASE_MS);
    let ledger = cluster.ledger();
    let first = running(&cluster, &ledger);
    let forager = cluster.forager_named(&first.forager);
    forager.kill_and_restart();
    wait_until("the first attempt to be closed as interrupted", GRAPH_TIMEOUT, || {
        let attempt_states = attempt_states(&cluster)?;
        ensure!(
            attempt_states.first().is_some_and(|state| state == "interrupted"),
            "the attempts are {attempt_states:?}"
        );
        Ok(())
    });
    cluster.wait_for_success("guarded", GRAPH_TIMEOUT);
    ledger.no_overlapping_attempts();
    assert_eq!(attempt_states(&cluster).expect("it answers"), ["interrupted", "succeeded"]);
}

#[test]
fn a_forager_stopped_with_sigterm_finishes_its_running_attempt_before_it_exits() {
    let cluster = cluster(LONG_LEASE_MS);
    let ledger = cluster.ledger();
    let first = running(&cluster, &ledger);
    let status = cluster.forager_named(&first.forager).stop();
    assert!(status.success(), "{status}");
    cluster.wait_for_success("guarded", GRAPH_TIMEOUT);
    assert_eq!(ledger.attempts_of("guarded", "only").len(), 1);
}
