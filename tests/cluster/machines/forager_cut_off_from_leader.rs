//! When a forager is partitioned from the leader only, its guarded attempts are killed at lease expiry and reassigned.

use antfarm_testkit::wait_until;
use anyhow::{Context, ensure};
use serde_json::json;

use crate::machines::site::{SHORT_TIMEOUT, Site};
use crate::support::fixtures::{SLACK_MS, now_ms};

/// The default lease duration, which the cluster of `docs/deploy.md` uses.
const LEASE_MS: u64 = 10_000;

/// The foragers' heartbeat interval.
const HEARTBEAT_MS: u64 = 1_000;

/// The number of slots of each forager in `docs/deploy.md`.
const SLOTS: usize = 8;

#[test]
#[ignore = "needs root, iproute2 and iptables"]
fn guarded_work_is_reassigned_soon_after_lease_expiry_if_its_forager_cannot_reach_the_leader() {
    let site = Site::set_up();
    let (ledger, path) = site.ledger();
    let leader = site.leader_among(&crate::machines::site::QUEENS);
    let args = json!({"path": path, "ms": LEASE_MS + 4_000, "guard": true});
    site.submit(
        leader,
        &json!({"id": "g", "nodes": {"each": {"tool": "append", "array": {"count": 10}, "args": args}}}),
    );
    // Find the forager whose slots are full: the one that registered first is filled first. The other forager has free
    // slots to take over the work.
    let full = wait_until("the nodes to run", SHORT_TIMEOUT, || {
        let attempts: Vec<_> = ledger.attempts().into_values().flatten().collect();
        ensure!(attempts.len() == 10, "{} run", attempts.len());
        let running_on = |name: &str| attempts.iter().filter(|attempt| attempt.forager == name).count();
        ["forager-1", "forager-2"].into_iter().find(|name| running_on(name) == SLOTS).context("no forager is full")
    });
    let cut_at = now_ms();
    site.hosts.cut(leader, full);
    let cut_took = now_ms() - cut_at;
    let free_slots = 2 * SLOTS - 10;
    let again = wait_until("another attempt at what it had", SHORT_TIMEOUT, || {
        let attempts = ledger.attempts();
        let again: Vec<_> = attempts.into_values().filter_map(|of| of.get(1).cloned()).collect();
        ensure!(again.len() >= free_slots, "{} were made", again.len());
        Ok(again)
    });
    for attempt in &again {
        let after = attempt.started_at - cut_at;
        println!("given to {} {after} ms after the cut, with a lease of {LEASE_MS} ms", attempt.forager);
        assert!(after >= LEASE_MS - HEARTBEAT_MS, "its lease was not over: {attempt:?}");
        assert!(after <= cut_took + LEASE_MS + 1_000 + SLACK_MS, "it was left open for too long: {attempt:?}");
        assert_ne!(attempt.forager, full);
    }
    assert_eq!(
        site.leader_among(&crate::machines::site::QUEENS),
        leader,
        "nobody else leads: only the forager was cut off"
    );
    assert!(site.hosts.dropped() > 0, "the cut did not bite");
    site.hosts.heal();
    site.wait_for_success(leader, "g", 6 * SHORT_TIMEOUT);
    ledger.no_overlapping_attempts();
}
