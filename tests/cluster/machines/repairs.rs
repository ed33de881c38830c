//! Wipes the queens of the cluster of `docs/deploy.md` in turn, under load. Run with `--nocapture` to see the times.

use std::time::{Duration, Instant};

use antfarm_testkit::wait_until;
use anyhow::ensure;
use serde_json::json;

use crate::machines::fixtures::append;
use crate::machines::site::{QUEENS, SHORT_TIMEOUT, Site};
use crate::support::fixtures::GRAPH_TIMEOUT;

/// The supervisor restarts the queen.
const WIPE: &str =
    "pid=$(cat /var/log/antfarm-queen.pid); kill -STOP $pid; rm -r /var/lib/antfarm/queen/*; kill -9 $pid";

/// Returns the time from each wipe until every queen reported full redundancy.
fn wipe_in_turn(site: &Site, rounds: u64) -> Vec<Duration> {
    let wipe = |(generation, position): (u64, usize)| {
        site.shell(QUEENS[position], WIPE);
        let began = Instant::now();
        wait_until("full redundancy", GRAPH_TIMEOUT, || {
            QUEENS.iter().try_for_each(|queen| {
                let found = &site.json(queen, "/v1/cluster/overview")?["redundancy"];
                let reported = json!([found["failure_tolerance"], found["members"][position]["generation"]]);
                ensure!(reported == json!([1, generation]), "{queen} reports {found}");
                Ok(())
            })
        });
        began.elapsed()
    };
    (1..=rounds).flat_map(|generation| [0, 1, 2].map(|position| (generation, position))).map(wipe).collect()
}

fn nothing_is_lost_or_started_twice(site: &Site, rounds: u64) {
    let ((ledger, path), mut acknowledged) = (site.ledger(), Vec::new());
    let mut times = std::thread::scope(|scope| {
        let wipes = scope.spawn(|| wipe_in_turn(site, rounds));
        for (number, queen) in QUEENS.iter().cycle().enumerate().take_while(|_| !wipes.is_finished()) {
            let id = format!("load-{number}");
            let response = site.request(queen, |http| http.post("/v1/graphs", &append(&id, 2, 100, &path).to_string()));
            if response.is_ok_and(|response| response.status == 201) {
                // Waiting for an earlier graph paces the load, and keeps this one running meanwhile.
                if let Some(earlier) = acknowledged.last() {
                    let _ = site.json(queen, &format!("/v1/graphs/{earlier}?wait=1s"));
                }
                acknowledged.push(id);
            }
        }
        wipes.join().expect("every queen is repaired")
    });
    assert!(acknowledged.len() > times.len());
    for id in &acknowledged {
        site.wait_for_success("queen-1", id, SHORT_TIMEOUT);
    }
    let attempts = ledger.attempts();
    assert!(attempts.len() >= 2 * acknowledged.len());
    assert_eq!(attempts.iter().find(|(_, attempts)| attempts.len() > 1).map(|(instance, _)| instance), None);
    site.wait_for_convergence();
    times.sort();
    println!("{} acknowledged graphs; from each wipe to full redundancy: {times:.1?}", acknowledged.len());
}

#[test]
#[ignore = "needs root, iproute2 and iptables"]
fn wiping_each_queen_in_turn_loses_no_write_and_starts_nothing_twice() {
    nothing_is_lost_or_started_twice(&Site::set_up(), 1);
}

#[test]
#[ignore = "long: 3 minutes; needs root, iproute2, iptables and a release build in ANTFARM_BIN"]
fn long_check_thirty_wipes_lose_no_write_and_start_nothing_twice() {
    nothing_is_lost_or_started_twice(&Site::set_up_with(""), 10);
}
