//! Explanations of instances with an open attempt.

use antfarm_model::Span;
use antfarm_scheduler::Command;
use expect_test::expect;

use super::farm;

#[test]
fn an_attempt_is_explained_as_assigned_then_running_then_being_cancelled() {
    let (mut farm, one, _) = farm();
    farm.submit("{id: g, nodes: {a: {tool: work, timeout: 5m, pin: one}}}").expect("accepted");
    farm.work();
    farm.pass(Span(1_500));
    let mut told = farm.explain("g", "a");
    let attempt = farm.open(one)[0];
    farm.start(one, attempt);
    farm.pass(Span::from_secs(90));
    farm.hear_all();
    told += &farm.explain("g", "a");
    farm.pass(Span::from_secs(210));
    farm.hear_all();
    told += &farm.explain("g", "a");
    expect![[r#"
        assigned: it was assigned to forager one 1500 ms ago (fencing token 7), which has not reported its start
          → the forager starts it when a slot is free, or returns it; a lost assignment is resent
        runs: it has been running on forager one for 90 s (fencing token 7)
          → it finishes, or times out in 4 min
        being_cancelled: it is being cancelled on forager one (fencing token 7), because it exceeded its timeout
          → the forager confirms that it has stopped, or is lost
    "#]]
    .assert_eq(&told);
}

#[test]
fn explain_reports_an_irrevocable_attempt_of_a_cancelled_graph_as_being_cancelled() {
    let (mut farm, ..) = farm();
    farm.submit("{id: g, nodes: {a: {tool: pay}}}").expect("accepted");
    farm.work();
    let graph = farm.id("g", "a").graph;
    farm.one(Command::CancelGraph { graph }).expect("it runs");
    expect![[r#"
        being_cancelled: it is being cancelled on forager one (fencing token 7), because its graph was cancelled or failed
          → the forager confirms that it has stopped, or is lost
    "#]]
    .assert_eq(&farm.explain("g", "a"));
}

#[test]
fn the_explanation_of_a_silent_forager_depends_on_the_effect_class() {
    let (mut farm, one, two) = farm();
    farm.one(Command::Drain { forager: two }).expect("it is there");
    let mut told = String::new();
    for tool in ["work", "pay", "rare"] {
        farm.hear_all();
        let id = format!("g-{tool}");
        farm.submit(&format!("{{id: {id}, nodes: {{a: {{tool: {tool}}}}}}}")).expect("accepted");
        farm.work();
        farm.pass(Span(4_000));
        farm.liveness.contacts.get_mut(&one).expect("it is heard").broken_at = Some(farm.now.elapsed);
        told += &farm.explain(&id, "a");
        let attempt = farm.open(one)[0];
        farm.succeed(one, attempt, "1").expect("open");
    }
    expect![[r#"
        forager_silent: its forager one has missed heartbeats
          → it continues if the forager returns; otherwise it is retried when the lease expires, in 7 s
        forager_silent: its forager one has missed heartbeats
          → it continues if the forager returns; otherwise it needs a decision when the lease expires, in 7 s
        forager_silent: its forager one has missed heartbeats
          → it is also assigned to another forager, or continues if its forager returns; the lease expires in 7 s
    "#]]
    .assert_eq(&told);
}

#[test]
fn a_new_leader_reports_an_unconnected_forager_as_silent_with_a_full_lease() {
    let (mut farm, ..) = farm();
    farm.submit("{id: g, nodes: {a: {tool: work}}}").expect("accepted");
    farm.work();
    farm.pass(Span::from_secs(60));
    farm.elect();
    farm.now.elapsed = farm.now.elapsed.plus(Span(100));
    expect![[r#"
        forager_silent: its forager one has missed heartbeats
          → it continues if the forager returns; otherwise it is retried when the lease expires, in 10 s
    "#]]
    .assert_eq(&farm.explain("g", "a"));
}
