//! A leader whose links work in only one direction is replaced within a bounded time.

use std::time::{Duration, Instant};

use antfarm_testkit::wait_until;
use anyhow::{Context, ensure};
use serde_json::json;

use crate::machines::site::{QUEENS, SHORT_TIMEOUT, Site};

const FAILOVER_LIMIT: Duration = Duration::from_secs(10);

#[test]
#[ignore = "needs root, iproute2 and iptables"]
fn a_leader_that_can_send_but_not_receive_is_replaced() {
    assert_leader_is_replaced(|site, leader, other| site.hosts.cut_one_way(other, leader));
}

#[test]
#[ignore = "needs root, iproute2 and iptables"]
fn a_leader_that_can_receive_but_not_send_is_replaced() {
    assert_leader_is_replaced(|site, leader, other| site.hosts.cut_one_way(leader, other));
}

fn assert_leader_is_replaced(cut: impl Fn(&Site, &str, &str)) {
    let site = Site::set_up();
    let (leader, others) = site.leader_and_followers();
    let (term, cut_at) = (site.term(leader), Instant::now());
    for other in others {
        cut(&site, leader, other);
    }
    // The cluster has recovered once a write commits.
    wait_until("a change that is committed", FAILOVER_LIMIT, || {
        let graph = json!({"id": "proof", "nodes": {"one": {"tool": "noop"}}}).to_string();
        let answers = others.map(|queen| site.request(queen, |http| http.post("/v1/graphs", &graph)));
        let taken = answers.iter().flatten().any(|answer| matches!(answer.status, 200 | 201));
        ensure!(taken, "they answer {answers:?}");
        Ok(())
    });
    println!("changes are committed again {:.1?} after the cut", cut_at.elapsed());
    let next = site.leader_among(&others);
    assert!(site.term(next) > term, "{next} leads in a term of its own");
    site.wait_for_step_down(leader);
    site.wait_for_success(next, "proof", SHORT_TIMEOUT);
    assert!(site.hosts.dropped() > 0, "the cut did not bite");

    site.hosts.heal();
    site.wait_for_convergence();
    let leaders: Vec<_> = QUEENS.into_iter().filter(|queen| site.leads(queen).unwrap_or_default()).collect();
    leaders.first().filter(|_| leaders.len() == 1).with_context(|| format!("{leaders:?} lead")).expect("one leads");
}
