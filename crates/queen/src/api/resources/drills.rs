//! Routes that start, renew and end drills, and report this queen's readiness for one.

pub(crate) mod faults;
pub(crate) mod results;

use std::time::Duration;

use antfarm_api::DrillState;
use antfarm_api::requests::{DrillReportRequest, DrillRequest, NoQuery};
use antfarm_api::views::{DrillStatus, DrillView};
use antfarm_model::{DrillId, Span};
use antfarm_scheduler::{Command, DrillCommand, ForagerState, Refusal};
use axum::Json;
use axum::extract::Path;
use bytes::Bytes;

use crate::api::Api;
use crate::api::http::extract::json;
use crate::api::http::problem::Problem;
use crate::convert::ToApi;

/// A drill expires this long after its last renewal, plus the time of a failover.
const TTL: Duration = Duration::from_secs(15);

/// Maximum duration of a fault, regardless of the lease duration.
const MAX_FAULT: Duration = Duration::from_secs(30);

const MAX_PLAN_BYTES: usize = 256;
const MAX_MISSING_FORAGERS: usize = 16;

/// A forager is reported as missing after this many intervals without a heartbeat.
const MISSED_HEARTBEATS: u32 = 3;

pub(crate) async fn show(api: Api, _: NoQuery) -> Json<DrillStatus> {
    let (shared, status) = (&api.shared, api.shared.replica.status());
    let ms = |time: Duration| u64::try_from(time.as_millis()).unwrap_or(u64::MAX);
    Json(DrillStatus {
        member: status.member.0,
        process: shared.faults.process().to_owned(),
        enabled: shared.options.drills_enabled,
        leader: api.shared.confirmed_leader(&status).map(|leader| leader.0),
        term: status.term,
        applied_index: status.applied_index.0,
        alarms: shared.alarms.own(),
        missing_foragers: api.missing_foragers(),
        failover_ms: ms(api.expected_failover()),
        max_fault_ms: ms(api.max_fault()),
        fault: shared.faults.latest(),
        drill: api.drill_view(),
    })
}

pub(crate) async fn put(api: Api, Path(id): Path<String>, _: NoQuery, body: Bytes) -> Result<Json<DrillView>, Problem> {
    let (id, DrillRequest { plan }) = (drill_id(&id)?, json(&body)?);
    let ttl = Span::from_secs((TTL + api.expected_failover()).as_secs());
    let command = match plan {
        Some(plan) if plan.len() > MAX_PLAN_BYTES => {
            return Err(Problem::bad_request(format!("plan must have at most {MAX_PLAN_BYTES} bytes")));
        }
        Some(plan) => DrillCommand::Start { id, plan: plan.into(), ttl },
        None => DrillCommand::Renew { id, ttl },
    };
    api.change_drill(id, command).await
}

pub(crate) async fn end(api: Api, Path(id): Path<String>, _: NoQuery, body: Bytes) -> Result<Json<DrillView>, Problem> {
    let (id, DrillReportRequest { state, results }) = (drill_id(&id)?, json(&body)?);
    let outcome = results::outcome(state)?;
    let results = results::checked(results, outcome)?;
    api.change_drill(id, DrillCommand::Finish { id, outcome, results }).await
}

pub(crate) fn drill_id(text: &str) -> Result<DrillId, Problem> {
    text.parse().map_err(|error| Problem::not_found(format!("there is no such drill: {error}")))
}

impl Api {
    async fn change_drill(&self, id: DrillId, command: DrillCommand) -> Result<Json<DrillView>, Problem> {
        self.propose(Command::Drill(command)).await?;
        let view = self.drill_view().filter(|view| view.id == id.to_string());
        Ok(Json(view.ok_or(Refusal::DrillNotRunning(id))?))
    }

    fn drill_view(&self) -> Option<DrillView> {
        self.shared.replica.read(|state| {
            state.drill().map(|drill| DrillView {
                id: drill.id.to_string(),
                plan: drill.plan.to_string(),
                state: drill.outcome.map_or(DrillState::Running, |outcome| outcome.to_api()),
                has_canaries: state.has_canaries(drill.id),
            })
        })
    }

    /// The worst-case failover time: followers wait for the leader's Raft lease and then for an election timeout.
    fn expected_failover(&self) -> Duration {
        2 * self.shared.config.raft.election_timeout_max.to_std() + self.shared.replica.latency().failover()
    }

    /// The longest fault that cannot cause guarded attempts to be stopped. Foragers start stopping them after 70 % of a
    /// lease, and the lease can be one heartbeat old when the fault starts.
    pub(crate) fn max_fault(&self) -> Duration {
        let policy = self.shared.settings.current().policy;
        (policy.lease_ttl.to_std() / 2).saturating_sub(policy.heartbeat.to_std()).min(MAX_FAULT)
    }

    /// Foragers that could not renew their lease if this queen became the leader.
    fn missing_foragers(&self) -> Vec<String> {
        let silence = self.shared.settings.current().policy.heartbeat.to_std() * MISSED_HEARTBEATS;
        let present = self.shared.sessions.presence.seen_since(self.shared.env.monotonic().saturating_sub(silence));
        self.shared.replica.read(|state| {
            let alive =
                state.foragers().filter(|one| !matches!(one.state(), ForagerState::Lost | ForagerState::Stopped));
            let alive = alive.filter(|one| !state.is_forager_revoked(one.name.as_str()));
            let missing = alive.filter(|one| !present.contains(&(one.name.clone(), one.process)));
            missing.take(MAX_MISSING_FORAGERS).map(|one| one.name.to_string()).collect()
        })
    }
}
