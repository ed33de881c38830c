//! Explains why an instance is in its current state, using the leader's liveness data.

use antfarm_api::Reason;
use antfarm_api::requests::NoQuery;
use antfarm_api::views::{ConditionView, ExplanationView, ObstacleView};
use antfarm_model::failure_cause;
use antfarm_scheduler::{
    GraphPhase, Growth, Instance, InstanceId, InstanceState, Obstacle, explain, explain_dependencies,
};
use axum::Json;
use axum::extract::Path;

use crate::api::Api;
use crate::api::http::problem::Problem;
use crate::api::resources::graphs::snapshot::{GraphSnapshot, NodeRef};
use crate::capacity::watermarks::format_size;
use crate::convert::ToApi;
use crate::wording::for_display;

const NO_FORAGERS: &str = "If foragers are running, read their logs: they refuse the queens of another cluster, including \
    queens that all restarted without their data";

const ARCHIVED: &str = "the graph is archived and cannot be retried; submit it again under a new id";

const MASKED: &str = "; masking replaced a secret in its result with ***, and later nodes get that changed result";

const AVOID_MASKING: &str = "if the result was not meant to hold the secret, use a secret that does not occur in ordinary \
    output; to fail such attempts, set `on_masked = \"fail\"` for the tool";

/// Explains an instance. For a whole array node, picks the first unfinished instance, or else the first that failed or
/// expired, or else the first with a masked result.
pub(crate) async fn show(
    api: Api,
    Path((id, node)): Path<(String, String)>,
    _: NoQuery,
) -> Result<Json<ExplanationView>, Problem> {
    let snapshot = api.find_graph(&id).await?;
    let node_ref = snapshot.node_ref(&node)?;
    let archived = snapshot.archived.clone();
    let (liveness, now) = api.shared.published_liveness().ok_or_else(Problem::no_leader)?;
    // A skipped instance may be explained by the condition of an earlier node.
    let may_read_results = snapshot.graph.shape().options(node_ref.node).condition.is_some()
        || snapshot.graph.counts().of(InstanceState::Skipped) > 0;
    let build = move |snapshot: &GraphSnapshot| {
        let graph = &snapshot.graph;
        let index = node_ref.index.unwrap_or_else(|| {
            let instances = (0..).map_while(|index| graph.instance(node_ref.node, index));
            most_relevant(instances.map(|one| (graph.state_of(one), one.has_masked_result())))
        });
        let instance = InstanceId { graph: graph.no, node: node_ref.node, index };
        let state = graph.instance(node_ref.node, index).map(|one| graph.state_of(one));
        let name = snapshot.name(NodeRef { index: Some(index), ..node_ref });
        let is_masked = graph.instance(node_ref.node, index).is_some_and(Instance::has_masked_result);
        let condition = snapshot.condition_with_values(NodeRef { index: Some(index), ..node_ref });
        let last = graph.instance(node_ref.node, index).and_then(|one| one.closed.last());
        let has_kept_files = last.is_some_and(|last| snapshot.kept_files(instance, last.fence).is_some());
        (instance, name, explain_dependencies(graph, now, instance).zip(state), (is_masked, has_kept_files), condition)
    };
    let (instance, name, found, (is_masked, has_kept_files), condition) = if may_read_results {
        api.shared.env.blocking(move || build(&snapshot)).await
    } else {
        api.build_view(snapshot, build).await
    };
    let policy = api.shared.settings.current().policy;
    let found = found.or_else(|| {
        api.read_source(archived.as_deref(), |state| {
            let explained = explain(state, &liveness, &policy, now, instance)?;
            let (graph, one) = state.instance(instance)?;
            Some((explained, graph.state_of(one)))
        })
    });
    let (explained, state) = found.ok_or_else(|| Problem::not_found("the graph was just removed"))?;
    let foragers = explained.reason.obstacles().into_iter().map(|(name, obstacle)| view(name.to_string(), obstacle));
    let mut view = ExplanationView {
        id: name,
        state: state.to_api().into(),
        reason: explained.reason.to_api().into(),
        explanation: for_display(&explained.to_string()),
        change: explained.change(),
        deadline: explained.deadline.map(|at| at.to_string()),
        foragers: foragers.collect(),
    };
    if explained.reason.to_api() == Reason::NoForagerWithTool
        && api.shared.replica.read(|state| state.foragers().next().is_none())
    {
        view.explanation += "; this cluster has no foragers";
        view.change = view.change.map(|change| format!("{change}. {NO_FORAGERS}"));
    }
    if let antfarm_scheduler::Reason::NeedsDecision { fence, .. } = explained.reason
        && api.shared.replica.read(|state| state.precedes_restore(fence))
    {
        let review = format!("`antfarm cluster review {id}` shows what the foragers ran or still run");
        view.change = view.change.map(|change| format!("{review}; then {change}"));
    }
    explain_backoff(&api, instance, &explained.reason, &mut view);
    api.explain_worker(instance, &explained.reason, &mut view);
    api.explain_transfer(instance, &explained.reason, &mut view);
    api.explain_lost_input(&id, instance, &explained.reason, &mut view);
    api.explain_memory_kill(instance, &mut view);
    explain_read_only_inputs(&api, instance, &mut view);
    if is_masked && state == InstanceState::Succeeded {
        view.explanation += MASKED;
        view.change = Some(AVOID_MASKING.to_owned());
    }
    if has_kept_files && archived.is_none() && state != InstanceState::Succeeded {
        let path = format!("{id}/{}", view.id);
        view.explanation =
            format!("{}\nits last attempt has kept files: `antfarm node files '{path}' --failed`", view.explanation);
    }
    explain_full_disk(&api, &explained.reason, &mut view);
    explain_shortage(&api, instance, state, &mut view);
    let leader = api.shared.config.id;
    if let Some(flaw) = api.shared.replica.health().flaws(leader).first().filter(|_| !state.is_final()) {
        view.explanation =
            format!("{}\nthe leader, queen {leader}, {flaw}: see `antfarm cluster status`", view.explanation);
    }
    view.explanation.extend(condition.and_then(|condition| condition_line(&condition, state)));
    if archived.is_some() {
        view.change = view.change.map(|_| ARCHIVED.to_owned());
    }
    Ok(Json(view))
}

fn explain_backoff(api: &Api, id: InstanceId, reason: &antfarm_scheduler::Reason, view: &mut ExplanationView) {
    if matches!(reason, antfarm_scheduler::Reason::HeldBack { .. })
        && let Some(message) = api.shared.replica.read(|state| state.instance(id)?.1.closed.last()?.message.clone())
    {
        view.explanation = format!("{}\nthe last one: {}", view.explanation, failure_cause(&for_display(&message)));
    }
}

/// A program that writes to a read-only input gets an error that does not name the option.
fn explain_read_only_inputs(api: &Api, id: InstanceId, view: &mut ExplanationView) {
    let was_denied = api.shared.replica.read(|state| {
        let (graph, instance) = state.instance(id)?;
        let message = instance.closed.last()?.message.as_ref().filter(|_| instance.result().is_none())?;
        Some(graph.shape().options(id.node).launch.read_only_inputs && message.contains("Permission denied"))
    });
    if was_denied == Some(true) {
        view.explanation += "\nthe node has `read_only_inputs`; if its program writes to an input, set that to false";
    }
}

/// The state knows a forager with a full disk only as draining, which `forager undrain` would not change.
fn explain_full_disk(api: &Api, reason: &antfarm_scheduler::Reason, view: &mut ExplanationView) {
    let full = api.shared.sessions.presence.full_disks();
    let mut obstacles = reason.obstacles().into_iter();
    if let Some((name, _)) = obstacles.find(|(name, obstacle)| *obstacle == Obstacle::Draining && full.contains(*name))
    {
        view.explanation = if view.reason() == Reason::PinNotMet {
            format!("it is pinned to forager {name}, whose disk is full")
        } else {
            format!("{}; {name} drains because its disk is full", view.explanation)
        };
        view.change = Some(format!("free space on the disk of {name}, which then takes work again"));
    }
}

/// Replaces the reason if the instance waits for memory or disk on the queens.
fn explain_shortage(api: &Api, instance: InstanceId, state: InstanceState, view: &mut ExplanationView) {
    let capacity = &api.shared.capacity;
    let held = api.shared.replica.read(|current| {
        let graph = current.graph(instance.graph).filter(|graph| graph.phase == GraphPhase::Running)?;
        let of_leader = || capacity.holds(current, graph, Growth::Bookkeeping);
        let shortage = if view.reason() == Reason::StartingSubGraph {
            of_leader().or_else(|| capacity.holds_child(graph))
        } else if state == InstanceState::Ready {
            capacity.holds(current, graph, Growth::Attempt)
        } else {
            of_leader().filter(|_| state == InstanceState::Waiting && current.has_bookkeeping(graph.no))
        };
        Some((shortage?, format_size(graph.bytes() as u64)))
    });
    if let Some((shortage, size)) = held {
        view.reason = Reason::OutOfCapacity.into();
        view.explanation = format!("its graph takes {size}, and is on hold: {shortage}");
        view.change = Some(format!("it continues when you {}", capacity.remedy(shortage)));
    }
}

/// A line about a condition that was true or failed. A false one is the reason itself.
fn condition_line(condition: &ConditionView, state: InstanceState) -> Option<String> {
    let verdict = match condition.verdict {
        Some(true) => " is true",
        None if state == InstanceState::Failed => "",
        Some(false) | None => return None,
    };
    let values: Vec<String> = condition.values.iter().map(|it| format!("{} is {}", it.path, it.value)).collect();
    let values = if values.is_empty() { String::new() } else { format!(" ({})", values.join(", ")) };
    Some(format!("\nits condition{verdict}: {}{values}", condition.expression))
}

fn most_relevant(states: impl Iterator<Item = (InstanceState, bool)>) -> u32 {
    let (mut failed, mut masked) = (None, None);
    for ((state, is_masked), index) in states.zip(0..) {
        if !state.is_final() {
            return index;
        }
        failed = failed.or(matches!(state, InstanceState::Failed | InstanceState::Expired).then_some(index));
        masked = masked.or(is_masked.then_some(index));
    }
    failed.or(masked).unwrap_or(0)
}

fn view(name: String, obstacle: Obstacle) -> ObstacleView {
    ObstacleView { name, obstacle: obstacle.to_api().into(), left_ms: obstacle.left().map(|left| left.0) }
}
