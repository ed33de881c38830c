//! Killing the leader only delays work: every node is started exactly once.

use antfarm_testkit::{Cluster, Ledger, Random, Workflow, wait_until};
use anyhow::ensure;

use crate::support::fixtures::{
    GRAPH_TIMEOUT, MONTAGE, append, assert_ran_once_in_order, now_ms, single, submit_workflow, wait_for_lines,
};

/// How many times the leader is killed while a graph runs.
const KILLS: usize = 10;

/// The run time of each node, long enough that every kill finds some nodes waiting, some assigned and some running.
const NODE_MS: u64 = 100;

#[test]
fn each_node_is_started_once_however_often_the_leader_is_killed() {
    let mut random = Random::named("leader_killed");
    // On a busy machine the graph can end before the last kill. The remaining kills then happen in another run.
    let mut missing = KILLS;
    for _ in 0..KILLS {
        missing -= kills_during_one_graph(&mut random, missing);
        if missing == 0 {
            return;
        }
    }
    panic!("the graph kept ending before the leader was killed");
}

/// Runs a graph on a new cluster while killing the leader up to `wanted` times. Returns the number of kills.
fn kills_during_one_graph(random: &mut Random, wanted: usize) -> usize {
    let cluster = Cluster::spec().default_timeouts().start();
    let workflow = Workflow::generate(MONTAGE, cluster.scratch());
    let ledger = cluster.ledger();
    let submission = submit_workflow(&cluster, &workflow, &ledger, NODE_MS);
    let last_line = 2 * workflow.tasks.len();
    let mut kills = Vec::new();
    for moment in random.several_in_range(wanted, 1..last_line * 3 / 4) {
        wait_for_lines(&ledger, moment);
        let leader = cluster.leader();
        let kill = (leader.epoch(), now_ms());
        leader.kill();
        if ledger.len() == last_line {
            leader.start();
            break;
        }
        kills.push(kill);
        // Half of the time, wait for a new leader before the restart. This covers both a queen that restarts before the
        // election and one that must catch up.
        if random.in_range(0..2) == 0 {
            cluster.leader();
        }
        leader.start();
    }
    let _ = submission.finish().exits(0);
    assert_ran_once_in_order(&workflow, &ledger);
    cluster.agrees();
    print_failovers(&ledger, &kills);
    kills.len()
}

/// Prints the time from each kill to the first start of work that the next leader assigned.
fn print_failovers(ledger: &Ledger, kills: &[(u64, u64)]) {
    let started =
        kills.iter().filter_map(|(epoch, at)| Some(ledger.first_start_above_epoch(*epoch)?.saturating_sub(*at)));
    let mut failovers: Vec<u64> = started.collect();
    failovers.sort_unstable();
    println!("from each kill of the leader to the next start of work, in ms: {failovers:?}");
}

#[test]
fn resubmitting_a_graph_after_a_failover_does_not_create_a_second_graph() {
    let cluster = Cluster::spec().default_timeouts().start();
    let graph = single("once", "append", &append(&cluster.ledger(), 0));
    cluster.submit(&graph);
    let leader = cluster.leader();
    leader.kill();
    let answer = cluster.request(|http| http.post("/v1/graphs", &graph.to_string())).expect("it answers");
    assert_eq!(answer.status, 200, "{}", answer.body);
    cluster.wait_for_success("once", GRAPH_TIMEOUT);
    cluster.ledger().each_node_started_exactly_once("once", ["only"]);
}

#[test]
fn restarting_the_leader_raises_the_epoch() {
    let cluster = Cluster::spec().default_timeouts().start();
    let leader = cluster.leader();
    let epoch = leader.epoch();
    leader.kill_and_restart();
    wait_until("a leader in a higher epoch", GRAPH_TIMEOUT, || {
        let now = cluster.leader().epoch();
        ensure!(now > epoch, "the epoch is {now}");
        Ok(())
    });
}
