//! An isolated leader steps down and refuses requests. Work continues under a new leader, and the old one catches up.

use std::time::{Duration, Instant};

use antfarm_testkit::{Ledger, wait_until};
use anyhow::ensure;

use crate::machines::fixtures::append;
use crate::machines::site::{SHORT_TIMEOUT, Site, WORKSTATION};

/// The time limit for electing a new leader, with slack for a loaded machine.
const ELECTION_LIMIT: Duration = Duration::from_secs(8);

/// The time limit for an isolated queen to refuse a request.
const REFUSAL_LIMIT: Duration = Duration::from_secs(4);

const COUNT: usize = 160;
const EACH_MS: u64 = 1_200;

#[test]
#[ignore = "needs root, iproute2 and iptables"]
fn a_fully_isolated_leader_refuses_requests_and_is_replaced() {
    partition_and_heal(|site, leader, _| site.hosts.isolate(leader));
}

#[test]
#[ignore = "needs root, iproute2 and iptables"]
fn a_leader_cut_off_from_other_queens_but_not_foragers_refuses_requests_and_is_replaced() {
    partition_and_heal(|site, leader, others| others.iter().for_each(|other| site.hosts.cut(leader, other)));
}

fn partition_and_heal(cut: impl Fn(&Site, &str, &[&'static str])) {
    let site = Site::set_up();
    let (ledger, path) = site.ledger();
    let (leader, others) = site.leader_and_followers();
    site.submit(leader, &append("begun", COUNT, EACH_MS, &path));
    wait_for_work(&ledger);

    let cut_at = Instant::now();
    cut(&site, leader, &others);
    let next = site.leader_among(&others);
    let elected = cut_at.elapsed();
    println!("{next} leads {elected:.1?} after {leader} was cut off");
    assert!(elected < ELECTION_LIMIT, "it took {elected:?}");
    assert_refuses_requests(&site, leader);
    site.wait_for_step_down(leader);
    assert!(ledger.len() < 2 * COUNT, "the graph ended before anything could be seen");
    site.wait_for_success(next, "begun", SHORT_TIMEOUT);
    ledger.each_node_started_exactly_once("begun", ["each"]);
    assert!(site.hosts.dropped() > 0, "the cut did not bite");

    let term = site.term(next);
    site.hosts.heal();
    let healed_at = Instant::now();
    site.wait_for_convergence();
    println!("{leader} had caught up {:.1?} after it was brought back", healed_at.elapsed());
    assert_eq!((site.leader_among(&[next, leader]), site.term(next)), (next, term), "the return disturbs nobody");
    let late = r#"{"id": "late", "nodes": {"one": {"tool": "noop"}}}"#;
    let again =
        site.shell(WORKSTATION, &format!("echo '{late}' | antfarm submit --server https://{leader}:7101 --wait -"));
    assert!(again.contains("late"), "{again}");
    assert_eq!(site.term(leader), term);
}

/// Asserts that an isolated queen refuses both reads and writes.
fn assert_refuses_requests(site: &Site, queen: &str) {
    let begun = Instant::now();
    let late = append("late", 1, 0, "/srv/ledger").to_string();
    let change = site.request(queen, |http| http.post("/v1/graphs", &late)).expect("it answers");
    assert_eq!(change.status, 503, "{}", change.body);
    assert!(matches!(change.problem().as_deref(), Some("no-quorum" | "outcome-unknown")), "{}", change.body);
    let read = site.request(queen, |http| http.get("/v1/graphs/begun")).expect("it answers");
    assert_eq!((read.status, read.problem().as_deref()), (503, Some("no-quorum")), "{}", read.body);
    assert!(begun.elapsed() < 2 * REFUSAL_LIMIT, "both took {:?}", begun.elapsed());
    let ready = site.request(queen, |http| http.get("/readyz")).expect("it answers");
    assert_eq!(ready.status, 503, "{}", ready.body);
}

/// Waits until the ledger shows that the graph's attempts are running.
fn wait_for_work(ledger: &Ledger) {
    wait_until("work to run", SHORT_TIMEOUT, || {
        let lines = ledger.len();
        ensure!(lines > 16, "the ledger has {lines} lines");
        Ok(())
    });
}
