//! Converts scheduler events to API events, replacing internal numbers with names.

use antfarm_api::{Change, DrillState, TokenState};
use antfarm_model::{LogIndex, Name};
use antfarm_scheduler::{AccessEvent, Event, RunOutcome, ScheduleEvent, Subjects};

use crate::convert::ToApi;

/// An event with its names resolved.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ResolvedEvent<'a> {
    /// The index of the log entry that caused the event.
    pub(crate) index: LogIndex,
    /// The id of the event's graph, if it has one.
    pub(crate) graph: Option<&'a str>,
    pub(super) node: Option<&'a str>,
    pub(super) is_array: bool,
    pub(super) forager: Option<&'a str>,
    pub(super) event: &'a Event,
    /// The name of the token whose request caused the event.
    pub(super) by: Option<&'a str>,
}

impl<'a> ResolvedEvent<'a> {
    /// Resolves the event's names. Returns `None` for an `Event::Author`, or if the same log entry also removed the
    /// event's graph or forager.
    pub(super) fn new(subjects: &'a Subjects, index: LogIndex, event: &'a Event, by: Option<&'a Name>) -> Option<Self> {
        let graph = |graph| Some(&subjects.graph(graph)?.graph().id);
        let name = |forager| subjects.forager(forager);
        let (graph, node, forager) = match event {
            Event::Graph { graph: no, .. } => (Some(graph(*no)?), None, None),
            Event::GraphRemoved { id, .. } => (Some(id), None, None),
            Event::Instances { instances, attempt, .. } => {
                (Some(graph(instances.graph)?), Some(instances), attempt.and_then(|(forager, _)| name(forager)))
            }
            Event::Rejected { forager, attempts, .. } => {
                (Some(graph(attempts.instances.graph)?), Some(&attempts.instances), name(*forager))
            }
            Event::Forager { forager, .. } => (None, None, Some(name(*forager)?)),
            Event::ForagerForgotten { name, .. } => (None, None, Some(name)),
            Event::Tool { .. } | Event::Drill { .. } | Event::Access(_) => (None, None, None),
            Event::Schedule { change, .. } => (started_graph(change), None, None),
            Event::Author(_) => return None,
        };
        let node = node.and_then(|instances| {
            let shape = subjects.graph(instances.graph)?;
            let node = shape.node(instances.node)?;
            Some((node.id, node.array.is_some() || shape.expands(instances.node)))
        });
        let (node, is_array) = node.unzip();
        let [graph, forager, by] = [graph, forager, by].map(|name| name.map(Name::as_str));
        Some(Self { index, graph, node, is_array: is_array == Some(true), forager, event, by })
    }

    /// The event as one line of JSON.
    pub(crate) fn json(&self) -> String {
        let mut drill = String::new();
        let event = antfarm_api::Event { index: self.index.0, change: self.change(&mut drill), by: self.by };
        serde_json::to_string(&event).expect("strings and numbers serialize to JSON")
    }

    /// Builds the API's `Change`. `drill` is a buffer for a formatted drill id, which the result borrows.
    fn change(&self, drill: &'a mut String) -> Change<'a> {
        // The empty defaults are never used, because `new` resolved every name that this type of event needs.
        let (graph, node) = (self.graph.unwrap_or_default(), self.node.unwrap_or_default());
        let Self { is_array, forager, .. } = *self;
        match self.event {
            Event::Graph { state, finished, .. } => Change::Graph { graph, state: state.to_api(), finished: *finished },
            Event::GraphRemoved { .. } => Change::GraphRemoved { graph },
            Event::Instances { instances, from, state, attempt } => Change::Node {
                graph,
                node,
                first: is_array.then_some(instances.start),
                count: is_array.then_some(instances.len),
                from: from.to_api(),
                state: state.to_api(),
                forager,
                fence: attempt.map(|(_, fence)| fence.0),
            },
            Event::Rejected { attempts, number, reason, .. } => Change::Rejected {
                graph,
                node,
                first: is_array.then_some(attempts.instances.start),
                count: is_array.then_some(*number),
                forager,
                fence: attempts.fence.0,
                reason: reason.to_api(),
            },
            Event::Forager { state, .. } => {
                Change::Forager { state: state.to_api(), forager: forager.unwrap_or_default() }
            }
            Event::ForagerForgotten { name, .. } => Change::ForagerForgotten { forager: name.as_str() },
            Event::Tool { name } => Change::Tool { tool: name.as_str() },
            Event::Access(AccessEvent::Token { name, revoked }) => Change::Token {
                token: name.as_str(),
                state: if *revoked { TokenState::Revoked } else { TokenState::Active },
            },
            Event::Access(AccessEvent::ForagerRevoked(name)) => Change::ForagerRevoked { forager: name.as_str() },
            Event::Access(AccessEvent::Announced { action, member }) => {
                Change::Cluster { action: action.as_str(), member: member.map(|member| member.0) }
            }
            Event::Schedule { id, change } => schedule_change(id.as_str(), change),
            Event::Author(_) => unreachable!("an author is not published as an event"),
            Event::Drill { id, plan, outcome } => {
                *drill = id.to_string();
                let state = outcome.map_or(DrillState::Running, |outcome| outcome.to_api());
                Change::Drill { drill, plan: plan.to_string(), state }
            }
        }
    }
}

fn started_graph(change: &ScheduleEvent) -> Option<&Name> {
    let ScheduleEvent::Run(record) = change else { return None };
    if let RunOutcome::Started { id, .. } = &record.outcome { Some(id) } else { None }
}

fn schedule_change<'a>(schedule: &'a str, change: &'a ScheduleEvent) -> Change<'a> {
    let action = match change {
        ScheduleEvent::Applied => "applied",
        ScheduleEvent::Paused => "paused",
        ScheduleEvent::Resumed => "resumed",
        ScheduleEvent::Deleted => "deleted",
        ScheduleEvent::Run(record) => {
            let (outcome, reason) = match &record.outcome {
                RunOutcome::Started { .. } => ("started", None),
                RunOutcome::Skipped(reason) => ("skipped", Some(reason.as_str().to_owned())),
                RunOutcome::Failed(cause) => ("refused", Some(cause.to_string())),
            };
            let times = record.times;
            return Change::ScheduleRun {
                schedule,
                time: times.first.to_string(),
                last_time: (times.count > 1).then(|| times.last.to_string()),
                count: times.is_exact.then_some(times.count),
                kind: record.kind.as_str(),
                outcome,
                graph: started_graph(change).map(Name::as_str),
                reason,
            };
        }
    };
    Change::Schedule { schedule, action }
}
