//! The cluster overview and history routes. They use only local data, and send no requests to other members.

use antfarm_api::requests::NoQuery;
use antfarm_api::views::{ByClass, ClusterOverview, History, MemberOverview};
use antfarm_api::{ForagerState, Role, TokenRole, view};
use axum::Json;

use crate::api::Api;
use crate::api::resources::foragers::shown_state;

pub(crate) async fn show(api: Api, _: NoQuery) -> Json<ClusterOverview> {
    let (shared, status) = (&api.shared, api.shared.replica.status());
    let leader = api.shared.confirmed_leader(&status);
    let (epoch, ready, open_attempts) = shared.replica.read(|state| {
        let ready = ByClass::new(|class| state.ready_count(class));
        (state.epoch(state.applied().term).0, ready, state.open_count() as u64)
    });
    let (mut foragers, mut ready_foragers) = (0, 0);
    shared.replica.read(|state| {
        for shown in state.foragers().map(|forager| shown_state(state, forager)) {
            foragers += u64::from(![ForagerState::Stopped, ForagerState::Revoked].contains(&shown));
            ready_foragers += u64::from(shown == ForagerState::Ready);
        }
    });
    let members = status.members.iter().map(|(id, member)| {
        let role = match (leader == Some(*id), member.voter) {
            (true, _) => Role::Leader,
            (false, true) => Role::Follower,
            (false, false) => Role::Learner,
        };
        let observed = if *id == status.member {
            let lag = shared.alarms.own_lag().max(status.commit_index.0.saturating_sub(status.applied_index.0));
            Some((env!("CARGO_PKG_VERSION").to_owned(), lag))
        } else {
            shared.alarms.version_and_lag(*id)
        };
        let (version, lag_entries) = observed.unzip();
        MemberOverview {
            id: id.0,
            role,
            url: format!("{}://{}", api.scheme(), member.member.http),
            reachable: version.is_some(),
            lag_entries,
            disk_free_bytes: version.as_ref().and(shared.capacity.resources(*id).disk_free_bytes),
            version,
        }
    });
    Json(view!(ClusterOverview {
        cluster_id: shared.config.cluster_id.to_string(),
        member: status.member.0,
        leader: leader.map(|leader| leader.0),
        epoch,
        wall_ms: shared.env.wall_ms(),
        members: members.collect(),
        alarms: shared.alarms.all(),
        ready,
        open_attempts,
        ready_foragers,
        foragers,
        lease_ttl_ms: shared.settings.current().policy.lease_ttl.0,
        token: api.caller.as_ref().map(|caller| caller.name.to_string()),
        role: api.caller.as_ref().map_or(TokenRole::Operate, |caller| TokenRole::from_name(caller.role.as_str())),
        redundancy: Some(shared.redundancy()),
        silence_limit_ms: shared.replica.silence_limit().as_millis().try_into().ok(),
    }))
}

pub(crate) async fn history(api: Api, _: NoQuery) -> Json<History> {
    Json(api.shared.history.current())
}

impl Api {
    /// The URL scheme of every member's API.
    pub(crate) fn scheme(&self) -> &'static str {
        if self.shared.tls.is_some() { "https" } else { "http" }
    }
}
