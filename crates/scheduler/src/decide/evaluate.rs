//! Evaluates conditions and compiles sub-graphs. Only the leader does this, and logs the outcome, so `apply` depends on
//! neither the CEL library nor the document compiler.

use std::sync::Arc;

use antfarm_model::condition::{Bound, Condition, MAX_COST, MAX_INPUT_BYTES};
use antfarm_model::{
    Args, Dependency, FeatureLevel, GraphDefinition, GraphNo, Limits, NodeNo, Reference, SubGraph, document,
};

use crate::command::{FlowCommand, GraphSource};
use crate::index::Wait;
use crate::levels::Rule;
use crate::machine::State;
use crate::state::{GraphRecord, InstanceId, Instances, render_leniently};

/// The most commands in one round. With the bounds on nodes and bytes, it keeps the entry's `apply` short.
const MAX_COMMANDS: usize = 512;
/// The most graphs in one round.
const MAX_GRAPHS: usize = 128;
/// The longest error that is logged, in characters.
const MAX_ERROR_CHARS: usize = 2_000;

/// The work that waits for the leader. It holds copies of the graphs, so it is done without a lock on the state.
#[derive(Debug)]
pub struct Evaluations {
    work: Vec<(Arc<GraphRecord>, Wait, Instances)>,
    level: FeatureLevel,
}

/// The outcome of one evaluation.
#[derive(Debug)]
pub struct Evaluated {
    /// The graph. The next round should start after the last one that this round has served.
    pub graph: GraphNo,
    /// The command to propose. A stale or repeated one is refused.
    pub command: FlowCommand,
    /// The child that the command adds.
    pub child: Option<GraphDefinition>,
}

impl State {
    /// Whether a running graph waits for a verdict or for the start of a child.
    #[doc(hidden)]
    pub fn has_evaluations(&self) -> bool {
        Wait::OF_LEADER.into_iter().any(|wait| self.waiting_graphs(wait, GraphNo(0)).next().is_some())
    }

    /// Whether a graph waits for the backlog, a verdict or the start of a child.
    #[doc(hidden)]
    pub fn has_bookkeeping(&self, graph: GraphNo) -> bool {
        self.core.backlog.tasks.contains_key(&graph)
            || Wait::OF_LEADER.into_iter().any(|wait| self.index.waits.count(wait, Some(graph)) > 0)
    }

    /// One round of work, taken round robin from the graphs after `served`. `is_held` gets a graph and
    /// whether the work is the start of a child.
    #[doc(hidden)]
    pub fn evaluations(&self, served: GraphNo, is_held: impl Fn(&GraphRecord, bool) -> bool) -> Evaluations {
        let mut graphs = Vec::new();
        for wait in Wait::OF_LEADER {
            let earlier = self.waiting_graphs(wait, GraphNo(0)).take_while(|graph| graph.no <= served);
            let all = self.waiting_graphs(wait, GraphNo(served.0.saturating_add(1))).chain(earlier);
            let all = all.filter(|graph| !is_held(graph, wait == Wait::ChildStart));
            graphs.extend(all.take(MAX_GRAPHS).map(|graph| (graph, wait)));
        }
        graphs.sort_by_key(|(graph, _)| (graph.no <= served, graph.no));
        let work = graphs.into_iter().take(MAX_GRAPHS).flat_map(|(graph, wait)| {
            self.index.waits.of(wait, graph.no).map(move |instances| (Arc::clone(graph), wait, instances))
        });
        Evaluations { work: work.take(MAX_COMMANDS).collect(), level: self.feature_level() }
    }

    fn waiting_graphs(&self, wait: Wait, from: GraphNo) -> impl Iterator<Item = &Arc<GraphRecord>> {
        self.index.waits.graphs(wait, from).filter_map(|graph| self.core.graphs.get(&graph))
    }
}

impl Evaluations {
    /// Whether nothing waits.
    pub fn is_empty(&self) -> bool {
        self.work.is_empty()
    }

    /// Does as much of the work as fits into one log entry and a short time, and at least one piece.
    pub fn run(&self, limits: &Limits) -> Vec<Evaluated> {
        let mut round = Round { limits, level: self.level, done: Vec::new(), bytes: 0, nodes: 0, cost: 0 };
        for (graph, wait, instances) in &self.work {
            if round.is_full() {
                break;
            }
            if *wait == Wait::ChildStart {
                round.start_children(graph, instances);
            } else {
                round.evaluate(graph, instances, *wait == Wait::ItemVerdict);
            }
        }
        round.done
    }
}

struct Round<'a> {
    limits: &'a Limits,
    level: FeatureLevel,
    done: Vec<Evaluated>,
    bytes: usize,
    nodes: usize,
    /// Evaluation steps, plus the bytes that were read.
    cost: u64,
}

impl Round<'_> {
    /// One more command may take half an entry.
    fn is_full(&self) -> bool {
        self.done.len() >= MAX_COMMANDS
            || self.bytes > self.limits.entry_bytes as usize / 4
            || self.nodes >= SubGraph::MAX_NODES / 2
            || self.cost > 2 * MAX_COST + MAX_INPUT_BYTES as u64
    }

    fn push(&mut self, graph: GraphNo, command: FlowCommand, child: Option<GraphDefinition>) {
        self.bytes += command.size();
        self.nodes += child.as_ref().map_or(0, |child| child.nodes.len());
        self.done.push(Evaluated { graph, command, child });
    }

    fn evaluate(
        &mut self,
        record: &GraphRecord,
        instances @ &Instances { graph, node, .. }: &Instances,
        per_item: bool,
    ) {
        record.with_condition(node, |bound, read| {
            self.cost += read as u64;
            for index in instances.range() {
                let item = per_item.then(|| record.item(node, index).unwrap_or("null"));
                self.cost += bound.map_or(0, |bound| bound.cost(item).min(MAX_COST)) + item.map_or(0, str::len) as u64;
                let verdict = bound.map_err(shortened).and_then(|bound| bound.evaluate(item).map_err(shortened));
                self.push(
                    graph,
                    FlowCommand::Verdict { graph, run: record.run, node, item: per_item.then_some(index), verdict },
                    None,
                );
                if self.is_full() {
                    break;
                }
            }
        });
    }

    fn start_children(&mut self, record: &GraphRecord, instances: &Instances) {
        for instance in instances.iter() {
            let (child, definition) = match compile_child(record, instance, self.limits, self.level, &mut self.cost) {
                Ok((encoded, definition)) => (Ok(encoded.into()), Some(definition)),
                Err(why) => (Err(shortened(why)), None),
            };
            self.push(record.no, FlowCommand::StartChild { instance, run: record.run, child }, definition);
            if self.is_full() {
                break;
            }
        }
    }
}

/// Compiles and encodes an instance's child, and adds the bytes that it has read to `cost`.
pub(super) fn compile_child(
    record: &GraphRecord,
    id: InstanceId,
    limits: &Limits,
    level: FeatureLevel,
    cost: &mut u64,
) -> Result<(Vec<u8>, GraphDefinition), String> {
    let most = limits.entry_bytes as usize / 2;
    let sub_graph = record.shape.options(id.node).sub_graph().ok_or("the node has no graph")?;
    let args = record.arguments_within(id.node, Some(id.index), most);
    *cost += (sub_graph.document.len() + args.as_ref().map_or(most, String::len)) as u64;
    let child = document::read_child(sub_graph, &args.map_err(|why| why.to_string())?, limits);
    let child = child.map_err(|errors| errors.iter().map(ToString::to_string).collect::<Vec<_>>().join("; "))?;
    // An argument can set `when`, which the submission could not see. The log would refuse this child forever.
    if child.needs_level_4() && !Rule::AnySucceeded.applies_at(level) {
        return Err("with its arguments it needs feature level 4; run `antfarm cluster upgrade`".to_owned());
    }
    let encoded = GraphSource::encode_graph(&child);
    if encoded.len() > most {
        return Err(format!(
            "with its arguments it takes {} bytes, but at most {most} (half of limits.entry_bytes) are allowed",
            encoded.len()
        ));
    }
    Ok((encoded, child))
}

fn shortened(error: impl std::fmt::Display) -> Arc<str> {
    error.to_string().chars().take(MAX_ERROR_CHARS).collect::<String>().into()
}

impl GraphRecord {
    /// The values that an instance's `if` reads, each with its path, such as `results.check.rows`.
    #[doc(hidden)]
    pub fn condition_values(&self, node: NodeNo, index: u32) -> Vec<(String, String)> {
        self.with_condition(node, |bound, _| bound.map_or_default(|bound| bound.values(self.item(node, index))))
    }

    /// Binds a node's condition to its results and parameters. `then` also gets the number of bytes read.
    fn with_condition<T>(&self, node: NodeNo, then: impl FnOnce(Result<&Bound<'_>, &str>, usize) -> T) -> T {
        let Some(source) = &self.shape.options(node).condition else {
            return then(Err("the node has no condition"), 0);
        };
        let (mut results, mut read) = (Vec::new(), 0);
        for (name, node) in &source.results {
            let references = vec![Reference { at: 0, of: Dependency { node: *node, index: None }, pointer: None }];
            let whole = Args { json: Reference::PLACEHOLDER.into(), references };
            let Ok(json) = render_leniently(&whole, self, MAX_INPUT_BYTES - read) else {
                return then(
                    Err(&format!("the results that it reads exceed {MAX_INPUT_BYTES} bytes")),
                    MAX_INPUT_BYTES,
                );
            };
            read += json.len();
            results.push((name.as_str(), json));
        }
        let results: Vec<(&str, &str)> = results.iter().map(|(name, json)| (*name, json.as_str())).collect();
        let params: Vec<(&str, &str)> = source.params.iter().map(|(name, json)| (&**name, &**json)).collect();
        read += source.text.len() + params.iter().map(|(_, json)| json.len()).sum::<usize>();
        let condition = Condition::parse(&source.text);
        let bound = condition
            .as_ref()
            .map_err(|why| why.message.clone())
            .and_then(|it| it.bind(&results, &params).map_err(|why| why.to_string()));
        then(bound.as_ref().map_err(String::as_str), read)
    }
}
