//! Under the fair order, graphs whose workers need the same resources take turns in bounded stretches.

use antfarm_model::{Order, Placement, SHELL_TOOL, Span};

use super::{F, cluster};
use crate::cluster::Cluster;

const WORKER: &str = "run: x, persistent: true, resources: {gpus: 1}";

fn sharing(capacity: &str, nodes: &[&str]) -> Cluster {
    let mut cluster = cluster(&[]);
    cluster.set_policies(Order::Fair, Placement::RegistryOrder);
    cluster.forager("f", 8, &[SHELL_TOOL]);
    cluster.offer(F, capacity);
    for (at, node) in nodes.iter().enumerate() {
        cluster
            .submit(&format!("{{id: g{at}, nodes: {{a: {{{node}, array: {{count: 500}}}}}}}}"))
            .expect("it is valid");
    }
    cluster.placed();
    cluster
}

/// The number of tasks in each of the first turns on one GPU. The first task of a turn also takes `load_ms`.
fn turns(nodes: &[&str], load_ms: u64, task_ms: u64) -> Vec<usize> {
    let (mut cluster, mut turns) = (sharing("gpus=1", nodes), Vec::<(_, usize)>::new());
    loop {
        let attempt = cluster.open(F)[0];
        if let Some((_, tasks)) = turns.last_mut().filter(|(graph, _)| *graph == attempt.instance.graph) {
            *tasks += 1;
        } else if turns.len() == 4 {
            assert!(turns[..nodes.len()].is_sorted(), "each graph gets a turn: {turns:?}");
            return turns.into_iter().map(|(_, tasks)| tasks).collect();
        } else {
            turns.push((attempt.instance.graph, 1));
            cluster.placed_after(Span(load_ms));
        }
        cluster.placed_after(Span(task_ms));
        cluster.succeed(F, attempt, "1").expect("it is open");
        cluster.placed();
    }
}

#[test]
fn short_tasks_keep_their_worker_for_a_second() {
    assert_eq!(turns(&[WORKER; 2], 0, 100), [11; 4]);
}

#[test]
fn a_slow_start_lengthens_the_stretch_despite_the_next_graphs_reservation() {
    assert_eq!(turns(&[WORKER; 2], 9_000, 1_000), [41; 4]);
    assert_eq!(turns(&[WORKER; 3], 9_000, 1_000), [41; 4]);
}

#[test]
fn a_stretch_ends_with_the_first_assignment_after_two_minutes() {
    assert_eq!(turns(&[WORKER; 2], 0, 200_000), [2; 4]);
}

#[test]
fn nodes_without_a_worker_alternate() {
    assert_eq!(turns(&["run: x, resources: {gpus: 1}"; 2], 0, 100), [1; 4]);
}

#[test]
fn one_stretch_after_another_does_not_starve_a_larger_request() {
    let mut cluster = sharing("gpus=2", &[WORKER]);
    cluster.submit("{id: large, nodes: {a: {run: y, resources: {gpus: 2}}}}").expect("it is valid");
    assert!((0..15).any(|_| {
        cluster.placed_after(Span::from_secs(1));
        cluster.succeed(F, cluster.open(F)[0], "1").expect("it is open");
        cluster.placed() == ["large/a to f"]
    }));
}
