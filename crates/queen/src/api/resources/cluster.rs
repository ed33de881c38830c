//! Routes for the cluster status, the log position for idempotency keys, and leadership transfer.

pub(crate) mod backup;
pub(crate) mod diagnostics;
pub(crate) mod digest;
pub(crate) mod health;
pub(crate) mod members;
pub(crate) mod overview;
pub(crate) mod restore;
pub(crate) mod status;
pub(crate) mod stored_backups;
pub(crate) mod upgrade;

use antfarm_api::requests::{ClusterQuery, NoQuery, Scope, TransferRequest};
use antfarm_api::views::{ByClass, Cluster, PositionView, Transferred};
use antfarm_api::{Role, view};
use antfarm_model::MemberId;
use antfarm_replication::TransferError;
use axum::Json;
use axum::response::{IntoResponse, Response};
use bytes::Bytes;

use crate::api::Api;
use crate::api::http::extract::{Params, json};
use crate::api::http::problem::{Kind, Problem};

/// Returns the cluster status. It is never forwarded, so that clients can compare replicas.
pub(crate) async fn show(api: Api, Params(query): Params<ClusterQuery>) -> Response {
    let status = api.shared.replica.status();
    if query.scope == Scope::Member {
        return Json(api.local_status(&status)).into_response();
    }
    let ((members, versions), (applied, state_digest)) =
        tokio::join!(api.member_views(&status), api.digest.of(&api.shared));
    let (ready, open_attempts) =
        api.shared.replica.read(|state| (ByClass::new(|class| state.ready_count(class)), state.open_count() as u64));
    let leader =
        members.iter().find(|member| member.role() == Role::Leader && member.reachable).map(|member| member.id);
    // The polls above notice a dead queen before Raft's pings do.
    let mut redundancy = api.shared.redundancy();
    let voters = || members.iter().filter(|member| member.voter);
    let by_polls = voters().filter(|voter| voter.reachable).count().saturating_sub(voters().count() / 2 + 1);
    redundancy.failure_tolerance = redundancy.failure_tolerance.map(|by_pings| by_pings.min(by_polls as u64));
    let view = view!(Cluster {
        cluster_id: api.shared.config.cluster_id.to_string(),
        leader,
        term: status.term,
        members,
        commit_index: status.commit_index.0.max(applied.0),
        applied_index: applied.0,
        state_digest,
        ready,
        open_attempts,
        cluster_uid: api.shared.replica.cluster_uid().borrow().map(|uid| uid.to_string()),
        restore_base: api.shared.replica.restore_base(),
        feature_level: api.shared.replica.read(|state| state.feature_level().0),
        versions,
        alarms: api.shared.alarms.all(),
        settings: api.shared.settings.effective(),
        redundancy: Some(redundancy),
    });
    Json(view).into_response()
}

pub(crate) async fn position(api: Api, _: NoQuery) -> Json<PositionView> {
    Json(PositionView { position: api.request_position().map(|position| position.to_string()) })
}

/// Transfers leadership. Runs on the leader.
pub(crate) async fn transfer(api: Api, _: NoQuery, body: Bytes) -> Result<Json<Transferred>, Problem> {
    let TransferRequest { to, from } = json(&body)?;
    let (to, from) = (to.map(MemberId), from.map(MemberId));
    let own = api.shared.config.id;
    // The transfer deposes the leader that would respond, so the response is often lost and the request is resent.
    let has_moved = api.started_in_earlier_epoch();
    let is_done = to.map_or(has_moved || from.is_some_and(|from| from != own), |to| to == own);
    if is_done || api.earlier_reply().is_some() {
        return Ok(Json(Transferred { leader: own.0 }));
    }
    if has_moved {
        let detail = format!("leadership has changed since this request first arrived, and queen {own} leads now");
        return Err(Problem::new(Kind::RequestExpired, detail));
    }
    to.map_or(Ok(()), |to| api.check_successor(to))?;
    // Commit the event first, because this queen cannot append to the log after the transfer.
    api.record_cluster_change("transfer_requested", to).await?;
    match api.shared.replica.transfer(to).await {
        Ok(leader) => Ok(Json(Transferred { leader: leader.0 })),
        Err(TransferError::NotLeader { .. }) => Err(Problem::no_leader()),
        Err(error @ TransferError::NoSuchVoter) => Err(Problem::conflict(error.to_string())),
        Err(error @ (TransferError::NotTaken(_) | TransferError::Stopped)) => {
            Err(Problem::not_ready(format!("{error}: check the cluster status, then try again")))
        }
    }
}
