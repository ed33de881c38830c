//! The task that examines the members on the leader, and carries out the steps of repairs.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use antfarm_model::{LogIndex, MemberId, WallTime};
use antfarm_storage::{Fact, LogEngine};
use futures_util::future::join_all;
use openraft::async_runtime::watch::WatchReceiver;
use tokio::time::sleep;

use super::RepairConfig;
use super::plan::{Finding, Planner, Step, quorum_silence};
use crate::codec::{self, Kind};
use crate::core::RaftCore;
use crate::error::ChangeError;
use crate::member::RaftMember;
use crate::membership::is_voter;
use crate::raft_id::RaftId;
use crate::transport::{ContactV3, DescriptionV3, Purpose, Request, Response, admit, inquire};
use crate::types::{Membership, StoredMembership};

/// Interval between two examinations.
const TICK: Duration = Duration::from_millis(200);

/// How long a learner must stay healthy after it has caught up, before it is promoted or chosen.
const STABLE_FOR: Duration = Duration::from_secs(2);

/// How long to wait for a voter's report, not counting measured latency.
const REPORT_TIMEOUT: Duration = Duration::from_millis(500);

/// The storage key of when this member replaced a voter, and which. See
/// [`INITIAL_LEVEL`](crate::levels::INITIAL_LEVEL) for its form.
pub(crate) const REPAIRED: Fact = Fact::PeerDisk(u64::MAX - 2);

pub(crate) fn stored_repair(engine: &dyn LogEngine) -> Option<(WallTime, MemberId)> {
    codec::decode::<(u64, u64)>(Kind::Repaired, &engine.fact(REPAIRED)?)
        .ok()
        .map(|(at, id)| (WallTime(at), MemberId(id)))
}

pub(crate) struct Repairer {
    core: Arc<RaftCore>,
    config: RepairConfig,
    /// The learners that have responded to this leader without a break.
    learners: BTreeMap<RaftId, Progress>,
    /// The repaired members and chosen spares in the last configuration.
    repaired: BTreeSet<RaftId>,
    /// When this process last saw a repair start. Followers track it too, so the rate limit outlasts a failover.
    started_at: Option<Duration>,
}

#[derive(Clone, Copy)]
enum Progress {
    CatchingUp { to: LogIndex },
    CaughtUp { at: Duration },
}

impl Repairer {
    pub(crate) fn new(core: Arc<RaftCore>, config: RepairConfig) -> Self {
        let repaired = repaired(core.metrics.configuration().membership());
        Self { core, config, learners: BTreeMap::new(), repaired, started_at: None }
    }

    /// Runs until the replica stops.
    pub(crate) async fn run(mut self) {
        let (server, mut role) = (self.core.raft.server_metrics(), self.core.context.role.subscribe());
        loop {
            let (stored, leads) = {
                let server = server.borrow_watched();
                (server.membership_config.clone(), server.state.is_leader())
            };
            let before = std::mem::replace(&mut self.repaired, repaired(stored.membership()));
            if !self.repaired.is_subset(&before) {
                self.started_at = Some(self.core.context.env.monotonic());
            }
            self.record_own_repair(stored.membership());
            if leads {
                self.examine(&stored).await;
                sleep(TICK).await;
            } else {
                self.learners.clear();
                if role.changed().await.is_err() {
                    return;
                }
            }
        }
    }

    /// Stores the time while this member is about to replace a voter, so that its warning outlasts a restart.
    fn record_own_repair(&self, current: &Membership) {
        let core = &self.core;
        let replaces = current.get_node(&core.id().0).and_then(|own| own.replaces);
        if let Some(replaced) = replaces.filter(|_| !is_voter(current, core.id())) {
            let record = codec::encode(Kind::Repaired, &(core.context.env.wall_ms(), replaced.member().0));
            core.engine.save_fact(REPAIRED, record, Box::new(drop)); // a failed write stops the replica
        }
    }

    async fn examine(&mut self, stored: &StoredMembership) {
        let current = stored.membership();
        self.track_learners(current);
        let findings =
            current.nodes().map(async |(id, at)| (RaftId(*id), self.finding(current, RaftId(*id), at).await));
        let findings = &join_all(findings).await.into_iter().collect();
        let now = self.core.context.env.monotonic();
        let is_due = self.started_at.is_none_or(|at| now.saturating_sub(at) >= self.config.interval);
        let may_start = is_due && self.core.feed.stores_repairs();
        let Some(step) = Planner { current, findings, config: self.config, may_start }.next() else { return };
        match self.carry_out(step, stored).await {
            Ok(()) => log(step),
            Err(error) => tracing::debug!(?step, %error, "a repair step failed; the members will be examined again"),
        }
    }

    fn track_learners(&mut self, current: &Membership) {
        let RaftCore { context, metrics, feed, .. } = &*self.core;
        let before = std::mem::take(&mut self.learners);
        for id in current.non_write_voter_ids().map(RaftId).filter(|id| context.timing.is_alive(*id)) {
            let progress = match before.get(&id).copied() {
                None => Progress::CatchingUp { to: *feed.applied().borrow() },
                Some(Progress::CatchingUp { to }) if metrics.matched(id) >= Some(to) => {
                    Progress::CaughtUp { at: context.env.monotonic() }
                }
                Some(Progress::CaughtUp { .. }) if !context.timing.is_following(id) => continue,
                Some(unchanged) => unchanged,
            };
            self.learners.insert(id, progress);
        }
    }

    /// Examines a member. Sends nothing unless the member seems empty, or a spare could replace it.
    async fn finding(&self, current: &Membership, id: RaftId, member: &RaftMember) -> Finding {
        let context = &self.core.context;
        let now = context.env.monotonic();
        let is_stable = matches!(self.learners.get(&id), Some(Progress::CaughtUp { at }) if now >= *at + STABLE_FOR);
        let mut found = Finding { is_stable, ..Finding::default() };
        if context.timing.seems_empty(id)
            && let Some(Ok(DescriptionV3::Empty { disk, .. })) = inquire(context, Some(id), &member.raft).await
        {
            found.empty_disk = Some(disk);
        }
        let has_spare = self.learners.keys().filter_map(|id| current.get_node(&id.0)).any(|member| member.is_spare);
        if found.empty_disk.is_some() || (has_spare && !context.timing.is_alive(id)) {
            let reports = self.reports(current, id).await;
            found.had_other_disk =
                reports.iter().any(|report| report.disk.is_some() && report.disk != found.empty_disk);
            let silences = reports.iter().map(|report| Duration::from_millis(report.silent_ms)).collect();
            found.silent_for = quorum_silence(silences, current.voter_ids().count());
        }
        found
    }

    /// Asks the voters for their contact with member `about`.
    async fn reports(&self, current: &Membership, about: RaftId) -> Vec<ContactV3> {
        let core = &self.core;
        let others = current.voter_ids().map(RaftId).filter(|id| ![about, core.id()].contains(id));
        let requests = others.filter(|_| core.feed.stores_repairs()).map(async |id| {
            let address = &current.get_node(&id.0)?.raft;
            let response =
                core.peers.call(id, address, Purpose::Control, &Request::Contact(about), REPORT_TIMEOUT).await;
            if let Ok(Response::Contact(report)) = response { Some(report) } else { None }
        });
        join_all(requests).await.into_iter().flatten().chain([core.context.contact(about)]).collect()
    }

    /// Carries out a step, provided that `planned_for` is committed and is still the cluster's latest configuration.
    async fn carry_out(&self, step: Step, planned_for: &StoredMembership) -> Result<(), ChangeError> {
        let core = &self.core;
        let leadership = core.confirm_for_change().await?;
        if core.configuration().await?.log_id() != planned_for.log_id() || !core.await_applied(planned_for).await? {
            return Err(ChangeError::UnderWay);
        }
        let next = step.apply(planned_for.membership());
        match step {
            Step::Admit { id, disk } => {
                let address = &next.get_node(&id.0).ok_or(ChangeError::Unknown(id.member()))?.raft;
                return admit(&core.context, id, disk, address).await.or(Err(ChangeError::NotReachable(id.member())));
            }
            Step::Promote { id } => {
                core.await_caught_up(id, leadership.index).await?;
                core.check_quorum(&next, Some(id)).await?;
            }
            Step::Replace { old: id, .. } | Step::Retire { dead: id } => {
                core.check_quorum(&next, None).await?;
                if core.context.timing.is_alive(id) {
                    return Err(ChangeError::UnderWay); // it has returned since the voters reported
                }
            }
            Step::Choose { .. } | Step::Release { .. } => {}
        }
        core.append_configuration(next, planned_for, leadership).await.map(drop)
    }
}

fn repaired(current: &Membership) -> BTreeSet<RaftId> {
    let repaired = current.nodes().filter(|(_, member)| member.disk.is_some() || member.replaces.is_some());
    repaired.map(|(id, _)| RaftId(*id)).collect()
}

fn log(step: Step) {
    match step {
        Step::Admit { id, .. } => tracing::debug!(member = %id, "admitted an empty queen"),
        Step::Replace { old, new, .. } => {
            tracing::warn!(%old, %new, "a queen lost its disk; replaced its Raft identity");
        }
        Step::Choose { spare, dead } => tracing::warn!(%spare, %dead, "chose a spare to replace a dead member"),
        Step::Release { spare } => tracing::info!(%spare, "released a chosen spare"),
        Step::Retire { dead } => tracing::warn!(member = %dead, "removed a dead member"),
        Step::Promote { id } => tracing::info!(member = %id, "repair finished; the member is a voter"),
    }
}
