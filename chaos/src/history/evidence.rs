//! A complete history and the views derived from it: client operations, graphs and the event log.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use anyhow::Context;

use super::event_log::EventLog;
use super::graph::{GraphSpec, Tool};
use super::ledger::{self, Line};
use super::record::{Call, GraphShown, Plan, Record, Verdict, What};
use super::restores::Restored;
use super::workflow::{Step, WorkflowHistory};

/// The input of every checker.
#[derive(Debug)]
pub(crate) struct Evidence {
    pub(crate) records: Vec<Record>,
    pub(crate) ledger: Vec<Line>,
    /// The ledger lines of attempts whose assignment was lost in a restore.
    pub(crate) lost: Vec<Line>,
    /// The client operations, in invocation order.
    pub(crate) ops: Vec<Op>,
    /// All graphs that a client tried to submit or a schedule submitted.
    pub(crate) graphs: BTreeMap<String, GraphSpec>,
    /// The workflows (graphs with `for_each`, `when` or relative deadlines), by id. They are not in `graphs`.
    pub(crate) workflows: BTreeMap<String, WorkflowHistory>,
    pub(crate) log: EventLog,
    /// For each retried graph and run, the highest log index that any client had seen when the retry was first
    /// requested.
    retries: BTreeMap<String, BTreeMap<u32, u64>>,
    clock: Option<Clock>,
}

/// Maps a record timestamp to wall time, with the maximum error of wall clocks.
#[derive(Debug, Clone, Copy)]
struct Clock {
    at_us: u64,
    wall_ms: u64,
    error_ms: u64,
}

/// A client's request and its outcome.
#[derive(Debug, Clone)]
pub(crate) struct Op {
    pub(crate) client: String,
    pub(crate) queen: u16,
    pub(crate) call: Call,
    /// The position of the operation's invocation in the history.
    pub(crate) invoked: usize,
    /// The position of the operation's completion in the history, and its outcome.
    pub(crate) returned: Option<(usize, Outcome)>,
}

/// The outcome of a client operation.
#[derive(Debug, Clone)]
pub(crate) enum Outcome {
    Ok { status: u16, index: u64, life: Option<u32>, graph: Option<GraphShown> },
    Fail { status: u16 },
    Unknown,
}

impl Evidence {
    /// Reads `history.jsonl` and `ledger` in a folder.
    pub(crate) fn load(folder: &Path) -> anyhow::Result<Self> {
        let read = |name: &str| {
            let path = folder.join(name);
            fs::read_to_string(&path).with_context(|| format!("{} cannot be read", path.display()))
        };
        let records = read("history.jsonl")?;
        let records = records.lines().enumerate().map(|(number, line)| {
            serde_json::from_str(line).with_context(|| format!("line {} of the history is damaged", number + 1))
        });
        Ok(Self::new(records.collect::<anyhow::Result<_>>()?, ledger::read(&read("ledger")?)?))
    }

    /// Builds the derived views from the records and the ledger.
    pub(crate) fn new(records: Vec<Record>, ledger: Vec<Line>) -> Self {
        let ops = operations(&records);
        let submitted = ops.iter().filter_map(|op| {
            if let Call::Submit { graph } = &op.call { Some((graph.id.clone(), graph.clone())) } else { None }
        });
        let log = EventLog::of(&records);
        let graphs = submitted.chain(scheduled_graphs(&records, &ledger, &log)).collect();
        let clock = records.iter().find_map(|record| {
            let What::Clock { wall_ms, error_ms } = &record.what else { return None };
            Some(Clock { at_us: record.at_us, wall_ms: *wall_ms, error_ms: *error_ms })
        });
        let workflows = WorkflowHistory::all(&records);
        let retries = retries(&records);
        Self { retries, records, ledger, lost: Vec::new(), ops, graphs, workflows, log, clock }
    }

    /// Looks up a node of a workflow. `None` for other graphs.
    pub(crate) fn step(&self, graph: &str, node: &str) -> Option<&Step> {
        self.workflows.get(graph)?.step(node)
    }

    /// The tool of a node, in a graph or a workflow.
    pub(crate) fn tool(&self, graph: &str, node: &str) -> Option<&Tool> {
        let in_graph = self.graphs.get(graph).and_then(|graph| graph.node(node)).map(|node| &node.tool);
        in_graph.or_else(|| Some(&self.step(graph, node).filter(|step| step.is_program())?.tool))
    }

    /// The graph that a call cancels, and whether the call or the graph asks for a clean-up.
    pub(crate) fn cancellation<'a>(&self, call: &'a Call) -> Option<(&'a str, bool)> {
        if let Call::CancelWith { graph, cleanup } = call {
            return Some((graph, *cleanup));
        }
        let Call::Cancel { graph } = call else { return None };
        Some((graph, self.workflows.get(graph).and_then(|it| it.submitted().flow).is_some_and(|flow| flow.cleans_up)))
    }

    /// Whether an operator requested the deletion of a graph.
    pub(crate) fn may_be_deleted(&self, graph: &str) -> bool {
        self.workflows.get(graph).is_some_and(|workflow| workflow.may_be_deleted)
    }

    /// The zero-based run of a graph that a log index or fence belongs to. A client retries a run only after seeing it
    /// end, so the highest index seen before a retry request is the boundary between two runs.
    pub(crate) fn run_at(&self, graph: &str, index: u64) -> usize {
        match self.workflows.get(graph) {
            Some(workflow) => workflow.run_at(index),
            None => self.retries.get(graph).map_or(0, |runs| runs.values().filter(|known| **known < index).count()),
        }
    }

    /// All decisions that operators requested, including refused ones.
    pub(crate) fn decisions(&self) -> impl Iterator<Item = Decision<'_>> {
        self.ops.iter().filter_map(|op| {
            let Call::Decide { graph, node, index, fence, verdict } = &op.call else { return None };
            let is_whole = !node.contains('[');
            let (node, is_refused) = (node.split('[').next()?, matches!(op.returned, Some((_, Outcome::Fail { .. }))));
            Some(Decision {
                graph,
                node,
                index: *index,
                fence: *fence,
                verdict: *verdict,
                is_whole,
                is_refused,
                invoked: op.invoked,
            })
        })
    }

    /// The restores and recoveries, in order.
    pub(crate) fn restores(&self) -> impl Iterator<Item = &Restored> {
        self.records.iter().filter_map(|record| if let What::Restored(it) = &record.what { Some(it) } else { None })
    }

    /// The run's plan, if it was recorded.
    pub(crate) fn plan(&self) -> Option<&Plan> {
        self.records.iter().find_map(|record| if let What::Plan(plan) = &record.what { Some(plan) } else { None })
    }

    /// Converts a record timestamp to wall time; `None` if the history has no `Clock` record.
    pub(crate) fn wall_ms(&self, at_us: u64) -> Option<u64> {
        let clock = self.clock?;
        (clock.wall_ms + at_us / 1_000).checked_sub(clock.at_us / 1_000)
    }

    /// The maximum error of a wall clock that no fault has stepped.
    pub(crate) fn clock_error_ms(&self) -> u64 {
        self.clock.map_or(0, |clock| clock.error_ms)
    }

    /// The final state and the results of each graph, by id.
    pub(crate) fn finals(&self) -> BTreeMap<&str, (&GraphShown, &BTreeMap<String, serde_json::Value>)> {
        let finals = self.records.iter().filter_map(|record| {
            let What::Final { graph, results } = &record.what else { return None };
            Some((graph.id.as_str(), (graph, results)))
        });
        finals.collect()
    }

    /// The operations that got a successful response.
    pub(crate) fn succeeded(&self) -> impl Iterator<Item = Success<'_>> {
        self.ops.iter().filter_map(|op| match &op.returned {
            Some((returned, Outcome::Ok { status, index, life, graph })) => Some(Success {
                op,
                returned: *returned,
                status: *status,
                index: *index,
                life: *life,
                graph: graph.as_ref(),
            }),
            Some((_, Outcome::Fail { .. } | Outcome::Unknown)) | None => None,
        })
    }
}

/// An operation and its successful response.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Success<'a> {
    pub(crate) op: &'a Op,
    pub(crate) returned: usize,
    pub(crate) status: u16,
    pub(crate) index: u64,
    pub(crate) life: Option<u32>,
    pub(crate) graph: Option<&'a GraphShown>,
}

/// A request to decide an instance. Unless it was refused, it may have taken effect.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Decision<'a> {
    pub(crate) graph: &'a str,
    pub(crate) node: &'a str,
    pub(crate) index: u32,
    pub(crate) fence: u64,
    pub(crate) verdict: Verdict,
    /// Whether the request names a node instead of an instance. Such a decision covers all items of a `for_each` node
    /// whose list is still unknown.
    pub(crate) is_whole: bool,
    pub(crate) is_refused: bool,
    /// The position of the request in the history.
    pub(crate) invoked: usize,
}

/// The specs of all scheduled graphs that the history mentions, each a copy of its schedule's template.
fn scheduled_graphs(records: &[Record], ledger: &[Line], log: &EventLog) -> Vec<(String, GraphSpec)> {
    let mut ids: BTreeSet<&str> = ledger.iter().map(|line| line.graph.as_str()).collect();
    ids.extend(log.entries.values().flatten().filter_map(|event| event.graph.as_deref()));
    let mut templates = BTreeMap::new();
    for record in records {
        if let What::Final { graph, .. } = &record.what {
            ids.insert(&graph.id);
        } else if let What::Template { graph } = &record.what {
            templates.insert(format!("{}-", graph.id), graph);
        }
    }
    let graphs = ids.into_iter().filter_map(|id| {
        let (_, template) = templates.iter().find(|(prefix, _)| id.starts_with(*prefix))?;
        Some((id.to_owned(), GraphSpec { id: id.to_owned(), ..(*template).clone() }))
    });
    graphs.collect()
}

fn retries(records: &[Record]) -> BTreeMap<String, BTreeMap<u32, u64>> {
    let (mut retries, mut known) = (BTreeMap::<_, BTreeMap<_, _>>::new(), 0);
    for record in records {
        if let What::Ok { index, .. } = &record.what {
            known = known.max(*index);
        } else if let What::Invoke { call: Call::Retry { graph, run, .. }, .. } = &record.what {
            retries.entry(graph.clone()).or_default().entry(*run).or_insert(known);
        }
    }
    retries
}

fn operations(records: &[Record]) -> Vec<Op> {
    let mut ops: BTreeMap<u64, Op> = BTreeMap::new();
    for (place, record) in records.iter().enumerate() {
        if let What::Invoke { op, queen, call } = &record.what {
            let (client, call) = (record.by.clone(), call.clone());
            ops.insert(*op, Op { client, queen: *queen, call, invoked: place, returned: None });
        }
        let (op, outcome) = if let What::Ok { op, status, index, life, graph } = &record.what {
            (op, Outcome::Ok { status: *status, index: *index, life: *life, graph: graph.clone() })
        } else if let What::Fail { op, status, .. } = &record.what {
            (op, Outcome::Fail { status: *status })
        } else if let What::Info { op, .. } = &record.what {
            (op, Outcome::Unknown)
        } else {
            continue;
        };
        if let Some(op) = ops.get_mut(op) {
            op.returned = Some((place, outcome));
        }
    }
    let mut ops: Vec<Op> = ops.into_values().collect();
    ops.sort_by_key(|op| op.invoked);
    ops
}
