//! Lists the attempts of an instance.

use antfarm_api::requests::NoQuery;
use antfarm_api::views::{Attempt, AttemptList, DecidedView, OlderView, OutputsView};
use antfarm_api::{AttemptState, view};
use antfarm_model::{Fence, failure_cause};
use antfarm_scheduler::{AttemptId, AttemptTimes, ClosedAttempt, Decided, Ending, Instance, InstanceId};
use axum::Json;
use axum::extract::Path;

use super::manner::manner;
use crate::api::Api;
use crate::api::http::problem::Problem;
use crate::api::resources::graphs::retry_plan::revision_view;
use crate::api::resources::graphs::snapshot::{GraphSnapshot, NodeRef};
use crate::convert::ToApi;
use crate::wording::for_display;

/// Lists the retained attempts of one instance, oldest first.
pub(crate) async fn list(
    api: Api,
    Path((id, node)): Path<(String, String)>,
    _: NoQuery,
) -> Result<Json<AttemptList>, Problem> {
    let snapshot = api.find_graph(&id).await?;
    let id = snapshot.instance_id(&node)?;
    let Some(instance) = snapshot.graph.instance(id.node, id.index) else {
        return Ok(Json(AttemptList::default()));
    };
    let older = instance.older.as_deref().map(|older| {
        let view = |(ending, count): (Ending, u32)| OlderView {
            state: ending.to_api().into(),
            manner: manner(ending).map(str::to_owned),
            count,
        };
        older.endings().map(view).collect()
    });
    let mut attempts: Vec<Attempt> =
        instance.closed.iter().map(|attempt| closed(&snapshot, instance, attempt)).collect();
    attempts.extend(api.open_attempts(&snapshot, id));
    attempts.sort_by_key(|view| view.fence);
    for attempt in &mut attempts {
        let kept = snapshot.kept_files(id, Fence(attempt.fence));
        attempt.kept = kept.map(|kept| OutputsView { files: kept.files.into(), bytes: kept.bytes });
        attempt.revision = revision_view(&snapshot.graph, snapshot.graph.revision_at(Fence(attempt.fence)));
    }
    let outputs = snapshot.outputs(NodeRef { node: id.node, index: Some(id.index) });
    let stored_by = instance.outputs().map(|outputs| outputs.key.fence.0);
    if let Some(attempt) = attempts.iter_mut().find(|attempt| stored_by == Some(attempt.fence)) {
        attempt.outputs = outputs;
    }
    Ok(Json(view!(AttemptList { attempts, older: older.unwrap_or_default() })))
}

fn closed(snapshot: &GraphSnapshot, instance: &Instance, attempt: &ClosedAttempt) -> Attempt {
    let AttemptTimes { assigned_at, started_at } = attempt.times;
    view!(Attempt {
        fence: attempt.fence.0,
        epoch: attempt.epoch.0,
        forager: snapshot.forager(attempt.forager),
        state: attempt.ending.to_api().into(),
        manner: manner(attempt.ending).map(str::to_owned),
        assigned_at: assigned_at.to_string(),
        started_at: started_at.map(|at| at.to_string()),
        closed_at: Some(attempt.closed_at.to_string()),
        message: attempt.message.as_deref().map(str::to_owned),
        cause: attempt.message.as_deref().map(|message| failure_cause(&for_display(message))),
        decided: attempt.decided.as_deref().map(decided),
        details: instance.observed(attempt.fence).and_then(|it| serde_json::from_str(it.details.as_deref()?).ok()),
    })
}

fn decided(decided: &Decided) -> DecidedView {
    let Decided { verdict, by, why, at } = decided;
    DecidedView { verdict: verdict.to_api().into(), by: by.to_string(), why: why.to_string(), at: at.to_string() }
}

impl Api {
    fn open_attempts(&self, snapshot: &GraphSnapshot, instance: InstanceId) -> Vec<Attempt> {
        let open = snapshot.graph.instance(instance.node, instance.index).map(|one| one.open.clone());
        self.shared.replica.read(|state| {
            let view = |open: antfarm_scheduler::OpenAttempt| {
                let attempt = state.forager(open.forager)?.attempt(&AttemptId { instance, fence: open.fence })?;
                Some(view!(Attempt {
                    fence: open.fence.0,
                    epoch: attempt.epoch.0,
                    forager: snapshot.forager(open.forager),
                    state: AttemptState::Open.into(),
                    assigned_at: attempt.times.assigned_at.to_string(),
                    started_at: attempt.times.started_at.map(|at| at.to_string()),
                }))
            };
            open.into_iter().flatten().filter_map(view).collect()
        })
    }
}
