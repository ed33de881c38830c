//! Explanations of instances with an open attempt.

use antfarm_model::Span;
use antfarm_scheduler::Command;
use expect_test::expect;

use super::cluster;

#[test]
fn an_attempt_is_explained_as_assigned_then_running_then_being_cancelled() {
    let (mut cluster, one, _) = cluster();
    cluster.submit("{id: g, nodes: {a: {tool: work, timeout: 5m, pin: one}}}").expect("accepted");
    cluster.work();
    cluster.advance_time(Span(1_500));
    let mut text = cluster.explain("g", "a");
    let attempt = cluster.open(one)[0];
    cluster.start(one, attempt);
    cluster.advance_time(Span::from_secs(90));
    cluster.heartbeat_all();
    text += &cluster.explain("g", "a");
    cluster.advance_time(Span::from_secs(210));
    cluster.heartbeat_all();
    text += &cluster.explain("g", "a");
    expect![[r#"
        assigned: it was assigned to forager one 1500 ms ago (fencing token 7), which has not reported its start
          → the forager starts it when a slot is free, or returns it; a lost assignment is resent
        runs: it has been running on forager one for 90 s (fencing token 7)
          → it finishes, or times out in 4 min
        being_cancelled: it is being cancelled on forager one (fencing token 7), because it exceeded its timeout
          → the forager confirms that it has stopped, or is lost
    "#]]
    .assert_eq(&text);
}

#[test]
fn the_time_left_never_exceeds_the_timeout_if_the_start_is_newer_than_the_current_time() {
    let (mut cluster, one, _) = cluster();
    cluster.submit("{id: g, nodes: {a: {tool: work, timeout: 5m, pin: one}}}").expect("accepted");
    cluster.work();
    let before = cluster.now;
    cluster.advance_time(Span(20));
    cluster.start(one, cluster.open(one)[0]);
    cluster.now = before;
    let text = cluster.explain("g", "a");
    assert!(text.contains("times out in 5 min"), "{text}");
}

#[test]
fn explain_reports_an_irrevocable_attempt_of_a_cancelled_graph_as_being_cancelled() {
    let (mut cluster, ..) = cluster();
    cluster.submit("{id: g, nodes: {a: {tool: pay}}}").expect("accepted");
    cluster.work();
    let graph = cluster.id("g", "a").graph;
    cluster.apply_one(Command::Cancel { graph, cleanup: None }).expect("it runs");
    expect![[r#"
        being_cancelled: it is being cancelled on forager one (fencing token 7), because its graph was cancelled or failed
          → the forager confirms that it has stopped, or is lost
    "#]]
    .assert_eq(&cluster.explain("g", "a"));
}

#[test]
fn explain_describes_an_attempt_on_an_unresponsive_forager_according_to_its_effect_class() {
    let (mut cluster, one, two) = cluster();
    cluster.apply_one(Command::Drain { forager: two }).expect("it is there");
    let mut text = String::new();
    for tool in ["work", "pay", "rare"] {
        cluster.heartbeat_all();
        let id = format!("g-{tool}");
        cluster.submit(&format!("{{id: {id}, nodes: {{a: {{tool: {tool}}}}}}}")).expect("accepted");
        cluster.work();
        cluster.advance_time(Span(4_000));
        cluster.liveness.contacts.get_mut(&one).expect("it is heard").broken_at = Some(cluster.now.elapsed);
        text += &cluster.explain(&id, "a");
        let attempt = cluster.open(one)[0];
        cluster.succeed(one, attempt, "1").expect("open");
    }
    expect![[r#"
        forager_silent: its forager one is disconnected or has missed heartbeats
          → it continues if the forager returns; otherwise it is retried when the lease expires, in 7 s
        forager_silent: its forager one is disconnected or has missed heartbeats
          → it continues if the forager returns; otherwise it needs a decision when the lease expires, in 7 s
        forager_silent: its forager one is disconnected or has missed heartbeats
          → it is also assigned to another forager, or continues if its forager returns; the lease expires in 7 s
    "#]]
    .assert_eq(&text);
}

#[test]
fn after_an_election_explain_reports_that_an_unconnected_forager_has_a_full_lease_left() {
    let (mut cluster, ..) = cluster();
    cluster.submit("{id: g, nodes: {a: {tool: work}}}").expect("accepted");
    cluster.work();
    cluster.advance_time(Span::from_secs(60));
    cluster.elect();
    cluster.now.elapsed = cluster.now.elapsed.plus(Span(100));
    expect![[r#"
        forager_silent: its forager one is disconnected or has missed heartbeats
          → it continues if the forager returns; otherwise it is retried when the lease expires, in 10 s
    "#]]
    .assert_eq(&cluster.explain("g", "a"));
}
