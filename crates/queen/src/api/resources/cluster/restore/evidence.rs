//! Matches the attempts that foragers report with the instances that need a decision.

use std::collections::{BTreeMap, BTreeSet};

use antfarm_api::Reported;
use antfarm_api::views::{JsonText, LostAttempt, RestoreReview, UndecidedInstance};
use antfarm_model::document::arguments_as_written;
use antfarm_model::{EffectClass, Fence, GraphNo, Name, NodeNo, WallTime};
use antfarm_protocol::{PastAttempt, PastEnd, PastOutcome, PastStart};
use antfarm_scheduler::{Activation, AttemptId, Ending, FailureKind, GraphRecord, InstanceId, Rule, State};

use crate::convert::ToApi;
use crate::leader::identity::{has_same_arguments, is_same_call};

/// Outcomes in ascending precedence. An instance with several attempts reports the outcome that comes last here.
const PRECEDENCE: [Reported; 7] = [
    Reported::None,
    Reported::Failed,
    Reported::Unknown,
    Reported::Cancelled,
    Reported::Interrupted,
    Reported::Succeeded,
    Reported::Running,
];

pub(super) struct Evidence {
    base: Fence,
    first_lost: Fence,
    only_graph: Option<String>,
    /// The reported attempts in response order: irrevocable first, then by fence. Truncation drops the last ones.
    attempts: BTreeMap<(bool, Fence, InstanceId), LostAttempt>,
    undecided: BTreeMap<InstanceId, Undecided>,
    /// Nodes with a reported attempt that matches no current instance, because the `for_each` list may have changed.
    /// The attempt could belong to any of the node's items.
    unmatched: BTreeMap<(GraphNo, Family), Reported>,
    truncated: bool,
}

/// The nodes that an unmatched attempt may belong to.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Family {
    Submitted(NodeNo),
    /// One node of a sub-graph for all items: its name without indexes.
    Inner(String),
    /// Every node of a sub-graph, if the forager has no record of the name.
    AnyInner,
}

impl Family {
    fn of(graph: &GraphRecord, node: NodeNo, name: Option<&str>) -> Self {
        if (node.0 as usize) < graph.shape().submitted_count() {
            return Self::Submitted(node);
        }
        name.map_or(Self::AnyInner, |name| {
            Self::Inner(name.split('.').filter(|part| part.parse::<u32>().is_err()).collect::<Vec<_>>().join("."))
        })
    }
}

struct Undecided {
    family: Family,
    view: UndecidedInstance,
    /// The fences of the instance's attempts that are not proven to have ended. A fence is removed when a forager
    /// reports its attempt.
    unreported: BTreeSet<Fence>,
}

impl Evidence {
    pub(super) fn new(graphs: &[GraphRecord], base: Fence, first_lost: Fence, only_graph: Option<String>) -> Self {
        let of_graph =
            |graph| GraphRecord::undecided(graph).filter_map(move |id| Some((id, undecided(graph, id, base)?)));
        let mut all = graphs.iter().flat_map(of_graph);
        let undecided = all.by_ref().take(RestoreReview::MAX_ITEMS).collect();
        let (attempts, unmatched) = Default::default();
        Self { base, first_lost, only_graph, attempts, undecided, unmatched, truncated: all.next().is_some() }
    }

    pub(super) fn add(
        &mut self,
        state: &State,
        forager: &Name,
        PastAttempt { attempt, effects, start, end }: PastAttempt,
    ) {
        let instance = InstanceId { graph: attempt.graph, node: attempt.node, index: attempt.index };
        self.insert(state, forager, AttemptId { instance, fence: attempt.fence }, Some(effects), (start, end));
    }

    /// Adds a running attempt of a forager that is too old to keep a history.
    pub(super) fn add_running(&mut self, state: &State, forager: &Name, id: AttemptId) {
        self.insert(state, forager, id, None, (None, None));
    }

    fn insert(
        &mut self,
        state: &State,
        forager: &Name,
        AttemptId { instance: id, fence }: AttemptId,
        effects: Option<EffectClass>,
        (start, end): (Option<PastStart>, Option<PastEnd>),
    ) {
        let (known, name) = (state.graph(id.graph), start.as_ref().map(|start| start.node.as_str()));
        let node = known.and_then(|graph| current_number(graph, &AttemptId { instance: id, fence }, name));
        let family = known.map(|graph| Family::of(graph, node.unwrap_or(id.node), name));
        let (graph, id) = (node.and(known), InstanceId { node: node.unwrap_or(id.node), ..id });
        let is_same_item = graph.is_some_and(|graph| {
            let attempt = AttemptId { instance: id, fence };
            let may_be_revised = state.follows(Rule::Revisions) && !graph.has_record_of(&attempt);
            let is_other = |start: &PastStart| start.args_digest.is_some() && !is_same_call(state, graph, id, start);
            (graph.had_same_item(&attempt) && !(may_be_revised && start.as_ref().is_some_and(is_other)))
                || (graph.had_list_before(id.node, fence)
                    && id.index < graph.instance_count(id.node)
                    && start.as_ref().is_some_and(|start| has_same_arguments(state, graph, id, start)))
        });
        let instance = graph.and_then(|graph| graph.instance(id.node, id.index)).filter(|_| is_same_item);
        let closed = instance.and_then(|instance| instance.closed.iter().find(|closed| closed.fence == fence));
        let may_be_unrecorded =
            fence >= self.first_lost || end.is_none() || closed.is_some_and(|it| it.ending == Ending::Lost);
        let (graph_id, node) = names(graph, id, start.as_ref());
        let graph_id = known.map_or(graph_id, |graph| graph.shape().graph().id.to_string());
        if fence >= self.base || !may_be_unrecorded || self.only_graph.as_ref().is_some_and(|only| *only != graph_id) {
            return;
        }
        let outcome = end.as_ref().map_or(Reported::Running, |end| reported(end.outcome));
        if let Some(family) = family.filter(|_| instance.is_none()) {
            let doubt = if outcome == Reported::Running { outcome } else { Reported::Unknown };
            let of_node = self.unmatched.entry((id.graph, family)).or_insert(doubt);
            *of_node = strongest(*of_node, doubt);
        } else if let Some(Undecided { view, unreported, .. }) = self.undecided.get_mut(&id) {
            unreported.remove(&fence);
            view.reported = strongest(view.reported, outcome);
            let result = end.as_ref().and_then(|end| serde_json::from_str::<JsonText>(end.result.as_ref()?).ok());
            view.result = result.or(view.result.take());
        }
        let effects = effects.or_else(|| graph.map(|graph| graph.shape().tool(id.node).effects));
        let attempt = LostAttempt {
            graph: graph_id,
            node,
            fence: fence.0,
            forager: forager.to_string(),
            effects: effects.map(|effects| antfarm_api::EffectClass::from_name(effects.as_str())),
            outcome,
            started_at: start.as_ref().map(|start| WallTime(start.at).to_string()),
            ended_at: end.map(|end| WallTime(end.at).to_string()),
            args: start
                .and_then(|start| start.args)
                .map(|args| arguments_as_written(&args).unwrap_or_else(|| args.to_string())),
            graph_known: known.is_some(),
            instance_state: graph.zip(instance).map(|(graph, instance)| graph.state_of(instance).to_api()),
        };
        self.attempts.insert((effects != Some(EffectClass::Irrevocable), fence, id), attempt);
        if self.attempts.len() > RestoreReview::MAX_ITEMS {
            self.attempts.pop_last();
            self.truncated = true;
        }
    }

    /// Returns the attempts, the undecided instances, and whether either list was truncated.
    pub(super) fn finish(self) -> (Vec<LostAttempt>, Vec<UndecidedInstance>, bool) {
        let undecided = self.undecided.into_iter().map(|(id, Undecided { family, mut view, unreported })| {
            let doubt = |family| self.unmatched.get(&(id.graph, family)).copied();
            let of_any = doubt(Family::AnyInner).filter(|_| !matches!(family, Family::Submitted(_)));
            let doubts = [doubt(family), of_any, unreported.first().map(|_| Reported::Unknown)];
            view.reported = doubts.into_iter().flatten().fold(view.reported, strongest);
            view
        });
        (self.attempts.into_values().collect(), undecided.collect(), self.truncated)
    }
}

/// The number that an attempt's node has now. The previous cluster may have started sub-graphs in another order, or
/// revised the graph, so such nodes are found by name.
fn current_number(graph: &GraphRecord, attempt: &AttemptId, name: Option<&str>) -> Option<NodeNo> {
    let (shape, node) = (graph.shape(), attempt.instance.node);
    let has_name = shape.node(node).is_some_and(|node| name.is_none_or(|name| name == node.id));
    let is_same = has_name && (shape.owner(node).is_none() || graph.had_same_item(attempt));
    if is_same { Some(node) } else { shape.node_named(name?) }
}

/// Describes an instance that needs a decision. Returns `None` if its last attempt was made after the restore.
fn undecided(graph: &GraphRecord, id: InstanceId, base: Fence) -> Option<Undecided> {
    let closed = &graph.instance(id.node, id.index)?.closed;
    let fence = closed.last().map(|last| last.fence).filter(|fence| *fence < base)?;
    let real = closed.iter().filter(|one| one.forager != Activation::UNKNOWN_FORAGER && one.decided.is_none());
    let (proven, unproven): (Vec<_>, Vec<_>) = real.partition(|one| one.ending.is_proven());
    // Even without a forager's report, the backup can show an interrupted or timed-out attempt, whose outcome is
    // unknown.
    let is_doubtful =
        proven.iter().any(|one| one.ending.fate_unknown() || one.ending == Ending::Failed(FailureKind::Signal));
    let (graph_id, node) = names(Some(graph), id, None);
    let view = UndecidedInstance {
        graph: graph_id,
        node,
        fence: fence.0,
        reported: if is_doubtful { Reported::Unknown } else { Reported::None },
        result: None,
        list_unknown: graph.lacks_list(id.node),
    };
    let family = Family::of(graph, id.node, graph.shape().node(id.node).map(|node| node.id));
    Some(Undecided { family, view, unreported: unproven.iter().map(|one| one.fence).collect() })
}

/// The graph id and the instance's name, from the forager's start record or else from the state.
fn names(graph: Option<&GraphRecord>, id: InstanceId, start: Option<&PastStart>) -> (String, String) {
    let of_state = graph.and_then(|graph| {
        let node = graph.shape().node(id.node)?.id.to_owned();
        Some((graph.shape().graph().id.to_string(), node, graph.array_len(id.node).is_some()))
    });
    let of_start = start.map(|start| (start.graph.to_string(), start.node.to_string(), start.array));
    let (graph, node, array) =
        of_start.or(of_state).unwrap_or_else(|| (format!("#{}", id.graph), format!("#{}", id.node), true));
    (graph, if array { format!("{node}[{}]", id.index) } else { node })
}

fn reported(outcome: PastOutcome) -> Reported {
    match outcome {
        PastOutcome::Succeeded => Reported::Succeeded,
        PastOutcome::Failed => Reported::Failed,
        PastOutcome::Cancelled => Reported::Cancelled,
        PastOutcome::Interrupted => Reported::Interrupted,
        PastOutcome::Unknown => Reported::Unknown,
    }
}

fn strongest(one: Reported, other: Reported) -> Reported {
    std::cmp::max_by_key(one, other, |reported| PRECEDENCE.iter().position(|listed| listed == reported))
}
