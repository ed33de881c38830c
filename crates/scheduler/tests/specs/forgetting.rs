//! Long-lost foragers and unused tool names are removed from the state.

use antfarm_model::{CostClass, EffectClass, ForagerNo, Span};
use antfarm_scheduler::{Command, ForagerState, GraphState};

use crate::farm::{Farm, name};

const WEEK: Span = Span::from_secs(7 * 24 * 3_600);

fn farm() -> (Farm, ForagerNo) {
    let mut farm = Farm::new();
    farm.tool("work", CostClass::Cpu, EffectClass::Guarded);
    let forager = farm.forager("f", 1, &["work", "rare"]);
    (farm, forager)
}

fn lose(farm: &mut Farm, forager: ForagerNo) {
    let lose = Command::Lose { forager, incarnation: farm.incarnation(forager) };
    farm.one(lose).expect("it is the one that counts");
}

fn knows_tool(farm: &Farm, tool: &str) -> bool {
    (0..100).any(|number| farm.state.tool_name(antfarm_model::ToolNo(number)) == Some(&name(tool)))
}

#[test]
fn a_forager_lost_for_a_week_is_removed_along_with_tool_names_that_only_it_offered() {
    let (mut farm, forager) = farm();
    lose(&mut farm, forager);
    farm.pass(Span(WEEK.0 - 1));
    assert!(farm.state.forager_named("f").is_some() && knows_tool(&farm, "rare"));
    farm.pass(Span(1));
    assert!(farm.state.forager_named("f").is_none() && !knows_tool(&farm, "rare"));
    assert!(knows_tool(&farm, "work"), "it has a manifest");
    let again = farm.forager("f", 1, &["work"]);
    assert!(again > forager, "a number is never given twice");
}

#[test]
fn a_repeated_loss_does_not_delay_the_removal_of_a_forager() {
    let (mut farm, forager) = farm();
    lose(&mut farm, forager);
    farm.pass(Span(1));
    lose(&mut farm, forager);
    farm.pass(Span(WEEK.0 - 1));
    assert!(farm.state.forager_named("f").is_none());
}

#[test]
fn a_forager_that_returns_within_a_week_is_kept() {
    let (mut farm, forager) = farm();
    lose(&mut farm, forager);
    farm.pass(Span(WEEK.0 - 1));
    farm.register(Farm::registration("f", 1, &["work"])).expect("the name is free");
    farm.pass(WEEK);
    assert_eq!(farm.state.forager(forager).map(antfarm_scheduler::Forager::state), Some(ForagerState::Ready));
}

#[test]
fn a_lost_forager_is_kept_while_an_unfinished_graph_pins_a_node_to_it() {
    let (mut farm, forager) = farm();
    farm.submit("{id: g, nodes: {a: {tool: work, pin: f}}}").expect("accepted");
    lose(&mut farm, forager);
    farm.pass(WEEK);
    assert!(farm.state.forager_named("f").is_some());
    let graph = farm.id("g", "a").graph;
    farm.one(Command::CancelGraph { graph }).expect("it runs");
    assert_eq!(farm.state.graph(graph).map(antfarm_scheduler::GraphRecord::state), Some(GraphState::Cancelled));
    farm.pass(WEEK);
    assert!(farm.state.forager_named("f").is_none());
}

#[test]
fn the_largest_timestamp_is_clamped_so_timers_do_not_fire_forever() {
    let (mut farm, forager) = farm();
    farm.submit("{id: g, nodes: {a: {tool: work, pin: f}}}").expect("accepted");
    lose(&mut farm, forager);
    // If the clock could reach its maximum, the timer that retries the removal a week later would always be due.
    farm.pass(Span(u64::MAX));
    assert!(farm.state.forager_named("f").is_some());
    assert_eq!(farm.state.elapsed(), antfarm_model::Elapsed::LAST);
}

#[test]
fn a_tool_name_is_removed_when_no_manifest_or_forager_refers_to_it() {
    let (mut farm, forager) = farm();
    farm.forager("g", 1, &["rare"]);
    farm.forager_again("f", 1, &["work"]);
    assert!(knows_tool(&farm, "rare"), "the other forager has it");
    farm.forager_again("g", 1, &["work"]);
    assert!(!knows_tool(&farm, "rare"));
    farm.one(Command::DeleteTool { name: name("work") }).expect("no graph uses it");
    assert!(knows_tool(&farm, "work"), "two foragers have it");
    lose(&mut farm, forager);
    assert!(knows_tool(&farm, "work"));
}
