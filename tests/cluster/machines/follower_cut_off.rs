//! An isolated follower fails its pre-vote and so starts no election. The term is therefore unchanged when the follower
//! rejoins.

use antfarm_testkit::wait_until;
use anyhow::ensure;

use crate::machines::fixtures::append;
use crate::machines::site::{SHORT_TIMEOUT, Site};

/// The instance count of a graph that takes about six seconds on sixteen slots, five times the longest election
/// timeout.
const COUNT: usize = 160;
const EACH_MS: u64 = 600;

#[test]
#[ignore = "needs root, iproute2 and iptables"]
fn an_isolated_follower_rejoins_without_raising_the_term_and_catches_up() {
    let site = Site::set_up();
    let (ledger, path) = site.ledger();
    let (leader, [follower, other]) = site.leader_and_followers();
    let term = site.term(leader);
    site.hosts.isolate(follower);
    site.submit(other, &append("meanwhile", COUNT, EACH_MS, &path));
    wait_until("the follower to miss its leader", SHORT_TIMEOUT, || {
        let answer = site.request(follower, |http| http.get("/v1/graphs"))?;
        ensure!(answer.status == 503, "it answers {}", answer.status);
        Ok(())
    });
    site.wait_for_success(leader, "meanwhile", SHORT_TIMEOUT);
    ledger.each_node_started_exactly_once("meanwhile", ["each"]);
    assert!(site.hosts.dropped() > 0, "the cut did not bite");
    assert_eq!(site.term(follower), term, "it asks whether it could win before it raises its term");

    site.hosts.heal();
    site.wait_for_convergence();
    assert!(site.leads(leader).expect("it answers"), "{leader} still leads");
    assert_eq!([leader, follower, other].map(|queen| site.term(queen)), [term; 3]);
}
