//! When all queens die at once, no acknowledged write is lost and no running attempt is restarted.

use antfarm_testkit::{Cluster, Random, Workflow, wait_until};
use anyhow::ensure;
use serde_json::json;

use crate::support::fixtures::{
    GRAPH_TIMEOUT, MONTAGE, append, array, assert_ran_once_in_order, single, submit_workflow, wait_for_lines,
};

#[test]
fn acknowledged_writes_survive_the_death_of_all_queens() {
    let mut random = Random::named("queens_killed");
    let cluster = Cluster::spec().default_timeouts().start();
    let workflow = Workflow::generate(MONTAGE, cluster.scratch());
    let ledger = cluster.ledger();
    let submission = submit_workflow(&cluster, &workflow, &ledger, 50);
    let moment = random.in_range(1..2 * workflow.tasks.len() * 3 / 4);
    let mut acknowledged = Vec::new();
    wait_until(&format!("{moment} lines in the ledger"), GRAPH_TIMEOUT, || {
        let id = format!("small-{}", acknowledged.len());
        cluster.submit(&single(&id, "echo", &json!({"number": acknowledged.len()})));
        acknowledged.push(id);
        ensure!(ledger.len() >= moment, "there are {}", ledger.len());
        Ok(())
    });
    cluster.queens().iter().for_each(|queen| queen.kill());
    cluster.queens().iter().for_each(|queen| queen.start());
    let _ = submission.finish().exits(0);
    assert_ran_once_in_order(&workflow, &ledger);
    for (number, id) in acknowledged.iter().enumerate() {
        cluster.wait_for_success(id, GRAPH_TIMEOUT);
        let result = cluster.get(&format!("/v1/graphs/{id}/nodes/only/result")).and_then(|answer| answer.ok());
        assert_eq!(result.expect("it succeeded"), json!({"number": number}));
    }
    println!("{} small graphs were acknowledged before all queens were killed", acknowledged.len());
    cluster.agrees();
}

#[test]
fn running_attempts_are_not_restarted_after_all_queens_die() {
    let cluster = Cluster::spec().default_timeouts().foragers(2).slots(4).start();
    let ledger = cluster.ledger();
    cluster.submit(&array("running", "append", 8, &append(&ledger, 4_000)));
    wait_for_lines(&ledger, 8);
    cluster.queens().iter().for_each(|queen| queen.kill());
    assert_eq!(ledger.len(), 8, "it was to run while all queens were dead");
    cluster.queens().iter().for_each(|queen| queen.start());
    cluster.wait_for_success("running", GRAPH_TIMEOUT);
    assert_eq!(ledger.len(), 16);
    ledger.each_node_started_exactly_once("running", ["each"]);
}
