//! A middlebox that resets connections makes a live leader look dead to the queens behind the middlebox. If those
//! queens are a minority, no election follows; if they are a majority, exactly one does.

use std::time::{Duration, Instant};

use antfarm_testkit::wait_until;
use anyhow::ensure;

use crate::machines::fixtures::append;
use crate::machines::site::{QUEENS, SHORT_TIMEOUT, Site};

/// How long connections are reset: about four times the longest election timeout.
const RESET_DURATION: Duration = Duration::from_secs(5);

const COUNT: usize = 60;
const EACH_MS: u64 = 400;

#[test]
#[ignore = "needs root, iproute2 and iptables"]
fn connection_resets_between_the_leader_and_one_follower_cause_no_election() {
    let site = Site::set_up();
    let (ledger, path) = site.ledger();
    let (leader, [other, third]) = site.leader_and_followers();
    let term = site.term(leader);
    site.submit(leader, &append("begun", COUNT, EACH_MS, &path));
    site.hosts.reset(leader, other);
    let begun = Instant::now();
    wait_until("the box to have stood long enough", 2 * RESET_DURATION, || {
        ensure!((site.leader_among(&[leader]), site.term(third)) == (leader, term), "the leader is deposed");
        ensure!(begun.elapsed() >= RESET_DURATION, "not yet");
        Ok(())
    });
    assert!(site.hosts.dropped() > 0, "the box did not bite");
    assert_eq!((site.leader_among(&QUEENS), site.term(leader)), (leader, term), "it leads all the time");
    site.hosts.heal();
    site.wait_for_convergence();
    assert_eq!(
        (site.leader_among(&QUEENS), site.term(other)),
        (leader, term),
        "who was behind the box disturbs nobody"
    );
    site.wait_for_success(leader, "begun", SHORT_TIMEOUT);
    ledger.each_node_started_exactly_once("begun", ["each"]);
}

#[test]
#[ignore = "needs root, iproute2 and iptables"]
fn resetting_all_of_the_leaders_raft_connections_causes_one_election_and_loses_no_work() {
    let site = Site::set_up();
    let (ledger, path) = site.ledger();
    let (leader, others) = site.leader_and_followers();
    let term = site.term(leader);
    site.submit(leader, &append("begun", COUNT, EACH_MS, &path));
    for other in others {
        site.hosts.reset(leader, other);
    }
    let next = site.leader_among(&others);
    site.wait_for_step_down(leader);
    assert!(site.hosts.dropped() > 0, "the box did not bite");
    site.hosts.heal();
    site.wait_for_convergence();
    assert_eq!((site.leader_among(&QUEENS), site.term(next)), (next, term + 1), "one election was enough");
    site.wait_for_success(next, "begun", SHORT_TIMEOUT);
    ledger.each_node_started_exactly_once("begun", ["each"]);
}
