//! Health, readiness and metrics routes.

use std::time::Duration;

use antfarm_model::MemberId;
use antfarm_replication::health::Acceptance;
use antfarm_replication::{Leadership, Waiting};
use axum::http::{HeaderMap, header};
use axum::response::IntoResponse;
use tokio::time::timeout;

use crate::alarms::NEEDS_ACCEPTANCE;
use crate::api::Api;
use crate::api::http::problem::Problem;
use crate::health::PADDING;

/// How long a readiness check waits for this queen to apply the committed entries.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(1);

/// Succeeds while the process runs.
pub(crate) async fn alive(request: HeaderMap) -> impl IntoResponse {
    (request.get(PADDING).map(|padding| [(PADDING, padding.clone())]), "alive\n")
}

/// Succeeds if this queen reaches a leader, has applied all committed entries, and commits are not stalled. A cluster
/// that seems to have started empty by accident must also have been accepted.
///
/// Other alarms do not affect readiness. A memory or disk shortage affects all queens at once, and clients must still
/// reach one of them to delete graphs.
pub(crate) async fn ready(api: Api) -> Result<&'static str, Problem> {
    let replica = &api.shared.replica;
    if let Some(reason) = replica.awaits_admission().filter(|reason| *reason != Waiting::ToBeAdded) {
        return Err(Problem::not_ready(format!("this queen has no data: {reason}")));
    }
    // Otherwise a rolling update would stop the next queen while this one cannot complete the quorum.
    if api.is_being_repaired() {
        return Err(Problem::not_ready("this queen is being repaired, and does not vote yet"));
    }
    if let Some(flaw) = replica.health().flaws(api.shared.config.id).first().filter(|flaw| flaw.bars_leading()) {
        return Err(Problem::not_ready(format!("this queen {flaw}")));
    }
    if replica.health().acceptance() == Acceptance::Needed {
        return Err(Problem::not_ready(NEEDS_ACCEPTANCE));
    }
    let leadership = *replica.leadership().borrow();
    let leads = match leadership {
        Leadership::Leading { .. } => true,
        Leadership::Following { leader: Some(leader) } if api.cannot_forward_to(leader) => {
            return Err(Problem::not_ready(format!("this queen does not reach the leader, queen {leader}, over HTTP")));
        }
        Leadership::Following { leader: Some(_) } if api.shared.is_receiving_commits() => false,
        Leadership::Following { leader: Some(_) } => {
            return Err(Problem::not_ready("this queen has had no recent contact with the leader"));
        }
        Leadership::Following { leader: None } if !api.is_member() => {
            return Err(Problem::not_ready(format!(
                "this queen is not a member of the cluster yet: `antfarm cluster add --id {} --http {} --raft {}` \
                 adds it",
                api.shared.config.id,
                api.shared.config.advertised_http(),
                api.shared.config.advertised_raft(),
            )));
        }
        Leadership::Following { leader: None } => {
            return Err(Problem::not_ready(
                "this queen knows no leader: an election is in progress, or a majority is unavailable",
            ));
        }
    };
    if leads && !api.shared.is_confirmed_leader() {
        return Err(Problem::not_ready("this queen is the leader, but no majority has responded recently"));
    }
    if let Some(alarm) = api.shared.alarms.stall() {
        return Err(Problem::not_ready(format!("commits are stalled: {}", alarm.message)));
    }
    let committed = replica.status().commit_index;
    let mut applied = replica.applied();
    let time_limit = CATCH_UP_TIMEOUT + 2 * replica.latency().commit();
    let caught_up = timeout(time_limit, applied.wait_for(|applied| *applied >= committed)).await.is_ok();
    if caught_up {
        Ok("ready\n")
    } else {
        let applied = replica.read(|state| state.applied().index);
        Err(Problem::not_ready(format!(
            "this queen has applied {applied} of {committed} committed entries: it is catching up"
        )))
    }
}

impl Api {
    fn cannot_forward_to(&self, leader: MemberId) -> bool {
        self.shared.is_receiving_commits() && self.shared.replica.health().misses_api(self.shared.config.id, leader)
    }

    /// Whether this queen is still to replace a voter. While it catches up, its log names its previous generation.
    fn is_being_repaired(&self) -> bool {
        let redundancy = self.shared.replica.redundancy();
        let role = redundancy.members.get(&self.shared.config.id);
        let (generation, replaces) = role.map_or((0, None), |role| (role.generation, role.replaces));
        generation != redundancy.generation || replaces.is_some()
    }

    /// Whether this queen is an initial member, or has been added to the cluster that it joins.
    fn is_member(&self) -> bool {
        let joins = !self.shared.config.join.is_empty();
        !joins || self.shared.replica.status().members.contains_key(&self.shared.config.id)
    }
}

/// Returns the metrics in the Prometheus text format.
pub(crate) async fn metrics(api: Api) -> impl IntoResponse {
    let shared = &api.shared;
    let (snapshot, indexes) = shared.replica.read(|state| (state.snapshot(), state.index_bytes()));
    let state_bytes = shared.env.blocking(move || snapshot.bytes()).await + indexes;
    shared.events.counted(shared.replica.last_with_commands()).await;
    let text = shared.metrics.render(shared, state_bytes);
    ([(header::CONTENT_TYPE, "text/plain; version=0.0.4; charset=utf-8")], text)
}
