//! Injects and heals this queen's drill faults. These requests are never forwarded.

use std::time::Duration;

use antfarm_api::requests::{FaultRequest, NoQuery};
use antfarm_api::views::{ClusterOverview, DrillStatus, FaultView};
use antfarm_api::{FaultKind, Operation};
use antfarm_model::{DrillId, MemberId};
use antfarm_scheduler::Refusal;
use axum::Json;
use axum::body::Body;
use axum::extract::Path;
use axum::http::{HeaderMap, StatusCode};
use futures_util::future::join_all;
use tokio::time::{Instant, timeout_at};

use super::drill_id;
use crate::api::Api;
use crate::api::http::body::BodyLimit;
use crate::api::http::extract::json;
use crate::api::http::problem::{Kind, Problem};

const MAX_BODY_BYTES: u64 = 4 << 10;

/// Base timeout of a health request to another voter. It is extended by the measured network latency.
const PEER_TIMEOUT: Duration = Duration::from_secs(1);

/// How long a follower may take to apply the start of a drill that the leader has acknowledged.
const START_TIMEOUT: Duration = Duration::from_millis(100);

/// The longest loss of the store. No lease depends on the store, and a leader takes longer to notice its loss.
const MAX_STORE_FAULT: Duration = Duration::from_mins(1);

pub(crate) async fn inject(
    api: Api,
    Path(id): Path<String>,
    _: NoQuery,
    headers: HeaderMap,
    body: Body,
) -> Result<Json<FaultView>, Problem> {
    let requested_at = Instant::now();
    let body = api.read_body(&headers, body, BodyLimit::Bytes(MAX_BODY_BYTES)).await?;
    let (drill, request): (DrillId, FaultRequest) = (drill_id(&id)?, json(&body.bytes)?);
    api.check_request(&request)?;
    let FaultRequest { kind, number, term, duration_ms, .. } = request;
    let faults = &api.shared.faults;
    let repeated = || faults.latest().filter(|latest| (latest.number, latest.kind) == (number, kind));
    if let Some(fault) = repeated() {
        return Ok(Json(fault));
    }
    api.check_majority().await?;
    if kind == FaultKind::LoseDisk {
        api.check_repairable().await?;
    }
    let (mut applied, deadline) = (api.shared.replica.applied(), Instant::now() + START_TIMEOUT);
    while api.shared.replica.read(|state| state.drill().is_none_or(|one| one.id != drill))
        && matches!(timeout_at(deadline, applied.changed()).await, Ok(Ok(())))
    {}
    if api.shared.replica.read(|state| state.running_drill().is_none_or(|one| one.id != drill)) {
        return Err(Refusal::DrillNotRunning(drill).into());
    }
    let current = api.shared.replica.status().term;
    if term != current {
        return Err(Problem::conflict(format!("the request is for term {term}, but the term is {current}")));
    }
    let fault =
        faults.inject((drill, number), kind, Duration::from_millis(duration_ms), requested_at, &api.shared.replica);
    let conflict = || Problem::conflict(format!("fault {number} is out of sequence, or another fault is active"));
    fault.or_else(repeated).map(Json).ok_or_else(conflict)
}

pub(crate) async fn heal(api: Api, Path(id): Path<String>, _: NoQuery) -> Result<StatusCode, Problem> {
    api.shared.faults.heal(drill_id(&id)?);
    Ok(StatusCode::NO_CONTENT)
}

impl Api {
    fn check_request(&self, request: &FaultRequest) -> Result<(), Problem> {
        let longest = if request.kind == FaultKind::LoseStore { MAX_STORE_FAULT } else { self.max_fault() };
        let (member, max_ms) = (self.shared.config.id, longest.as_millis());
        if !self.shared.options.drills_enabled {
            let detail = format!("queen {member} does not allow faults: set `[drills] enabled = true` and restart it");
            return Err(Problem::new(Kind::Forbidden, detail));
        }
        if request.kind == FaultKind::Unrecognized {
            let kinds: Vec<&str> = FaultKind::ALL.iter().map(|kind| kind.as_str()).collect();
            return Err(Problem::bad_request(format!("kind must be one of {}", kinds.join(", "))));
        }
        if !(1..=max_ms).contains(&request.duration_ms.into()) {
            return Err(Problem::bad_request(format!(
                "duration_ms must be from 1 to {max_ms}, so that no lease expires"
            )));
        }
        if request.process != self.shared.faults.process() {
            return Err(Problem::conflict(format!(
                "the request is for another process than queen {member}'s current one"
            )));
        }
        Ok(())
    }

    /// Checks that the other voters are a healthy majority without this queen.
    async fn check_majority(&self) -> Result<(), Problem> {
        let status = self.shared.replica.status();
        let voters: Vec<_> = status.members.iter().filter(|(_, member)| member.voter).collect();
        let others = voters.iter().filter(|(id, _)| **id != status.member);
        let reports = join_all(others.map(|(id, member)| self.is_healthy(**id, &member.member.http))).await;
        let (healthy, needed) = (reports.into_iter().filter(|healthy| *healthy).count(), voters.len() / 2 + 1);
        if healthy < needed {
            let detail = format!(
                "a fault in queen {} would leave {healthy} healthy voters; a quorum is {needed}",
                status.member
            );
            return Err(Problem::new(Kind::QuorumAtRisk, detail));
        }
        Ok(())
    }

    /// Checks that every member would repair this queen, and is in contact with all voters.
    async fn check_repairable(&self) -> Result<(), Problem> {
        let status = self.shared.replica.status();
        if u32::try_from(status.member.0).is_err() || self.shared.config.initial_members.len() == 1 {
            return Err(Problem::conflict(
                "this queen cannot be repaired: its id is too large, or it is the only one of its initial_members",
            ));
        }
        let tolerance = (status.members.values().filter(|member| member.voter).count() as u64 - 1) / 2;
        for (id, member) in &status.members {
            let overview = self.shared.fetch_json(&member.member.http, Operation::ShowOverview.path(), PEER_TIMEOUT);
            let reported = overview.await.and_then(|overview: ClusterOverview| overview.redundancy);
            let Some(reported) = reported.filter(|reported| reported.self_repair) else {
                let detail =
                    format!("queen {id} does not report self-repair: it needs `repair.enabled` and feature level 3");
                return Err(Problem::conflict(detail));
            };
            if reported.failure_tolerance < Some(tolerance) || reported.members.iter().any(|it| it.replaces.is_some()) {
                return Err(Problem::new(Kind::QuorumAtRisk, format!("queen {id} reports reduced redundancy")));
            }
        }
        Ok(())
    }

    async fn is_healthy(&self, id: MemberId, address: &str) -> bool {
        let status: Option<DrillStatus> =
            self.shared.fetch_json(address, Operation::ShowDrill.path(), PEER_TIMEOUT).await;
        self.shared.replica.health().flaws(id).is_empty()
            && status.is_some_and(|status| {
                status.member == id.0 && status.leader.is_some() && !status.fault.is_some_and(|fault| fault.active)
            })
    }
}
