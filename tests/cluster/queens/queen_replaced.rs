//! A queen that lost its disk is replaced under load, as `docs/membership.md` describes, and its replacement can vote.

use antfarm_testkit::{Cluster, Queen, wait_until};
use anyhow::{Context, ensure};

use crate::support::fixtures::{GRAPH_TIMEOUT, SHORT_TIMEOUT, append, array, wait_for_lines};

/// The number of instances that run throughout the replacement.
const COUNT: usize = 40;
const EACH_MS: u64 = 2_000;

fn add(cluster: &Cluster, queen: &Queen) {
    let (id, http, raft) = (queen.id().to_string(), queen.http().url(), cluster.raft(queen).to_string());
    let http = http.trim_start_matches("http://").to_owned();
    let _ = cluster.antfarm(&["cluster", "add", "--id", &id, "--http", &http, "--raft", &raft]).exits(0);
}

fn promote(cluster: &Cluster, queen: &Queen) {
    wait_until("the new queen to vote", SHORT_TIMEOUT, || {
        let end = cluster.antfarm(&["cluster", "promote", &queen.id().to_string()]);
        ensure!(end.code == Some(0), "{}", end.stderr);
        Ok(())
    });
}

#[test]
fn replacing_a_queen_that_lost_its_disk_while_a_graph_runs_starts_nothing_twice() {
    let cluster = Cluster::spec().foragers(2).slots(4).start();
    let ledger = cluster.ledger();
    cluster.submit(&array("across", "append", COUNT, &append(&ledger, EACH_MS)));
    wait_for_lines(&ledger, 8);

    let lost = cluster.followers()[0];
    lost.kill();
    std::fs::remove_dir_all(cluster.scratch().path(lost.name())).expect("it has a data folder");
    let _ = cluster.antfarm(&["cluster", "remove", &lost.id().to_string()]).exits(0);
    let new = cluster.late_queen();
    new.start();
    wait_until("the new queen to say what it waits for", SHORT_TIMEOUT, || {
        let ready = new.http().get("/readyz")?;
        ensure!(ready.status == 503 && ready.body.contains("antfarm cluster add --id 4"), "{}", ready.body);
        Ok(())
    });
    new.kill_and_restart();
    add(&cluster, &new);
    promote(&cluster, &new);

    // Restarted with no data and its old id, the lost queen learns that it was removed and stops.
    lost.start();
    wait_until("the removed queen to stop by itself", SHORT_TIMEOUT, || {
        ensure!(!lost.runs(), "it runs");
        Ok(())
    });
    assert!(lost.log().contains("removed from the cluster"), "{}", lost.log());

    // From here on, a quorum needs the new queen.
    let former = wait_until("an original queen to lead", SHORT_TIMEOUT, || {
        let original = || cluster.queens().iter().filter(|queen| queen.runs());
        if new.leads() {
            let to = original().next().context("none runs")?.id();
            cluster.antfarm(&["cluster", "transfer", "--to", &to.to_string()]);
        }
        original().find(|queen| queen.leads()).context("neither does")
    });
    former.kill();
    cluster.wait_for_success("across", GRAPH_TIMEOUT);
    ledger.each_node_started_exactly_once("across", ["each"]);
    let third = cluster.queens().iter().find(|queen| queen.id() != lost.id() && queen.id() != former.id());
    let third = third.expect("there are three");
    wait_until("one of the two to lead", SHORT_TIMEOUT, || {
        ensure!(new.leads() || third.leads(), "neither does");
        Ok(())
    });
    former.start();
    wait_until("three queens with one state", SHORT_TIMEOUT, || {
        let all: Vec<_> = [&new, third, former].into_iter().map(Queen::status).collect::<anyhow::Result<_>>()?;
        let state = |status: &serde_json::Value| (status["applied_index"].clone(), status["state_digest"].clone());
        ensure!(all.iter().all(|status| state(status) == state(&all[0])), "{all:?}");
        let members: Vec<u64> =
            all[0]["members"].as_array().into_iter().flatten().filter_map(|member| member["id"].as_u64()).collect();
        let expected = (1..=4).filter(|id| *id != u64::from(lost.id()));
        ensure!(members.iter().copied().eq(expected), "{members:?}");
        Ok(())
    });
}
