//! Routes for the members' health, for verifying this queen's files and for accepting the cluster. None is forwarded.

use antfarm_api::requests::NoQuery;
use antfarm_api::views::{ClusterHealth, MemberHealth, Scrubbed};
use antfarm_model::MemberId;
use antfarm_replication::health::Acceptance;
use axum::Json;

use crate::api::Api;
use crate::api::http::problem::Problem;

pub(crate) async fn show(api: Api, _: NoQuery) -> Json<ClusterHealth> {
    let assessment = api.shared.replica.health().assessment();
    let numbers = |ids: Vec<MemberId>| ids.into_iter().map(|id| id.0).collect();
    let members = assessment.members.into_iter().map(|(id, member)| MemberHealth {
        id: id.0,
        reaches_raft: numbers(member.reaches_raft),
        reaches_http: numbers(member.reaches_api),
        foragers: member.activity.foragers,
        relayed_foragers: member.activity.relayed_foragers,
        flaws: member.flaws.into_iter().map(|flaw| flaw.as_str().to_owned()).collect(),
    });
    let needs_acceptance = api.shared.replica.health().acceptance() == Acceptance::Needed;
    Json(ClusterHealth { members: members.collect(), leader_change: assessment.leader_change, needs_acceptance })
}

pub(crate) async fn accept(api: Api, query: NoQuery) -> Result<Json<ClusterHealth>, Problem> {
    api.shared.replica.accept().await.map_err(|error| Problem::not_ready(error.to_string()))?;
    tracing::info!("an operator accepted this cluster");
    Ok(show(api, query).await)
}

pub(crate) async fn scrub(api: Api, _: NoQuery) -> Json<Scrubbed> {
    let found = api.shared.replica.scrub().await;
    Json(Scrubbed { member: api.shared.config.id.0, damage: found.damage, repaired: found.repaired })
}

impl Api {
    /// Refuses a transfer that would stop work until the successor had handed back.
    pub(super) fn check_successor(&self, to: MemberId) -> Result<(), Problem> {
        match self.shared.replica.health().objection(self.shared.config.id, to) {
            Some(flaw) => Err(Problem::conflict(format!("queen {to} {flaw}: see `antfarm cluster status`"))),
            None => Ok(()),
        }
    }
}
