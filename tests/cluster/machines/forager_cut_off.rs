//! An isolated forager keeps its work exactly as long as its lease lasts, and gets work again when it reconnects.

use std::time::{Duration, Instant};

use antfarm_testkit::wait_until;
use anyhow::{Context, ensure};

use crate::machines::fixtures::append;
use crate::machines::site::{SHORT_TIMEOUT, Site};

const FORAGER: &str = "forager-2";

/// The default lease duration, which the cluster of `docs/deploy.md` uses.
const LEASE_MS: u64 = 10_000;

/// The heartbeat interval. The lease can have started this long before the attempt did.
const HEARTBEAT_MS: u64 = 1_000;

/// The time limit for all work that a partition delays.
const RECOVERY_TIMEOUT: Duration = Duration::from_millis(6 * LEASE_MS);

/// A forager's state, as a queen reports it.
fn state(site: &Site, name: &str) -> anyhow::Result<String> {
    let forager = site.json("queen-1", &format!("/v1/foragers/{name}"))?;
    Ok(forager["state"].as_str().context("a state")?.to_owned())
}

fn wait_for_state(site: &Site, name: &str, wanted: &str) {
    wait_until(&format!("{name} to be {wanted}"), RECOVERY_TIMEOUT, || {
        let state = state(site, name)?;
        ensure!(state == wanted, "it is {state}");
        Ok(())
    });
}

/// Fills all slots of both foragers with guarded work, and waits until it runs.
fn fill(site: &Site, id: &str, ms: u64) {
    let (ledger, path) = site.ledger();
    site.submit("queen-1", &append(id, 16, ms, &path));
    wait_until("all slots to be in use", SHORT_TIMEOUT, || {
        let started = ledger.attempts().keys().filter(|(graph, _, _)| graph == id).count();
        ensure!(started == 16, "{started} run");
        Ok(())
    });
}

#[test]
#[ignore = "needs root, iproute2 and iptables"]
fn work_is_not_restarted_if_its_forager_reconnects_within_its_lease() {
    let site = Site::set_up();
    fill(&site, "short", 6_000);
    site.hosts.isolate(FORAGER);
    wait_for_state(&site, FORAGER, "suspect");
    assert!(site.hosts.dropped() > 0, "the cut did not bite");
    site.hosts.heal();
    site.wait_for_success("queen-1", "short", RECOVERY_TIMEOUT);
    site.ledger().0.each_node_started_exactly_once("short", ["each"]);
    wait_for_state(&site, FORAGER, "ready");
}

#[test]
#[ignore = "needs root, iproute2 and iptables"]
fn guarded_work_is_killed_and_then_reassigned_if_a_partition_outlasts_the_lease() {
    let site = Site::set_up();
    let ledger = site.ledger().0;
    fill(&site, "long", LEASE_MS + 4_000);
    site.hosts.isolate(FORAGER);
    wait_for_state(&site, FORAGER, "lost");
    site.wait_for_success("queen-1", "long", RECOVERY_TIMEOUT);
    ledger.no_overlapping_attempts();
    let attempts = ledger.attempts();
    let lost = attempts.values().filter(|of| of[0].forager == FORAGER);
    for attempts in lost.clone() {
        assert!(attempts[0].end_line.is_none(), "its lease was over before its end: {attempts:?}");
        assert!(attempts[1].forager != FORAGER && attempts.len() == 2, "it was given to another, once: {attempts:?}");
        let after = attempts[1].started_at - attempts[0].started_at;
        assert!(after >= LEASE_MS - HEARTBEAT_MS, "it was given to another after {after} ms");
    }
    assert_eq!(lost.count(), 8, "half of the slots are {FORAGER}'s");
    assert!(site.hosts.dropped() > 0, "the cut did not bite");

    site.hosts.heal();
    let healed_at = Instant::now();
    wait_for_state(&site, FORAGER, "ready");
    println!("{FORAGER} was ready {:.1?} after it was brought back", healed_at.elapsed());
    fill(&site, "afterwards", 100);
    site.wait_for_success("queen-1", "afterwards", SHORT_TIMEOUT);
    assert!(
        ledger.attempts().values().flatten().any(|attempt| attempt.forager == FORAGER && attempt.end_line.is_some())
    );
}
