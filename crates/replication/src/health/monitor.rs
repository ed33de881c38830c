//! The task that keeps this member's report current, and carries out the judge's verdicts.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use antfarm_model::{LogIndex, MemberId};
use antfarm_storage::{Fact, LogEngine};
use tokio::time::sleep;

use super::evidence::{Evidence, FRESH_UNITS, count_late};
use super::judge::{Judge, TICK, Verdict};
use super::{Assessment, Check, Flaw};
use crate::checkpoints::Checkpoints;
use crate::codec::{self, Kind};
use crate::core::RaftCore;
use crate::disk_watch::DiskWatch;
use crate::membership::raft_id;
use crate::status::ReplicaStatus;

/// The storage key of the log index at which this member's state was found to differ. See
/// [`INITIAL_LEVEL`](crate::levels::INITIAL_LEVEL) for its form.
pub(crate) const DIVERGED: Fact = Fact::PeerDisk(u64::MAX - 1);

/// A shorter election timeout does not shorten the waits, because probes and reports have fixed intervals.
const MIN_UNIT: Duration = Duration::from_millis(300);

/// How long the others must have been a sound majority before this member sets its data aside. If one mistake has hit
/// several members, each of them reports it within this time.
const REPAIR_AFTER: Duration = Duration::from_secs(3);

pub(crate) struct Monitor {
    core: Arc<RaftCore>,
    checkpoints: Checkpoints,
    disk: DiskWatch,
    repair_enabled: bool,
    judge: Judge,
    /// The commit index and the applied index at the previous tick.
    progress: (LogIndex, LogIndex),
    /// The members that had a recent report at the previous tick.
    reporting: BTreeSet<MemberId>,
    repairable_for: Duration,
    /// The last term in which this member began to hand over.
    handed_over: Option<u64>,
}

/// The log index at which a member's state was found to differ from the majority's, if it ever was.
pub(crate) fn stored_divergence(engine: &dyn LogEngine) -> Option<u64> {
    engine.fact(DIVERGED).map(|bytes| codec::decode(Kind::Diverged, &bytes).unwrap_or_default())
}

impl Monitor {
    /// Also restores the fence of a member that had diverged, so it must precede all elections and requests.
    pub(crate) fn new(core: Arc<RaftCore>, checkpoints: Checkpoints, disk: DiskWatch, repair_enabled: bool) -> Self {
        let (judge, progress, reporting, repairable_for, handed_over) = Default::default();
        let monitor =
            Self { core, checkpoints, disk, repair_enabled, judge, progress, reporting, repairable_for, handed_over };
        monitor.core.context.health.load_acceptance(&*monitor.core.engine);
        if let Some(index) = stored_divergence(&*monitor.core.engine) {
            monitor.fence(index);
        }
        monitor
    }

    /// Runs until the replica stops.
    pub(crate) async fn run(mut self) {
        loop {
            sleep(TICK).await;
            let status = self.core.metrics.status();
            self.check_progress(&status);
            self.update_report(&status);
            let evidence = self.evidence(&status);
            if let Some(index) = evidence.divergence(status.member)
                && stored_divergence(&*self.core.engine).is_none()
            {
                self.fence(index);
                // A failed write stops the replica.
                self.core.engine.save_fact(DIVERGED, codec::encode(Kind::Diverged, &index), Box::new(drop));
            }
            for (report, _) in evidence.reports.values() {
                self.core.context.health.raise_acceptance(&*self.core.engine, report.acceptance);
            }
            let verdict = self.judge.tick(&evidence, status.leader.map(|leader| (status.term, leader)));
            self.publish(&status, &evidence);
            let overdue = verdict.as_ref().filter(|verdict| verdict.is_overdue).map(|_| status.term);
            self.core
                .context
                .health
                .overdue
                .send_if_modified(|was| std::mem::replace(was, overdue).or(overdue).is_some());
            if let Some(verdict) = verdict.filter(|_| leads(&status) && self.handed_over != Some(status.term)) {
                self.hand_over(&verdict, &status).await;
            }
        }
    }

    fn unit(&self) -> Duration {
        self.core.context.timing.election_max.max(MIN_UNIT)
    }

    fn fence(&self, index: u64) {
        let detail = format!("a majority of the queens has another digest at log index {index}");
        self.core.context.health.add_finding(Flaw::Diverged, &detail);
    }

    fn check_progress(&mut self, status: &ReplicaStatus) {
        let (health, applied) = (&self.core.context.health, *self.core.feed.applied().borrow());
        let before = std::mem::replace(&mut self.progress, (status.commit_index, applied));
        let is_uncommitted = status.last_index > status.commit_index && status.commit_index == before.0;
        health.record(Check::Commit, leads(status) && is_uncommitted);
        health.record(Check::Apply, self.core.metrics.applicable() > applied && applied == before.1);
        health.record(Check::Disk, self.disk.stalled_for() > TICK);
    }

    fn update_report(&self, status: &ReplicaStatus) {
        let digests = self.checkpoints.digests().into_iter().filter(|(index, _)| index.0 > 0);
        let mut guard = self.core.context.health.state();
        let (state, is_member) = (&mut *guard, |id: &MemberId| status.members.contains_key(id));
        state.received.retain(|id, _| is_member(id));
        state.round_trips.retain(|id, _| is_member(id));
        state.responses.retain(|id, _| self.reporting.contains(id));
        let own = &mut state.own;
        own.failing.retain(|check, _| check.peer().as_ref().is_none_or(is_member));
        own.failing.values_mut().for_each(|failing_for| *failing_for += TICK);

        // A timer's first tick can come at once, so it does not count here.
        let waited = |id: &MemberId| own.failing_for(Check::Raft(*id)).saturating_sub(TICK);
        let voters = status.members.iter().filter(|(_, member)| member.voter);
        let mut round_trips: Vec<Duration> =
            voters.map(|(id, _)| state.round_trips.get(id).copied().unwrap_or_default().max(waited(id))).collect();
        round_trips.sort_unstable();
        own.round_trip = round_trips.get(round_trips.len() / 2).copied().unwrap_or_default();

        own.late = state.responses.iter().map(|(id, times)| (*id, count_late(times, self.unit()))).collect();
        own.data_flaws = state.findings.keys().copied().collect();
        own.allows_repairs = self.repair_enabled && self.core.feed.stores_repairs();
        env!("CARGO_PKG_VERSION").clone_into(&mut own.version);
        own.digests = digests.filter_map(|(index, digest)| Some((index.0, *digest.first_chunk()?))).collect();
        own.replacement = self.judge.latest_replacement();
        if own.leads.as_ref().map(|(term, _)| *term) != leads(status).then_some(status.term) {
            own.leads = leads(status).then(|| (status.term, self.core.campaigns.cause(status.term).to_string()));
        }
    }

    fn evidence(&mut self, status: &ReplicaStatus) -> Evidence {
        let context = &self.core.context;
        let (unit, now) = (self.unit(), context.env.monotonic());
        let mut state = context.health.state();
        let received = state.received.iter().map(|(id, (report, at))| (*id, (report.clone(), now.saturating_sub(*at))));
        let mut evidence = Evidence {
            unit,
            members: status.members.iter().map(|(id, member)| (*id, member.voter)).collect(),
            reports: received.filter(|(_, (_, age))| *age < unit * FRESH_UNITS).collect(),
        };
        // The probes that failed during a peer's absence say nothing about it now.
        let before = std::mem::replace(&mut self.reporting, evidence.reports.keys().copied().collect());
        for returned in self.reporting.difference(&before) {
            state.own.failing.remove(&Check::Api(*returned));
            state.own.failing.remove(&Check::LargeMessage(*returned));
        }
        evidence.reports.insert(status.member, (state.own.clone(), Duration::ZERO));
        evidence
    }

    fn publish(&mut self, status: &ReplicaStatus, evidence: &Evidence) {
        let core = &self.core;
        let is_repairable = evidence.report(status.member).is_some_and(|own| own.allows_repairs && !own.data_flaws.is_empty())
            && core.id().next().is_some()
            && !core.config.peer_addresses().is_empty() // or it would bootstrap a cluster of its own
            && evidence.would_repair(status.member);
        self.repairable_for = if is_repairable { self.repairable_for + TICK } else { Duration::ZERO };

        let members = evidence.reports.iter().map(|(id, (report, _))| {
            (*id, evidence.describe(*id, report, self.judge.lasting_flaws(*id, evidence.unit)))
        });
        let replacement = self.judge.latest_replacement();
        let mut state = core.context.health.state();
        // The leader keeps the precise cause in its report, which outlasts the judge's memory.
        if let (Some((_, cause)), Some(replaced)) = (&mut state.own.leads, replacement)
            && replaced.term == self.judge.previous_term
        {
            *cause = format!("queen {} {}", replaced.former, replaced.flaw);
        }
        let leader_change = status.leader.and_then(|leader| Some(evidence.report(leader)?.leads.clone()?.1));
        let should_repair = self.repairable_for >= REPAIR_AFTER;
        let may_be_at_fault = self.judge.knows_better_voter() || evidence.has_broken_network(status.member);
        let members = members.collect();
        state.assessment = Assessment { members, replacement, leader_change, should_repair, may_be_at_fault };
    }

    /// Starts a transfer to the fittest successor. If the successor cannot receive the last entries, the transfer still
    /// stops this leader's heartbeats, and an election follows.
    async fn hand_over(&mut self, Verdict { flaw, successors, .. }: &Verdict, status: &ReplicaStatus) {
        let (core, configuration) = (&self.core, self.core.metrics.configuration());
        let ranked = successors.iter().map(|(id, flaws)| {
            let id = raft_id(configuration.membership(), *id);
            (Flaw::fitness(flaws.first().copied()), core.metrics.matched(id), id)
        });
        let Some((.., to)) = ranked.filter(|(.., id)| core.context.timing.is_alive(*id)).max() else { return };
        self.handed_over = Some(status.term);
        tracing::warn!(%to, term = status.term, "handing over leadership, because this queen {flaw}");
        let _ = core.raft.trigger().transfer_leader(to.0).await; // `Replica::failed` reports a stopped Raft task
    }
}

fn leads(status: &ReplicaStatus) -> bool {
    status.leader == Some(status.member)
}
