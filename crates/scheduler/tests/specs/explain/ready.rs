//! Explanations of ready instances that have no forager.

use antfarm_model::Span;
use antfarm_scheduler::{Command, RejectReason};
use expect_test::expect;

use super::farm;

#[test]
fn explain_names_the_tool_that_no_forager_has() {
    let (mut farm, one, _) = farm();
    farm.tool("new", antfarm_model::CostClass::Cpu, antfarm_model::EffectClass::Pure);
    farm.submit("{id: g, nodes: {a: {tool: new}, b: {tool: rare}}}").expect("accepted");
    let before = farm.explain("g", "a");
    farm.one(Command::Lose { forager: one, incarnation: farm.incarnation(one) }).expect("it counts");
    expect![[r#"
        no_forager_with_tool: no forager has the tool new
          → add new to the tools of a forager and restart it, or start a forager that has it
        no_forager_with_tool: no forager has the tool rare any more (lost: one)
          → add rare to the tools of a forager and restart it, or start a forager that has it
    "#]]
    .assert_eq(&(before + &farm.explain("g", "b")));
}

#[test]
fn explain_reports_why_a_pinned_instances_forager_cannot_accept_it() {
    let (mut farm, one, two) = farm();
    farm.submit("{id: g, nodes: {a: {tool: work, pin: three}, b: {tool: rare, pin: two}, c: {tool: work, pin: two}}}")
        .expect("accepted");
    let mut told = farm.explain("g", "a") + &farm.explain("g", "b") + &farm.explain("g", "c");
    farm.work();
    farm.submit("{id: h, nodes: {c: {tool: work, pin: two}}}").expect("accepted");
    told += &farm.explain("h", "c");
    farm.one(Command::Drain { forager: two }).expect("it is there");
    told += &farm.explain("h", "c");
    farm.liveness.contacts.remove(&two);
    farm.one(Command::Undrain { forager: two }).expect("it is there");
    told += &farm.explain("h", "c");
    farm.pass(Span(3_001));
    farm.hear(one);
    farm.work();
    told += &farm.explain("h", "c");
    farm.one(Command::Lose { forager: two, incarnation: farm.incarnation(two) }).expect("it counts");
    told += &farm.explain("h", "c");
    expect![[r#"
        pin_not_met: it is pinned to forager three, which has never registered, or was removed
          → start a forager named three
        pin_not_met: it is pinned to forager two, which does not have the tool
          → add the tool to the configuration of two and restart it
        about_to_be_assigned: it is about to be assigned
          → nothing needs to be done
        pin_not_met: it is pinned to forager two, which has no free slot
          → a free slot on that forager
        pin_not_met: it is pinned to forager two, which is draining
          → `antfarm forager undrain two`, or start it again
        pin_not_met: it is pinned to forager two, which is not connected to the leader
          → start two, or repair its connection to the queens
        pin_not_met: it is pinned to forager two, which has missed heartbeats
          → start two, or repair its connection to the queens
        pin_not_met: it is pinned to forager two, which is lost
          → start two, or repair its connection to the queens
    "#]]
    .assert_eq(&told);
}

#[test]
fn explain_reports_full_slots_and_the_queue_position_of_a_ready_instance() {
    let (mut farm, _, two) = farm();
    farm.submit("{id: g, nodes: {n: {tool: work, array: {count: 5}}, last: {tool: work}}}").expect("accepted");
    farm.work();
    farm.submit("{id: h, nodes: {urgent: {tool: work, deadline: 2030-01-01T00:00:00Z}}}").expect("accepted");
    let mut told = farm.explain("h", "urgent") + &farm.explain("g", "last");
    farm.one(Command::Drain { forager: two }).expect("it is there");
    told += &farm.explain("h", "urgent");
    expect![[r#"
        no_free_slot: it is next in its class, and all slots of 2 foragers with the tool work are in use
          → a free slot, or another forager with the tool
        in_queue: it is queued behind 4 instances of class cpu, and all slots of 2 foragers that could run it are in use
          → free slots, more foragers, or an earlier deadline
        no_free_slot: it is next in its class, and all slots of 1 forager with the tool work are in use; two is draining
          → a free slot, or another forager with the tool
    "#]]
    .assert_eq(&told);
}

#[test]
fn explain_lists_why_each_forager_is_unavailable() {
    let (mut farm, one, two) = farm();
    farm.submit("{id: g, nodes: {a: {tool: work}}}").expect("accepted");
    farm.work();
    let attempt = farm.open(one)[0];
    farm.reject(one, attempt, RejectReason::NoSlot);
    farm.one(Command::Drain { forager: two }).expect("it is there");
    expect![[r#"
        no_forager_available: no forager with the tool work can take it: one rejected it, and can be assigned it again in 100 ms; two is draining
          → nothing needs to be done
    "#]].assert_eq(&farm.explain("g", "a"));
    farm.pass(Span(100));
    assert_eq!(
        farm.explain("g", "a"),
        "about_to_be_assigned: it is about to be assigned\n  → nothing needs to be done\n"
    );
}

#[test]
fn explain_reports_quarantines_with_their_remaining_time() {
    let (mut farm, one, two) = farm();
    farm.one(Command::Drain { forager: two }).expect("it is there");
    farm.submit("{id: g, nodes: {n: {tool: work, array: {count: 100}}}}").expect("accepted");
    for _ in 0..8 {
        farm.hear_all();
        farm.work();
        let attempt = farm.open(one)[0];
        farm.reject(one, attempt, RejectReason::NoSlot);
        farm.pass(Span::from_secs(10));
    }
    let told = farm.explain("g", "n");
    farm.one(Command::Undrain { forager: one }).expect("it is there");
    farm.one(Command::Undrain { forager: two }).expect("it is there");
    for _ in 0..16 {
        farm.hear_all();
        farm.work();
        let attempt = farm.open(one)[0];
        farm.fail(one, attempt).expect("open");
    }
    farm.one(Command::Drain { forager: two }).expect("it is there");
    let last = farm.state.instance(antfarm_scheduler::InstanceId { index: 99, ..farm.id("g", "n") });
    assert_eq!(last.map(|(_, one)| one.state.as_str()), Some("ready"));
    farm.submit("{id: h, nodes: {a: {tool: work, deadline: 2040-01-01T00:00:00Z}}}").expect("accepted");
    expect![[r#"
        no_forager_available: no forager with the tool work can take it: one is quarantined for 20 s after too many consecutive rejections (last: no_slot); two is draining
          → the quarantine expires by itself; `antfarm forager undrain one` ends it at once
        no_forager_available: no forager with the tool work can take it: one is quarantined for this tool for 30 s after too many immediate failures; two is draining
          → the quarantine expires by itself; `antfarm forager undrain one` ends it at once
    "#]].assert_eq(&(told + &farm.explain("h", "a")));
}

#[test]
fn an_overdue_instance_is_reported_as_about_to_expire() {
    let (mut farm, one, two) = farm();
    for forager in [one, two] {
        farm.one(Command::Drain { forager }).expect("it is there");
    }
    farm.submit("{id: g, nodes: {a: {tool: work, deadline: 2030-01-01T00:00:00Z}}}").expect("accepted");
    farm.now.wall = antfarm_model::WallTime(1_893_456_000_000);
    expect![[r#"
        deadline_passed: its deadline has passed, and it is about to expire
          → it expires shortly
    "#]]
    .assert_eq(&farm.explain("g", "a"));
}
