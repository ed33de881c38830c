//! Explanations of ready instances that have no forager.

use antfarm_model::Span;
use antfarm_scheduler::{Command, RejectReason};
use expect_test::expect;

use super::cluster;

#[test]
fn explain_names_the_tool_that_no_forager_has() {
    let (mut cluster, one, _) = cluster();
    cluster.tool("new", antfarm_model::CostClass::Cpu, antfarm_model::EffectClass::Pure);
    cluster.submit("{id: g, nodes: {a: {tool: new}, b: {tool: rare}}}").expect("accepted");
    let before = cluster.explain("g", "a");
    cluster.lose(one);
    expect![[r#"
        no_forager_with_tool: no forager has the tool new
          → add new to the tools of a forager and reload it, or start a forager that has it
        no_forager_with_tool: no forager has the tool rare any more (lost: one)
          → add rare to the tools of a forager and reload it, or start a forager that has it
    "#]]
    .assert_eq(&(before + &cluster.explain("g", "b")));
}

#[test]
fn explain_reports_why_an_instance_cannot_run_on_the_forager_it_is_pinned_to() {
    let (mut cluster, one, two) = cluster();
    cluster
        .submit("{id: g, nodes: {a: {tool: work, pin: three}, b: {tool: rare, pin: two}, c: {tool: work, pin: two}}}")
        .expect("accepted");
    let mut text = cluster.explain("g", "a") + &cluster.explain("g", "b") + &cluster.explain("g", "c");
    cluster.work();
    cluster.submit("{id: h, nodes: {c: {tool: work, pin: two}}}").expect("accepted");
    text += &cluster.explain("h", "c");
    cluster.apply_one(Command::Drain { forager: two }).expect("it is there");
    text += &cluster.explain("h", "c");
    cluster.liveness.contacts.remove(&two);
    cluster.apply_one(Command::Undrain { forager: two }).expect("it is there");
    text += &cluster.explain("h", "c");
    cluster.advance_time(Span(3_001));
    cluster.heartbeat(one);
    cluster.work();
    text += &cluster.explain("h", "c");
    cluster.lose(two);
    text += &cluster.explain("h", "c");
    expect![[r#"
        pin_not_met: it is pinned to forager three, which has never registered, or was removed
          → start a forager named three
        pin_not_met: it is pinned to forager two, which does not have the tool
          → add the tool to the configuration of two and reload it
        about_to_be_assigned: it is about to be assigned
          → nothing needs to be done
        pin_not_met: it is pinned to forager two, which has no free slot
          → a free slot on that forager
        pin_not_met: it is pinned to forager two, which is draining
          → `antfarm forager undrain two`, or start it again
        pin_not_met: it is pinned to forager two, which is not connected to the leader
          → start two, or repair its connection to the queens
        pin_not_met: it is pinned to forager two, which is disconnected or has missed heartbeats
          → start two, or repair its connection to the queens
        pin_not_met: it is pinned to forager two, which is lost
          → start two, or repair its connection to the queens
    "#]]
    .assert_eq(&text);
}

#[test]
fn explain_reports_full_slots_and_the_queue_position_of_a_ready_instance() {
    let (mut cluster, _, two) = cluster();
    cluster.submit("{id: g, nodes: {n: {tool: work, array: {count: 5}}, last: {tool: work}}}").expect("accepted");
    cluster.work();
    cluster.submit("{id: h, nodes: {urgent: {tool: work, deadline: 2030-01-01T00:00:00Z}}}").expect("accepted");
    let mut text = cluster.explain("h", "urgent") + &cluster.explain("g", "last");
    cluster.apply_one(Command::Drain { forager: two }).expect("it is there");
    text += &cluster.explain("h", "urgent");
    expect![[r#"
        no_free_slot: it is next in its class, and all slots of 2 foragers with the tool work are in use
          → a free slot, or another forager with the tool
        in_queue: it is queued behind 4 instances of class cpu, and all slots of 2 foragers that could run it are in use
          → free slots, more foragers, or an earlier deadline
        no_free_slot: it is next in its class, and all slots of 1 forager with the tool work are in use; two is draining
          → a free slot, or another forager with the tool
    "#]]
    .assert_eq(&text);
}

#[test]
fn explain_lists_why_each_forager_is_unavailable() {
    let (mut cluster, one, two) = cluster();
    cluster.submit("{id: g, nodes: {a: {tool: work}}}").expect("accepted");
    cluster.work();
    let attempt = cluster.open(one)[0];
    cluster.reject(one, attempt, RejectReason::NoSlot);
    cluster.apply_one(Command::Drain { forager: two }).expect("it is there");
    expect![[r#"
        no_forager_available: no forager with the tool work can take it: one rejected it, and can be assigned it again in 100 ms; two is draining
          → nothing needs to be done
    "#]].assert_eq(&cluster.explain("g", "a"));
    cluster.advance_time(Span(100));
    assert_eq!(
        cluster.explain("g", "a"),
        "about_to_be_assigned: it is about to be assigned\n  → nothing needs to be done\n"
    );
}

#[test]
fn explain_reports_quarantines_with_their_remaining_time() {
    let (mut cluster, one, two) = cluster();
    cluster.apply_one(Command::Drain { forager: two }).expect("it is there");
    cluster.submit("{id: g, nodes: {n: {tool: work, array: {count: 100}}}}").expect("accepted");
    for _ in 0..8 {
        cluster.heartbeat_all();
        cluster.work();
        let attempt = cluster.open(one)[0];
        cluster.reject(one, attempt, RejectReason::NoSlot);
        cluster.advance_time(Span::from_secs(10));
    }
    let text = cluster.explain("g", "n");
    cluster.apply_one(Command::Undrain { forager: one }).expect("it is there");
    cluster.apply_one(Command::Undrain { forager: two }).expect("it is there");
    for _ in 0..16 {
        cluster.heartbeat_all();
        cluster.work();
        let attempt = cluster.open(one)[0];
        cluster.fail(one, attempt).expect("open");
    }
    cluster.apply_one(Command::Drain { forager: two }).expect("it is there");
    let last = cluster.state.instance(antfarm_scheduler::InstanceId { index: 99, ..cluster.id("g", "n") });
    assert_eq!(last.map(|(_, one)| one.state.as_str()), Some("ready"));
    cluster.submit("{id: h, nodes: {a: {tool: work, deadline: 2040-01-01T00:00:00Z}}}").expect("accepted");
    expect![[r#"
        no_forager_available: no forager with the tool work can take it: one is quarantined for 20 s after too many consecutive rejections (last: no_slot); two is draining
          → the quarantine expires by itself; `antfarm forager undrain one` ends it at once
        no_forager_available: no forager with the tool work can take it: one gets no such work for 30 s after too many immediate failures; two is draining
          → the quarantine expires by itself; `antfarm forager undrain one` ends it at once
    "#]].assert_eq(&(text + &cluster.explain("h", "a")));
}

#[test]
fn an_overdue_instance_is_reported_as_about_to_expire() {
    let (mut cluster, one, two) = cluster();
    for forager in [one, two] {
        cluster.apply_one(Command::Drain { forager }).expect("it is there");
    }
    cluster.submit("{id: g, nodes: {a: {tool: work, deadline: 2030-01-01T00:00:00Z}}}").expect("accepted");
    cluster.now.wall = antfarm_model::WallTime(1_893_456_000_000);
    expect![[r#"
        deadline_passed: its deadline has passed, and it is about to expire
          → it expires shortly
    "#]]
    .assert_eq(&cluster.explain("g", "a"));
}
