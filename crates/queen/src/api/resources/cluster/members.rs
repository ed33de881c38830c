//! Membership routes: add a learner, promote it to voter, change a member's addresses, and remove a member.

use antfarm_api::requests::{MemberChangeRequest, MoveMemberRequest, NoQuery, RemoveMemberQuery};
use antfarm_api::views::ChangedMember;
use antfarm_model::MemberId;
use antfarm_replication::{Change, ChangeError, Changed, Member, split_raft_id};
use antfarm_scheduler::{Refusal, Rule, State};
use axum::Json;
use axum::extract::Path;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use bytes::Bytes;

use crate::api::Api;
use crate::api::http::extract::{Params, json};
use crate::api::http::problem::{Kind, Problem};

/// Adds a learner, marks one as a spare, or promotes one to voter.
pub(crate) async fn put(api: Api, _: NoQuery, body: Bytes) -> Result<Response, Problem> {
    let MemberChangeRequest { id, http, raft, voter, spare } = json(&body)?;
    let id = nonzero_id(id)?;
    let addresses = match (http, raft) {
        (Some(http), Some(raft)) => Some(Member { http: address("http", http)?, raft: address("raft", raft)? }),
        (None, None) if voter || spare.is_some() => None,
        _ => return Err(Problem::bad_request("http and raft must be given together (host:port)")),
    };
    if spare.is_some() {
        api.check_spare_request(voter)?;
    }
    let mut is_new = match addresses {
        None if !voter => false,
        Some(member) if !voter => {
            if split_raft_id(id.0).1 > 0 {
                return Err(Problem::bad_request(format!("the id {id} is reserved: use one below 2^63")));
            }
            let checked = api.shared.replica.check_not_foreign(&member.raft).await;
            checked.map_err(|foreign| Problem::conflict(foreign.to_string()))?;
            api.change(Change::Add { id, member }).await?.new
        }
        Some(_) | None => {
            api.check_addresses(id, addresses.as_ref())?;
            api.change(Change::Promote { id }).await?.new
        }
    };
    if let Some(spare) = spare.filter(|_| api.earlier_reply().is_none()) {
        is_new |= api.set_spare(id, spare).await?;
    }
    api.changed_response(id, is_new)
}

/// Changes the addresses of a member.
pub(crate) async fn relocate(
    api: Api,
    Path(id): Path<String>,
    _: NoQuery,
    body: Bytes,
) -> Result<Json<ChangedMember>, Problem> {
    let (id, MoveMemberRequest { http, raft }) = (id_in_path(&id)?, json(&body)?);
    let member = Member { http: address("http", http)?, raft: address("raft", raft)? };
    if member.http == member.raft {
        return Err(Problem::bad_request("http and raft must be different addresses"));
    }
    api.change(Change::Move { id, member: member.clone() }).await?;
    let voter = api.shared.replica.status().members.get(&id).is_some_and(|status| status.voter);
    Ok(Json(ChangedMember { id: id.0, voter, http: member.http, raft: member.raft }))
}

/// Removes a member.
pub(crate) async fn delete(
    api: Api,
    Path(id): Path<String>,
    Params(removal): Params<RemoveMemberQuery>,
) -> Result<StatusCode, Problem> {
    api.change(Change::Remove { id: id_in_path(&id)?, forced: removal.force }).await?;
    Ok(StatusCode::NO_CONTENT)
}

impl Api {
    async fn change(&self, change: Change) -> Result<Changed, Problem> {
        if self.earlier_reply().is_some() {
            return Ok(Changed { index: self.shared.replica.status().applied_index, new: false });
        }
        let changed = self.shared.replica.change_membership(&change).await?;
        let (action, id) = match change {
            Change::Add { id, .. } => ("member_added", id),
            Change::Promote { id } => ("member_promoted", id),
            Change::Move { id, .. } => ("member_moved", id),
            Change::Remove { id, .. } => ("member_removed", id),
        };
        // Record the event even if nothing changed: an earlier try may have made the change and failed before recording
        // it.
        self.record_cluster_change(action, Some(id)).await.map_err(|_| Problem::outcome_unknown())?;
        Ok(changed)
    }

    fn check_spare_request(&self, voter: bool) -> Result<(), Problem> {
        let (needed, current) = (Rule::Repairs.since(), self.shared.replica.read(State::feature_level));
        if voter {
            Err(Problem::bad_request("voter and spare exclude each other: a spare is a learner"))
        } else if current < needed {
            Err(Refusal::UpgradeRequired { needed, current }.into())
        } else {
            Ok(())
        }
    }

    /// Returns whether the mark has changed.
    async fn set_spare(&self, id: MemberId, spare: bool) -> Result<bool, Problem> {
        let is_new = self.shared.replica.set_spare(id, spare).await?.new;
        if spare && !is_new && self.shared.replica.status().members.get(&id).is_some_and(|member| member.voter) {
            return Err(Problem::conflict(format!("member {id} is a voter, and only a learner can be a spare")));
        }
        let action = if spare { "spare_marked" } else { "spare_unmarked" };
        self.record_cluster_change(action, Some(id)).await.map_err(|_| Problem::outcome_unknown())?;
        Ok(is_new)
    }

    /// Checks that the addresses in a promotion request, if given, match those of the member.
    fn check_addresses(&self, id: MemberId, addresses: Option<&Member>) -> Result<(), Problem> {
        let members = self.shared.replica.status().members;
        match (members.get(&id), addresses) {
            (Some(known), Some(requested)) if known.member != *requested => {
                Err(ChangeError::IdTaken { id, member: known.member.clone() }.into())
            }
            (Some(_) | None, Some(_) | None) => Ok(()),
        }
    }

    /// Builds the response to a successful change. Fails if another request has removed the member since.
    fn changed_response(&self, id: MemberId, is_new: bool) -> Result<Response, Problem> {
        let members = self.shared.replica.status().members;
        let status = members.get(&id).ok_or_else(|| Problem::request_applied(&ChangeError::WasRemoved(id)))?;
        let document = ChangedMember {
            id: id.0,
            voter: status.voter,
            http: status.member.http.clone(),
            raft: status.member.raft.clone(),
        };
        let status = if is_new { StatusCode::CREATED } else { StatusCode::OK };
        Ok((status, Json(document)).into_response())
    }
}

fn id_in_path(id: &str) -> Result<MemberId, Problem> {
    nonzero_id(id.parse().map_err(|_| Problem::not_found(format!("there is no member {id:?}: ids are numbers")))?)
}

fn nonzero_id(id: u64) -> Result<MemberId, Problem> {
    if id == 0 { Err(Problem::bad_request("member ids begin at 1")) } else { Ok(MemberId(id)) }
}

fn address(key: &str, text: String) -> Result<String, Problem> {
    let port =
        text.rsplit_once(':').filter(|(host, _)| !host.is_empty()).and_then(|(_, port)| port.parse::<u16>().ok());
    match port {
        Some(1..) => Ok(text),
        Some(0) | None => {
            Err(Problem::bad_request(format!("{key} is {text:?}, and must be host:port, such as 10.0.0.4:7101")))
        }
    }
}

impl From<ChangeError> for Problem {
    fn from(error: ChangeError) -> Self {
        let detail = error.to_string();
        match error {
            ChangeError::NotLeader { .. } => Self::no_leader(),
            ChangeError::UnderWay => Self::new(Kind::ChangeUnderWay, detail),
            ChangeError::IdTaken { .. }
            | ChangeError::WasRemoved(_)
            | ChangeError::AddressTaken { .. }
            | ChangeError::TooMany(_) => Self::conflict(detail),
            ChangeError::Unknown(_) => Self::not_found(detail),
            ChangeError::NotCaughtUp { .. } | ChangeError::NotReachable(_) => Self::new(Kind::NotCaughtUp, detail),
            ChangeError::NoQuorumLeft { .. } | ChangeError::LastVoter(_) => Self::new(Kind::QuorumAtRisk, detail),
            ChangeError::NotHandedOver(_) | ChangeError::Stopped => Self::not_ready(detail),
            ChangeError::OutcomeUnknown => Self::new(Kind::OutcomeUnknown, detail),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_member_address_needs_a_host_and_a_valid_port() {
        for good in ["10.0.0.4:7101", "queen-4.example.org:1", "[::1]:7101"] {
            assert_eq!(address("http", good.to_owned()), Ok(good.to_owned()));
        }
        for bad in ["", "10.0.0.4", ":7101", "10.0.0.4:0", "10.0.0.4:70000", "10.0.0.4:x"] {
            assert!(address("http", bad.to_owned()).is_err(), "{bad}");
        }
    }
}
