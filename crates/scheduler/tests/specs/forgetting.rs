//! Long-lost foragers and unused tool names are removed from the state.

use antfarm_model::{CostClass, EffectClass, ForagerNo, Span};
use antfarm_scheduler::{Command, ForagerState, GraphState};

use crate::cluster::{Cluster, name};

const WEEK: Span = Span::from_secs(7 * 24 * 3_600);

fn cluster() -> (Cluster, ForagerNo) {
    let mut cluster = Cluster::new();
    cluster.tool("work", CostClass::Cpu, EffectClass::Guarded);
    let forager = cluster.forager("f", 1, &["work", "rare"]);
    (cluster, forager)
}

fn knows_tool(cluster: &Cluster, tool: &str) -> bool {
    (0..100).any(|number| cluster.state.tool_name(antfarm_model::ToolNo(number)) == Some(&name(tool)))
}

#[test]
fn a_forager_lost_for_a_week_is_removed_along_with_tool_names_that_only_it_offered() {
    let (mut cluster, forager) = cluster();
    cluster.lose(forager);
    cluster.advance_time(Span(WEEK.0 - 1));
    assert!(cluster.state.forager_named("f").is_some() && knows_tool(&cluster, "rare"));
    cluster.advance_time(Span(1));
    assert!(cluster.state.forager_named("f").is_none() && !knows_tool(&cluster, "rare"));
    assert!(knows_tool(&cluster, "work"), "it has a manifest");
    let again = cluster.forager("f", 1, &["work"]);
    assert!(again > forager, "a number is never given twice");
}

#[test]
fn declaring_a_forager_lost_again_does_not_delay_its_removal() {
    let (mut cluster, forager) = cluster();
    cluster.lose(forager);
    cluster.advance_time(Span(1));
    cluster.lose(forager);
    cluster.advance_time(Span(WEEK.0 - 1));
    assert!(cluster.state.forager_named("f").is_none());
}

#[test]
fn a_forager_that_returns_within_a_week_is_kept() {
    let (mut cluster, forager) = cluster();
    cluster.lose(forager);
    cluster.advance_time(Span(WEEK.0 - 1));
    cluster.register(Cluster::registration("f", 1, &["work"])).expect("the name is free");
    cluster.advance_time(WEEK);
    assert_eq!(cluster.state.forager(forager).map(antfarm_scheduler::Forager::state), Some(ForagerState::Ready));
}

#[test]
fn a_lost_forager_is_kept_while_an_unfinished_graph_pins_a_node_to_it() {
    let (mut cluster, forager) = cluster();
    cluster.submit("{id: g, nodes: {a: {tool: work, pin: f}}}").expect("accepted");
    cluster.lose(forager);
    cluster.advance_time(WEEK);
    assert!(cluster.state.forager_named("f").is_some());
    let graph = cluster.id("g", "a").graph;
    cluster.apply_one(Command::Cancel { graph, cleanup: None }).expect("it runs");
    assert_eq!(cluster.state.graph(graph).map(antfarm_scheduler::GraphRecord::state), Some(GraphState::Cancelled));
    cluster.advance_time(WEEK);
    assert!(cluster.state.forager_named("f").is_none());
}

#[test]
fn elapsed_time_is_capped_below_the_integer_maximum_so_that_timers_do_not_fire_forever() {
    let (mut cluster, forager) = cluster();
    cluster.submit("{id: g, nodes: {a: {tool: work, pin: f}}}").expect("accepted");
    cluster.lose(forager);
    // If the clock could reach its maximum, the timer that retries the removal a week later would always be due.
    cluster.advance_time(Span(u64::MAX));
    assert!(cluster.state.forager_named("f").is_some());
    assert_eq!(cluster.state.elapsed(), antfarm_model::Elapsed::LAST);
}

#[test]
fn a_tool_name_is_removed_when_no_manifest_or_forager_refers_to_it() {
    let (mut cluster, forager) = cluster();
    cluster.forager("g", 1, &["rare"]);
    cluster.forager_again("f", 1, &["work"]);
    assert!(knows_tool(&cluster, "rare"), "the other forager has it");
    cluster.forager_again("g", 1, &["work"]);
    assert!(!knows_tool(&cluster, "rare"));
    cluster.apply_one(Command::DeleteTool { name: name("work") }).expect("no graph uses it");
    assert!(knows_tool(&cluster, "work"), "two foragers have it");
    cluster.lose(forager);
    assert!(knows_tool(&cluster, "work"));
}
