//! Compares retries and revisions with a reference model of the rules in `docs/retries.md`, which shares no code with the scheduler.

use std::collections::BTreeSet;

use antfarm_model::FeatureLevel;
use antfarm_scheduler::{Command, GraphState, InstanceState, Reply, Stage};
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::{Index, select};

use crate::pipeline::{FORAGER, Pipeline};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    Work,
    Approval,
    /// Runs if the first result that it uses is an even number.
    If,
    Always,
    Failure,
    Join,
    AnySucceeded,
}

const KINDS: [Kind; 7] =
    [Kind::Work, Kind::Approval, Kind::If, Kind::Always, Kind::Failure, Kind::Join, Kind::AnySucceeded];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Edge {
    None,
    After,
    Uses,
}

const EDGES: [Edge; 3] = [Edge::None, Edge::After, Edge::Uses];

#[derive(Debug, Clone)]
struct Node {
    kind: Kind,
    /// The edge from each earlier node.
    edges: Vec<Edge>,
    /// The runs in which the program fails or the approval is rejected.
    fails_in: Vec<u32>,
    /// Whether the program or approval is inside a sub-graph.
    is_nested: bool,
    /// An argument that a revision changes.
    version: u32,
}

/// A result is the number of the run that computed it, so results change between runs and a repeat shows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum End {
    Succeeded(u32),
    Failed,
    Skipped,
}

impl Node {
    fn new(kind: Kind, edges: Vec<Edge>, fails_in: &[u32]) -> Self {
        Self { kind, edges, fails_in: fails_in.to_vec(), is_nested: false, version: 0 }
    }

    fn dependencies(&self) -> impl Iterator<Item = usize> {
        (0..self.edges.len()).filter(|at| self.edges[*at] != Edge::None)
    }

    fn uses(&self) -> impl Iterator<Item = usize> {
        self.dependencies().filter(|at| self.edges[*at] == Edge::Uses)
    }

    fn has_when(&self) -> bool {
        matches!(self.kind, Kind::Always | Kind::Failure | Kind::Join | Kind::AnySucceeded)
    }

    /// Without dependencies, a node with `when` would get implicit ones.
    fn is_valid(&self) -> bool {
        if self.kind == Kind::If {
            self.uses().count() > 0
        } else {
            !self.has_when() || self.dependencies().count() > 0
        }
    }

    fn text(&self, at: usize) -> String {
        let guard = match self.kind {
            Kind::Work | Kind::Approval => String::new(),
            Kind::If => {
                self.uses().take(1).map(|of| format!("if: results.n{of} % 2 == 0, ")).collect::<Vec<_>>().concat()
            }
            Kind::Always => "when: always, ".into(),
            Kind::Failure => "when: failure, ".into(),
            Kind::Join => "when: none_failed, ".into(),
            Kind::AnySucceeded => "when: any_succeeded, ".into(),
        };
        let after: Vec<_> = self.dependencies().map(|of| format!("n{of}")).collect();
        let uses: Vec<_> = self.uses().map(|of| format!("{{$ref: n{of}}}")).collect();
        let mut action = if self.kind == Kind::Approval { "approval: {prompt: x}" } else { "tool: work" }.to_owned();
        if self.is_nested {
            action = format!("graph: {{result: {{$ref: it}}, nodes: {{it: {{{action}, args: {{$param: uses}}}}}}}}");
        }
        let (version, uses) = (self.version, uses.join(", "));
        format!("n{at}: {{{guard}after: {after:?}, args: {{uses: [{version}, {uses}]}}, {action}}}")
    }
}

fn ancestors(graph: &[Node], at: usize) -> BTreeSet<usize> {
    graph[at].dependencies().flat_map(|of| ancestors(graph, of).into_iter().chain([of])).collect()
}

/// The model of the plan: which nodes lose their result.
fn discarded(graph: &[Node], before: &[End], from: &[usize]) -> Vec<bool> {
    let mut discarded = Vec::<bool>::new();
    for (at, node) in graph.iter().enumerate() {
        let earlier = ancestors(graph, at);
        let is_requested = from.iter().any(|from| *from == at || earlier.contains(from));
        let follows_rerun = earlier.iter().any(|of| before[*of] == End::Failed);
        let follows_alert = earlier.iter().any(|of| graph[*of].kind == Kind::Failure);
        discarded.push(
            is_requested
                || (follows_rerun && (node.has_when() || node.kind == Kind::Approval))
                || node.uses().any(|of| discarded[of])
                || (follows_alert && node.dependencies().any(|of| discarded[of])),
        );
    }
    discarded
}

/// The model of a run. A node *passes* if it has a result and everything that guards it holds in this run.
fn expected(graph: &[Node], run: u32, before: &[End], from: &[usize]) -> Vec<End> {
    let (mut ends, mut passes) = (Vec::<End>::new(), Vec::<bool>::new());
    for ((at, node), is_discarded) in graph.iter().enumerate().zip(discarded(graph, before, from)) {
        let follows_failure = ancestors(graph, at).iter().any(|of| ends[*of] == End::Failed);
        let is_even = |of: usize| matches!(ends[of], End::Succeeded(result) if result.is_multiple_of(2));
        let may_start = match node.kind {
            Kind::Work | Kind::Approval => node.dependencies().all(|of| passes[of]),
            Kind::If => node.dependencies().all(|of| passes[of]) && node.uses().next().is_some_and(is_even),
            Kind::Always => true,
            Kind::Failure => follows_failure,
            Kind::Join => !follows_failure,
            Kind::AnySucceeded => !follows_failure && node.dependencies().any(|of| passes[of]),
        };
        let end = match before[at] {
            kept @ End::Succeeded(_) if !is_discarded => kept,
            _ if !may_start => End::Skipped,
            _ if node.fails_in.contains(&run) => End::Failed,
            End::Succeeded(_) | End::Failed | End::Skipped => End::Succeeded(run),
        };
        ends.push(end);
        passes.push(may_start && matches!(end, End::Succeeded(_)));
    }
    ends
}

/// Runs the graph to its end, always ending the last open node first. Nothing may start before its ancestors end.
fn actual(graph: &[Node], p: &mut Pipeline, step: fn(&mut Pipeline) -> bool) -> Vec<End> {
    let run = p.graph().run();
    let inner = |at: usize| if graph[at].is_nested { format!("n{at}.it") } else { format!("n{at}") };
    let instance = |p: &Pipeline, name: &str| Some(p.graph().instance(p.graph().shape().node_named(name)?, 0)?.clone());
    loop {
        assert!((0..10_000).any(|_| !step(p)), "the backlog never drains");
        let is_open = |at: &usize| {
            instance(p, &inner(*at))
                .is_some_and(|it| it.state == InstanceState::Assigned || it.stage() == Stage::Asking)
        };
        let Some(at) = (0..graph.len()).rfind(is_open) else { break };
        let has_ended = |of: &usize| instance(p, &format!("n{of}")).is_some_and(|it| it.state.is_final());
        assert!(ancestors(graph, at).iter().all(has_ended), "n{at} started early in run {run}: {}", p.states());
        let result = (!graph[at].fails_in.contains(&run)).then(|| run.to_string());
        let answer = match result {
            _ if graph[at].kind == Kind::Approval => {
                p.cluster.apply_one(p.answer_command(&inner(at), result.as_deref()))
            }
            Some(result) => p.cluster.succeed(FORAGER, p.attempt(&inner(at)), &result),
            None => p.cluster.fail(FORAGER, p.attempt(&inner(at))),
        };
        answer.expect("it is open");
    }
    assert!(p.graph().finished_at.is_some(), "run {run} is stuck: {}", p.states());
    let end = |at| match instance(p, &format!("n{at}")).expect("it exists") {
        it if it.state == InstanceState::Failed => End::Failed,
        it => it.result().map_or(End::Skipped, |result| End::Succeeded(result.parse().expect("it is a number"))),
    };
    (0..graph.len()).map(end).collect()
}

/// The graph's fields, with the first `rotation` nodes written last.
fn document(graph: &[Node], rotation: usize) -> String {
    let mut nodes: Vec<_> = graph.iter().enumerate().map(|(at, node)| node.text(at)).collect();
    nodes.rotate_left(rotation % graph.len());
    format!("on_failure: continue, nodes: {{{}}}", nodes.join(", "))
}

/// A revision: how many of the drawn nodes it has, which of them it changes, and the rotation of its document.
type Edit = (usize, Vec<usize>, usize);

/// Revises the graph once for each of `edits`. With answers kept, every run must follow the model, in which a changed
/// node is like `--from` unless it was skipped. Otherwise no changed node may run under an earlier answer.
fn compare_revisions(all: &[Node], edits: &[Edit], keeps_answers: bool, budget: u32) {
    let mut all = all.to_vec();
    let p = &mut Pipeline::at_level(&document(&all, 0), budget, FeatureLevel::V4);
    let mut ends = actual(&all, p, Pipeline::step);
    for (version, (len, changed, rotation)) in (1..).zip(edits) {
        for at in changed {
            all[*at].version = version;
        }
        let graph = &all[..*len];
        let differs = |at: &usize| ends.get(*at).is_none_or(|end| changed.contains(at) && *end != End::Skipped);
        let from: Vec<usize> = (0..*len).filter(differs).collect();
        let fields = format!("max_parallel: {}, {}", 100 + version, document(graph, *rotation));
        let (preview, command) = p.revision(&fields, keeps_answers);
        let keeps_answers = keeps_answers || !preview.approvals.is_empty();
        let command = if keeps_answers { p.revision(&fields, true).1 } else { command };
        assert_eq!(p.cluster.apply_one(Command::Retry(Box::new(command))), Ok(Reply::Retried { new: true }));
        ends.resize(*len, End::Skipped);
        let run = p.graph().run();
        let wanted = expected(graph, run, &ends, &from);
        ends = actual(graph, p, Pipeline::step);
        if keeps_answers {
            assert_eq!(ends, wanted, "run {run} of {graph:?}");
            continue;
        }
        let has_run = |at: &&usize| ends.get(**at) == Some(&End::Succeeded(run)) && graph[**at].kind != Kind::Approval;
        for at in changed.iter().chain(&from).filter(has_run) {
            let is_stale = |of: &usize| {
                graph[*of].kind == Kind::Approval && matches!(ends[*of], End::Succeeded(answered) if answered < run)
            };
            assert_eq!(guards(graph, *at).into_iter().find(is_stale), None, "n{at} in run {run} of {graph:?}");
        }
    }
}

/// The nodes that must pass before this one starts.
fn guards(graph: &[Node], at: usize) -> BTreeSet<usize> {
    let dependencies = graph[at].dependencies().filter(|_| !graph[at].has_when());
    dependencies.flat_map(|of| guards(graph, of).into_iter().chain([of])).collect()
}

/// Runs the graph, retries it once for each of `retries`, and compares every run with the model.
fn compare(graph: &[Node], retries: &[Option<usize>], budget: u32, step: fn(&mut Pipeline) -> bool) {
    let p = &mut Pipeline::at_level(&document(graph, 0), budget, FeatureLevel::V4);
    let mut ends = actual(graph, p, step);
    assert_eq!(ends, expected(graph, 1, &vec![End::Skipped; graph.len()], &[]), "run 1 of {graph:?}");
    for from in retries {
        if from.is_none() && p.graph().state() == GraphState::Succeeded {
            continue;
        }
        let request = p.request(from.map(|at| format!("n{at}")).as_deref());
        assert_eq!(p.cluster.apply_one(Command::from(request)), Ok(Reply::Retried { new: true }));
        let wanted = expected(graph, p.graph().run(), &ends, from.as_slice());
        ends = actual(graph, p, step);
        assert_eq!(ends, wanted, "run {} from {from:?} of {graph:?}", p.graph().run());
    }
}

/// Each of `graphs` with each possible further node, which may depend on the nodes from `first` on.
fn extended(graphs: Vec<Vec<Node>>, first: usize, failures: &[&[u32]]) -> Vec<Vec<Node>> {
    let mut lists = vec![vec![Edge::None; first]];
    for _ in first..graphs[0].len() {
        lists = lists.iter().flat_map(|list| EDGES.map(|edge| [&list[..], &[edge]].concat())).collect();
    }
    let pairs = lists.iter().flat_map(|edges| KINDS.map(|kind| (kind, edges)));
    let nodes = pairs.flat_map(|(kind, edges)| failures.iter().map(move |runs| Node::new(kind, edges.clone(), runs)));
    let nodes: Vec<Node> = nodes.filter(Node::is_valid).collect();
    graphs
        .into_iter()
        .flat_map(|graph| nodes.iter().map(move |it| [&graph[..], std::slice::from_ref(it)].concat()))
        .collect()
}

/// All graphs of `count` nodes after one whose result a retry changes. Their last node fails in the first run.
fn graphs_after_a_changing_result(count: usize) -> Vec<Vec<Node>> {
    let start = vec![Node::new(Kind::Work, vec![], &[1]), Node::new(Kind::Always, vec![Edge::Uses], &[])];
    extended((1..count).fold(vec![start], |graphs, _| extended(graphs, 1, &[&[]])), 1, &[&[1]])
}

fn compare_all(graphs: Vec<Vec<Node>>) {
    println!("{} graphs", graphs.len());
    for graph in graphs {
        compare(&graph, &[None, None], 100_000, Pipeline::apply_decisions);
    }
}

#[test]
#[ignore = "needs an optimized build"]
fn all_graphs_of_two_nodes_after_a_changing_result_follow_the_model() {
    compare_all(graphs_after_a_changing_result(2));
}

#[test]
#[ignore = "long: takes minutes"]
fn long_check_all_graphs_of_three_nodes_follow_the_model() {
    compare_all((0..3).fold(vec![Vec::new()], |graphs, _| extended(graphs, 0, &[&[], &[1], &[2]])));
    compare_all(graphs_after_a_changing_result(3));
}

/// A graph in which each node depends on up to three of the four nodes before it.
fn random_graphs() -> impl Strategy<Value = Vec<Node>> {
    let kind = select(&[Kind::Work, Kind::Work, Kind::Approval, Kind::If, Kind::Always, Kind::Always]);
    let edges = vec((1..=4_usize, select(&[Edge::After, Edge::After, Edge::Uses])), 1..=3);
    let node = (prop_oneof![kind, select(&KINDS)], edges, vec(1..12_u32, 0..4), prop::bool::weighted(0.2));
    vec(node, 4..=14).prop_map(|drawn| {
        let node = |(at, (kind, wanted, fails_in, is_nested)): (usize, (_, Vec<(usize, Edge)>, _, _))| {
            let edge = |of| wanted.iter().find(|(distance, _)| of + distance == at).map_or(Edge::None, |it| it.1);
            let node = Node { kind, edges: (0..at).map(edge).collect(), fails_in, is_nested, version: 0 };
            if node.is_valid() { node } else { Node { kind: Kind::Work, ..node } }
        };
        drawn.into_iter().enumerate().map(node).collect()
    })
}

proptest! {
    #![proptest_config(ProptestConfig { cases: crate::histories::cases() / 8, ..ProptestConfig::default() })]

    #[test]
    fn random_graphs_follow_the_model_through_retries_and_snapshots(
        graph in random_graphs(),
        retries in vec(prop::option::weighted(0.3, any::<Index>()), 5),
        budget in select(&[40, 100_000]),
    ) {
        let retries: Vec<_> = retries.iter().map(|from| from.map(|from| from.index(graph.len()))).collect();
        compare(&graph, &retries, budget, Pipeline::step);
    }

    #[test]
    fn random_graphs_follow_the_model_through_revisions_and_snapshots(
        graph in random_graphs(),
        edits in vec((0..3_usize, vec(any::<Index>(), 0..3), 0..14_usize), 4),
        keeps_answers: bool,
        budget in select(&[40, 100_000]),
    ) {
        let edit = |(removed, changed, rotation): (usize, Vec<Index>, usize)| {
            (graph.len() - removed, changed.iter().map(|at| at.index(graph.len())).collect(), rotation)
        };
        compare_revisions(&graph, &edits.into_iter().map(edit).collect::<Vec<Edit>>(), keeps_answers, budget);
    }
}
