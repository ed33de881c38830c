//! A drained forager finishes its attempts and gets no new ones until it is undrained.

use antfarm_model::{CostClass, EffectClass, ForagerNo};
use antfarm_scheduler::{Command, Forager, ForagerState, Refusal, Reply};

use crate::cluster::Cluster;

fn cluster() -> (Cluster, ForagerNo) {
    let mut cluster = Cluster::new();
    cluster.tool("work", CostClass::Cpu, EffectClass::Guarded);
    let forager = cluster.forager("f", 1, &["work"]);
    cluster.submit("{id: g, nodes: {n: {tool: work, array: {count: 3}}}}").expect("accepted");
    assert_eq!(cluster.work(), ["g/n to f"]);
    (cluster, forager)
}

#[test]
fn a_drained_forager_keeps_its_attempts_and_gets_no_new_ones() {
    let (mut cluster, forager) = cluster();
    cluster.apply_one(Command::Drain { forager }).expect("it is there");
    let attempt = cluster.open(forager)[0];
    assert_eq!(
        cluster.state.forager(forager).and_then(|forager| forager.attempt(&attempt)).and_then(|one| one.cancel),
        None
    );
    cluster.succeed(forager, attempt, "1").expect("open");
    assert_eq!(cluster.work(), Vec::<String>::new());
    cluster.apply_one(Command::Undrain { forager }).expect("it is there");
    assert_eq!(cluster.work(), ["g/n[1..2] to f"]);
}

#[test]
fn a_second_drain_or_undrain_changes_nothing() {
    let (mut cluster, forager) = cluster();
    for (command, state) in
        [(Command::Drain { forager }, ForagerState::Draining), (Command::Undrain { forager }, ForagerState::Ready)]
    {
        assert_eq!(cluster.apply(vec![command.clone(), command]), [Ok(Reply::Done), Ok(Reply::Done)]);
        assert_eq!(cluster.state.forager(forager).map(Forager::state), Some(state));
    }
}

#[test]
fn a_forager_stays_drained_after_it_registers_again() {
    let (mut cluster, forager) = cluster();
    cluster.apply_one(Command::Drain { forager }).expect("it is there");
    let attempt = cluster.open(forager)[0];
    cluster.succeed(forager, attempt, "1").expect("open");
    cluster.forager_again("f", 1, &["work"]);
    assert_eq!(cluster.work(), Vec::<String>::new());
}

#[test]
fn draining_an_unknown_forager_is_refused() {
    let (mut cluster, _) = cluster();
    assert_eq!(cluster.apply_one(Command::Drain { forager: ForagerNo(9) }), Err(Refusal::UnknownForager));
    assert_eq!(cluster.apply_one(Command::Undrain { forager: ForagerNo(9) }), Err(Refusal::UnknownForager));
}

#[test]
fn a_forager_that_announces_its_own_drain_gets_no_work() {
    let (mut cluster, forager) = cluster();
    let attempt = cluster.open(forager)[0];
    cluster.liveness.contacts.get_mut(&forager).expect("it is heard").draining = true;
    cluster.succeed(forager, attempt, "1").expect("open");
    assert_eq!(cluster.work(), Vec::<String>::new());
}

#[test]
fn results_from_a_drained_forager_release_their_successors() {
    let mut cluster = Cluster::new();
    cluster.tool("work", CostClass::Cpu, EffectClass::Guarded);
    let leaving = cluster.forager("leaving", 2, &["work"]);
    cluster.forager("staying", 2, &["work"]);
    cluster
        .submit("{id: g, nodes: {a: {tool: work}, b: {tool: work}, c: {tool: work, args: [{$ref: a}, {$ref: b}]}}}")
        .expect("accepted");
    assert_eq!(cluster.work(), ["g/a to leaving", "g/b to leaving"]);
    let open = cluster.open(leaving);
    cluster.succeed(leaving, open[0], "1").expect("open");
    cluster.apply_one(Command::Drain { forager: leaving }).expect("it is there");
    assert_eq!(cluster.work(), Vec::<String>::new());
    cluster.succeed(leaving, open[1], "1").expect("open");
    assert_eq!(cluster.work(), ["g/c to staying"]);
    assert_eq!(cluster.open(leaving), [], "the drain is complete");
}
