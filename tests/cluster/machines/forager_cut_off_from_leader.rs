//! A forager that is partitioned from the leader only keeps its work, through a tunnel at another queen.

use antfarm_testkit::wait_until;
use anyhow::ensure;
use serde_json::json;

use crate::machines::site::{QUEENS, SHORT_TIMEOUT, Site};

/// The default lease duration, which the cluster of `docs/deploy.md` uses.
const LEASE_MS: u64 = 10_000;

#[test]
#[ignore = "needs root, iproute2 and iptables"]
fn a_forager_that_cannot_reach_the_leader_keeps_its_guarded_work_and_later_connects_directly_again() {
    let site = Site::set_up();
    let (ledger, path) = site.ledger();
    let leader = site.leader_among(&QUEENS);
    let args = json!({"path": path, "ms": LEASE_MS + 4_000, "guard": true});
    site.submit(leader, &json!({"id": "g", "nodes": {"n": {"tool": "append", "pin": "forager-1", "args": args}}}));
    wait_until("the node to run", SHORT_TIMEOUT, || {
        ensure!(!ledger.attempts().is_empty(), "it has not started");
        Ok(())
    });
    let await_alarm = |is_raised: bool| {
        wait_until("the alarm to change", 2 * SHORT_TIMEOUT, || {
            let alarms = site.json(leader, "/v1/cluster")?["alarms"].to_string();
            ensure!(alarms.contains("foragers_relayed") == is_raised, "{alarms}");
            Ok(())
        });
    };
    site.hosts.cut(leader, "forager-1");
    await_alarm(true);
    site.wait_for_success(leader, "g", 6 * SHORT_TIMEOUT);
    assert_eq!(ledger.attempts_of("g", "n").len(), 1);
    assert!(site.hosts.dropped() > 0, "the cut did not bite");
    site.hosts.heal();
    await_alarm(false);
}
