//! Finds the members that only half work, and moves leadership away from them.
//!
//! ```text
//! checks ──▶ own Report ◀── exchanged four times a second ──▶ the peers' Reports
//!                 └──▶ Evidence ──▶ each member's Flaws ──▶ Judge ──▶ the leader hands over, or its followers replace it
//! ```
//!
//! Every member runs the same pure `evidence.rs` and `judge.rs`. Their verdict only starts an ordinary election, so
//! Raft's safety does not depend on it.

mod acceptance;
mod evidence;
mod flaw;
mod judge;
mod monitor;
mod report;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use antfarm_env::Env;
use antfarm_model::{LogIndex, MemberId};
use tokio::sync::watch;

pub(crate) use acceptance::ACCEPTANCE;
pub use acceptance::Acceptance;
pub use flaw::Flaw;
pub(crate) use monitor::{DIVERGED, Monitor, stored_divergence};
pub(crate) use report::Report;
pub use report::{Activity, Check, Replacement};

/// Interval between two probes with a large message.
pub const PROBE_INTERVAL: Duration = Duration::from_millis(500);

/// How many response times of each peer are kept. They cover about five seconds.
const RESPONSES_KEPT: usize = 32;

/// A replica's checks, and what it has concluded from them and from the peers' reports.
pub struct Health {
    env: Env,
    state: Mutex<State>,
    /// Whether this member must not lead. It never becomes false again.
    pub(crate) barred: watch::Sender<bool>,
    /// The term whose leader should have handed over by now, so that its followers replace it.
    pub(crate) overdue: watch::Sender<Option<u64>>,
    /// Whether a drill keeps this member from sending entries, and whether that has held any.
    holds_entries: watch::Sender<bool>,
    has_held_entries: AtomicBool,
}

#[derive(Default)]
struct State {
    own: Report,
    /// The latest report of each peer, and when it arrived.
    received: BTreeMap<MemberId, (Report, Duration)>,
    /// How long the last exchange of reports with each peer took.
    round_trips: BTreeMap<MemberId, Duration>,
    /// How long the latest exchanges and probes with each peer took, the newest first.
    responses: BTreeMap<MemberId, VecDeque<Duration>>,
    /// What is wrong with this member's data.
    findings: BTreeMap<Flaw, String>,
    assessment: Assessment,
}

/// One member's conclusions about the whole cluster.
#[derive(Debug, Clone, Default)]
pub struct Assessment {
    /// The members whose reports are recent, including this one.
    pub members: BTreeMap<MemberId, MemberHealth>,
    /// The latest leader that was recently replaced because of a flaw.
    pub replacement: Option<Replacement>,
    /// Why the current leader was elected.
    pub leader_change: Option<String>,
    /// Whether this member's data is bad, and a healthy majority would repair the member if it set that data aside.
    pub should_repair: bool,
    /// Whether this member, if it leads, may be the reason for a forager's silence: it will be replaced if its present
    /// flaws last, or its own network is broken.
    pub may_be_at_fault: bool,
}

/// What one member can do.
#[derive(Debug, Clone, Default)]
pub struct MemberHealth {
    /// Its bad data, and its lasting flaws that another member does not have.
    pub flaws: BTreeSet<Flaw>,
    /// The peers that respond to its probes at their Raft address.
    pub reaches_raft: Vec<MemberId>,
    /// The peers that respond to its probes at their HTTP address.
    pub reaches_api: Vec<MemberId>,
    /// Its foragers and its load.
    pub activity: Activity,
}

impl Health {
    pub(crate) fn new(env: Env) -> Self {
        let (state, barred, overdue, holds_entries, has_held_entries) = Default::default();
        Self { env, state, barred, overdue, holds_entries, has_held_entries }
    }

    /// Starts a check's timer, unless it is running. The check counts as failing until [`Health::pass`].
    pub fn begin(&self, check: Check) {
        self.state().own.failing.entry(check).or_default();
    }

    /// Stops a check's timer.
    pub fn pass(&self, check: Check) {
        self.state().own.failing.remove(&check);
    }

    /// Calls [`Health::begin`] or [`Health::pass`].
    pub fn record(&self, check: Check, is_failing: bool) {
        if is_failing { self.begin(check) } else { self.pass(check) }
    }

    /// Sets the part of this member's report that only the queen knows.
    pub fn set_activity(&self, activity: Activity) {
        self.state().own.activity = activity;
    }

    /// Whether any peer's latest report has `check` as failing.
    pub fn fails_elsewhere(&self, check: Check) -> bool {
        self.state().received.values().any(|(report, _)| report.failing.contains_key(&check))
    }

    /// The running peers whose latest reports do not have `check` as failing.
    pub fn passing_peers(&self, check: Check) -> Vec<MemberId> {
        let state = self.state();
        let running = state.received.iter().filter(|(id, _)| state.assessment.members.contains_key(id));
        running.filter(|(_, (report, _))| !report.failing.contains_key(&check)).map(|(id, _)| *id).collect()
    }

    /// The latest conclusions.
    pub fn assessment(&self) -> Assessment {
        self.state().assessment.clone()
    }

    /// The [`MemberHealth::flaws`] of a member. Empty if its health is unknown.
    pub fn flaws(&self, member: MemberId) -> BTreeSet<Flaw> {
        self.state().assessment.members.get(&member).map_or_default(|health| health.flaws.clone())
    }

    /// Whether `from` is known not to reach `to` at its HTTP address.
    pub fn misses_api(&self, from: MemberId, to: MemberId) -> bool {
        let members = &self.state().assessment.members;
        // The assessment can be older than the caller's knowledge of a new member.
        members.contains_key(&to) && members.get(&from).is_some_and(|health| !health.reaches_api.contains(&to))
    }

    /// Whether another member has this digest at a log index. `None` while one that runs has yet to report its own.
    pub fn is_confirmed(&self, index: LogIndex, digest: [u8; 32]) -> Option<bool> {
        let state = self.state();
        let running = state.received.iter().filter(|(id, _)| state.assessment.members.contains_key(id));
        let mut digests = running.map(|(_, (report, _))| report.digests.get(&index.0));
        let agrees = digests.clone().any(|theirs| theirs == digest.first_chunk());
        (agrees || digests.all(|theirs| theirs.is_some())).then_some(agrees)
    }

    /// Whether the cluster started empty by accident, as far as this member knows.
    pub fn acceptance(&self) -> Acceptance {
        self.state().own.acceptance
    }

    /// The flaw for which `successor` would hand leadership back to `leader`, if any.
    pub fn objection(&self, leader: MemberId, successor: MemberId) -> Option<Flaw> {
        judge::advantages(&self.flaws(successor), &self.flaws(leader)).next()
    }

    /// The details, if this member's own data has `flaw`.
    pub fn finding(&self, flaw: Flaw) -> Option<String> {
        self.state().findings.get(&flaw).cloned()
    }

    /// Whether this member must not lead, because its state has diverged or its files are gone.
    pub fn is_barred(&self) -> bool {
        *self.barred.borrow()
    }

    /// For a drill: keeps this member from sending entries, but not heartbeats.
    pub fn hold_entries(&self, holds: bool) {
        self.has_held_entries.fetch_and(!holds, Ordering::Relaxed);
        self.holds_entries.send_replace(holds);
    }

    /// Whether the latest [`Health::hold_entries`] has held any.
    pub fn has_held_entries(&self) -> bool {
        self.has_held_entries.load(Ordering::Relaxed)
    }

    pub(crate) async fn entries_released(&self) {
        if *self.holds_entries.borrow() {
            self.has_held_entries.store(true, Ordering::Relaxed);
            let _ = self.holds_entries.subscribe().wait_for(|holds| !holds).await; // this value owns the sender
        }
    }

    /// Records what is wrong with this member's data, and logs it the first time.
    pub(crate) fn add_finding(&self, flaw: Flaw, detail: &str) {
        if self.state().findings.insert(flaw, detail.to_owned()).is_none() {
            tracing::error!(detail, "this queen {flaw}");
        }
        self.barred.send_if_modified(|is_barred| flaw.bars_leading() && !std::mem::replace(is_barred, true));
    }

    pub(crate) fn clear_damage(&self) {
        self.state().findings.remove(&Flaw::DamagedFiles);
    }

    pub(crate) fn has_lost_files(&self) -> bool {
        self.is_barred() && self.finding(Flaw::LostFiles).is_some()
    }

    pub(crate) fn own_report(&self) -> Box<Report> {
        Box::new(self.state().own.clone())
    }

    pub(crate) fn receive(&self, peer: MemberId, report: Report) {
        self.state().received.insert(peer, (report, self.env.monotonic()));
    }

    pub(crate) fn record_round_trip(&self, peer: MemberId, took: Duration) {
        self.state().round_trips.insert(peer, took);
    }

    pub(crate) fn record_response(&self, peer: MemberId, took: Duration) {
        let mut state = self.state();
        if !state.received.get(&peer).is_some_and(|(report, _)| report.is_busy_leader()) {
            let responses = state.responses.entry(peer).or_default();
            responses.truncate(RESPONSES_KEPT - 1);
            responses.push_front(took);
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl std::fmt::Debug for Health {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Health").finish_non_exhaustive()
    }
}
