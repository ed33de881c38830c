//! The state and attempt history of one instance of a node.

use std::collections::BTreeMap;
use std::fmt;
use std::ops::Deref;
use std::sync::Arc;

use antfarm_model::{Elapsed, Epoch, Fence, ForagerNo, Outputs, ResourceUsage, WallTime};
use serde::{Deserialize, Serialize};

use super::kinds::{FailureKind, RejectReason, VerdictKind};
use crate::collections::{COUNTERS, allocated, of_text};

/// The state of an instance.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum InstanceState {
    /// The instance waits for dependencies, `not_before` or a retry backoff.
    #[default]
    Waiting,
    /// The instance waits for a forager.
    Ready,
    /// The instance is assigned to a forager that has not reported its start.
    Assigned,
    /// The instance is running on a forager.
    Running,
    /// The instance has a result.
    Succeeded,
    /// The instance failed and will not be retried.
    Failed,
    /// The instance's deadline passed before it had a result.
    Expired,
    /// The graph was cancelled or failed while the instance ran.
    Cancelled,
    /// The instance never ran, because a dependency did not succeed or its `when` condition was not met.
    Skipped,
    /// It is unknown whether the attempt took effect, so an operator must decide.
    NeedsDecision,
}

impl InstanceState {
    /// All states, in discriminant order.
    pub const ALL: [Self; 10] = [
        Self::Waiting,
        Self::Ready,
        Self::Assigned,
        Self::Running,
        Self::Succeeded,
        Self::Failed,
        Self::Expired,
        Self::Cancelled,
        Self::Skipped,
        Self::NeedsDecision,
    ];

    /// Whether the state is final. Only a retry of the graph leaves a final state.
    pub const fn is_final(self) -> bool {
        matches!(self, Self::Succeeded | Self::Failed | Self::Expired | Self::Cancelled | Self::Skipped)
    }

    /// The name used in JSON and text output.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Waiting => "waiting",
            Self::Ready => "ready",
            Self::Assigned => "assigned",
            Self::Running => "running",
            Self::Succeeded => "succeeded",
            Self::Failed => "failed",
            Self::Expired => "expired",
            Self::Cancelled => "cancelled",
            Self::Skipped => "skipped",
            Self::NeedsDecision => "needs_decision",
        }
    }

    /// Whether the transition from this state to `next` is legal.
    pub const fn may_become(self, next: Self) -> bool {
        match self {
            Self::Waiting => !matches!(next, Self::Assigned | Self::Running | Self::Succeeded | Self::NeedsDecision),
            Self::Ready => !matches!(next, Self::Running | Self::Skipped),
            Self::Assigned | Self::Running => !matches!(next, Self::Skipped),
            Self::NeedsDecision => {
                !matches!(next, Self::Assigned | Self::Running | Self::Skipped | Self::NeedsDecision)
            }
            Self::Succeeded | Self::Failed | Self::Expired | Self::Cancelled | Self::Skipped => false,
        }
    }
}

impl fmt::Display for InstanceState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

/// An instance's link to an open attempt. The forager's record holds the details.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct OpenAttempt {
    /// The attempt's fence.
    pub fence: Fence,
    /// The forager that holds the attempt.
    pub forager: ForagerNo,
}

/// How an attempt was closed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Ending {
    /// The program returned a result.
    Succeeded,
    /// The program failed or could not be started.
    Failed(FailureKind),
    /// Cancelled: its graph was stopped, its deadline passed, or another attempt won.
    Cancelled,
    /// Cancelled because it exceeded its timeout.
    TimedOut,
    /// Stopped by a forager crash, a lease expiry or a reboot.
    Interrupted,
    /// The forager was lost, so the attempt may still be running.
    Lost,
    /// The forager rejected the attempt.
    Rejected(RejectReason),
    /// The forager returned the attempt unstarted.
    Returned,
    /// The program returned a result in which masking replaced a secret.
    SucceededMasked,
}

impl Ending {
    /// Whether the attempt returned a result.
    #[doc(hidden)]
    pub const fn is_success(self) -> bool {
        matches!(self, Self::Succeeded | Self::SucceededMasked)
    }

    /// Whether the attempt may have taken effect without reporting a result.
    pub const fn fate_unknown(self) -> bool {
        matches!(self, Self::Interrupted | Self::Lost | Self::TimedOut | Self::Cancelled)
    }

    /// Whether the attempt has certainly stopped.
    pub const fn is_proven(self) -> bool {
        !matches!(self, Self::Lost)
    }
}

/// When an attempt was assigned and started, by the cluster's wall clock.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct AttemptTimes {
    /// When the attempt was assigned.
    pub assigned_at: WallTime,
    /// When the attempt's start was committed, if it was.
    pub started_at: Option<WallTime>,
}

/// The record of a closed attempt.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClosedAttempt {
    /// The attempt's fence.
    pub fence: Fence,
    /// The forager that the attempt was assigned to.
    pub forager: ForagerNo,
    /// The epoch of the leader that assigned the attempt.
    pub epoch: Epoch,
    /// When the attempt was assigned and started.
    pub times: AttemptTimes,
    /// When the attempt was closed, by the cluster's wall clock.
    pub closed_at: WallTime,
    /// How the attempt ended.
    pub ending: Ending,
    /// Details, such as the tail of the program's standard error.
    pub message: Option<Arc<str>>,
    /// The operator's decision, if the outcome was unknown.
    pub decided: Option<Box<Decided>>,
}

/// An operator's decision about an attempt with an unknown outcome.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Decided {
    /// The operator's verdict.
    pub verdict: VerdictKind,
    /// The operator who decided.
    pub by: Arc<str>,
    /// The operator's reason.
    pub why: Arc<str>,
    /// The time of the decision, by the cluster's wall clock.
    pub at: WallTime,
}

/// Counts, by ending, of the attempts that are too old to be kept individually.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct OlderAttempts(pub(crate) BTreeMap<Ending, u32>);

impl OlderAttempts {
    /// Each ending with its count.
    pub fn endings(&self) -> impl Iterator<Item = (Ending, u32)> {
        self.0.iter().map(|(ending, number)| (*ending, *number))
    }
}

/// One instance: its state and, after its first attempt or result, its history. It dereferences to the history
/// ([`AttemptHistory`]).
///
/// Most instances of a large graph are waiting and have no history, so they take only 16 bytes.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Instance {
    /// The stored state. A stopped or paused graph reports some states differently: see
    /// [`GraphRecord::state_of`](crate::GraphRecord::state_of).
    pub state: InstanceState,
    pub(crate) history: Option<Arc<History>>,
    /// Whether masking a secret changed the instance's result. This cannot be derived from the closed attempts, because
    /// several may have succeeded and only the first result is kept.
    #[serde(default)]
    pub(crate) masked: bool,
    #[serde(skip)]
    pub(crate) stage: super::Stage,
}

/// The allocated part of an instance.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub(crate) struct History {
    pub(crate) attempts: AttemptHistory,
    /// `None` while it is empty.
    #[serde(skip)]
    pub(crate) extras: Option<Box<Extras>>,
}

/// What only the attempts of programs add to a history.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct Extras {
    /// The files of the attempt whose result the instance has.
    pub(crate) outputs: Option<Box<Outputs>>,
    /// What was observed about the recent attempts.
    pub(crate) observed: Vec<(Fence, super::Observed)>,
}

/// The attempt history and result of an instance.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct AttemptHistory {
    /// How many attempts were opened.
    pub attempts: u32,
    /// How many failed attempts count against the retry limit.
    pub failures: u32,
    /// How many times in a row the instance's forager was lost or died while the instance ran.
    pub losses: u32,
    /// When the instance's current retry backoff ends, if any.
    pub held_until: Option<Elapsed>,
    /// The open attempts: at most one, or two if the tool's effect class allows overlap.
    pub open: Vec<OpenAttempt>,
    /// The most recent closed attempts, the newest last. Earlier attempts are only counted, in `older`.
    pub closed: Vec<ClosedAttempt>,
    /// Counts of the closed attempts that no longer fit in `closed`, if any.
    pub older: Option<Box<OlderAttempts>>,
    /// The result as JSON if the instance succeeded, otherwise the reason why it did not.
    pub text: Option<Arc<str>>,
}

/// The empty history, for instances that have none.
static NO_HISTORY: AttemptHistory = AttemptHistory {
    attempts: 0,
    failures: 0,
    losses: 0,
    held_until: None,
    open: Vec::new(),
    closed: Vec::new(),
    older: None,
    text: None,
};

impl Deref for Instance {
    type Target = AttemptHistory;

    fn deref(&self) -> &AttemptHistory {
        self.history.as_deref().map_or(&NO_HISTORY, |history| &history.attempts)
    }
}

impl Instance {
    /// An instance in `state` without a history.
    pub(crate) const fn new(state: InstanceState) -> Self {
        Self { state, history: None, masked: false, stage: super::Stage::None }
    }

    /// Maximum number of closed attempts that are kept individually.
    pub const MAX_CLOSED: usize = 16;

    /// The result as JSON, if the instance succeeded.
    pub fn result(&self) -> Option<&Arc<str>> {
        if self.state == InstanceState::Succeeded { self.text.as_ref() } else { None }
    }

    /// Whether the instance is unfinished, and neither an attempt nor a child works on it.
    pub(crate) fn is_unstarted(&self) -> bool {
        matches!(self.state, InstanceState::Waiting | InstanceState::Ready)
            && self.stage != super::Stage::InChild
            && self.open.is_empty()
    }

    /// Whether the instance needs a decision about an attempt that was closed without proof that its program has ended.
    pub(crate) fn may_still_run(&self) -> bool {
        self.state == InstanceState::NeedsDecision && self.closed.last().is_some_and(|last| !last.ending.is_proven())
    }

    /// Whether the instance has a result in which masking replaced a secret.
    #[doc(hidden)]
    pub const fn has_masked_result(&self) -> bool {
        self.masked
    }

    /// Mutable access to the history. This allocates a history if there is none, so call it only to make a change.
    pub fn history_mut(&mut self) -> &mut AttemptHistory {
        &mut Arc::make_mut(self.history.get_or_insert_default()).attempts
    }

    /// The committed files, if the instance succeeded with any.
    #[doc(hidden)]
    pub fn outputs(&self) -> Option<&Outputs> {
        self.extras()?.outputs.as_deref()
    }

    pub(crate) fn set_outputs(&mut self, outputs: Option<&Outputs>) {
        if self.outputs() != outputs {
            self.change_extras(|extras, _| extras.outputs = outputs.copied().map(Box::new));
        }
    }

    /// What an attempt's program used, if its forager reported that.
    #[doc(hidden)]
    pub fn usage(&self, fence: Fence) -> Option<ResourceUsage> {
        self.observed(fence).map(|observed| observed.usage)
    }

    /// What a forager reported about an attempt's program.
    #[doc(hidden)]
    pub fn observed(&self, fence: Fence) -> Option<&super::Observed> {
        self.extras()?.observed.iter().find(|(of, _)| *of == fence).map(|(_, observed)| observed)
    }

    /// Whether the instance has failed because its last attempt was killed at its memory limit.
    #[doc(hidden)]
    pub fn failed_at_memory_limit(&self) -> bool {
        let usage = self.closed.last().and_then(|last| self.usage(last.fence));
        self.state == InstanceState::Failed && usage.is_some_and(|usage| usage.out_of_memory)
    }

    /// Records what was observed about an attempt, and drops that of attempts which the history no longer lists.
    pub(crate) fn add_observed(&mut self, fence: Fence, observed: super::Observed) {
        self.change_extras(|extras, history| {
            extras.observed.retain(|(of, _)| history.forager_of(*of).is_some());
            extras.observed.reserve_exact(1);
            extras.observed.push((fence, observed));
        });
    }

    fn extras(&self) -> Option<&Extras> {
        self.history.as_ref()?.extras.as_deref()
    }

    fn change_extras(&mut self, change: impl FnOnce(&mut Extras, &AttemptHistory)) {
        let History { attempts, extras } = Arc::make_mut(self.history.get_or_insert_default());
        change(extras.get_or_insert_default(), attempts);
        extras.take_if(|extras| **extras == Extras::default());
    }

    /// Memory use of the instance's history in bytes.
    pub(crate) fn history_bytes(&self) -> usize {
        self.history.as_deref().map_or(0, History::bytes)
    }

    /// Memory use of the instances' histories in bytes. A history that adjacent instances share counts once.
    pub(crate) fn histories_bytes(all: &[Self]) -> usize {
        let is_shared = |one: &Self, other: &Self| match (&one.history, &other.history) {
            (Some(one), Some(other)) => Arc::ptr_eq(one, other),
            (Some(_), None) | (None, Some(_) | None) => false,
        };
        all.chunk_by(is_shared).filter_map(|sharing| sharing.first()).map(Self::history_bytes).sum()
    }
}

impl AttemptHistory {
    /// The forager of an open or recently closed attempt.
    pub(crate) fn forager_of(&self, fence: Fence) -> Option<ForagerNo> {
        let open = self.open.iter().find(|open| open.fence == fence).map(|open| open.forager);
        open.or_else(|| Some(self.closed.iter().find(|closed| closed.fence == fence)?.forager))
    }

    pub(crate) fn remember(&mut self, attempt: ClosedAttempt) {
        if self.closed.len() >= Instance::MAX_CLOSED {
            let oldest = self.closed.remove(0);
            let older = self.older.get_or_insert_default();
            let number = older.0.entry(oldest.ending).or_default();
            *number = number.saturating_add(1);
        } else {
            self.closed.reserve_exact(1); // avoid spare capacity: most instances have only one attempt
        }
        self.closed.push(attempt);
    }
}

impl History {
    /// Memory use in bytes.
    fn bytes(&self) -> usize {
        let AttemptHistory { open, closed, text, .. } = &self.attempts;
        let texts = closed.iter().filter_map(|closed| closed.message.as_ref()).chain(text);
        allocated(COUNTERS + size_of::<Self>())
            + allocated(open.capacity() * size_of::<OpenAttempt>())
            + allocated(closed.capacity() * size_of::<ClosedAttempt>())
            + self.extras.as_deref().map_or(0, Extras::bytes)
            + texts.map(|text| of_text(text)).sum::<usize>()
    }
}

impl Extras {
    fn bytes(&self) -> usize {
        let outputs = self.outputs.as_deref().map_or(0, size_of_val);
        let details = self.observed.iter().map(|(_, observed)| observed.details_bytes());
        [size_of::<Self>(), outputs, size_of_val(&*self.observed)].into_iter().chain(details).map(allocated).sum()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_instance_allocates_its_history_on_the_first_change() {
        let mut instance = Instance::default();
        assert_eq!((instance.history_bytes(), instance.attempts, &instance.text), (0, 0, &None));
        instance.history_mut().attempts = 1;
        assert!(instance.history_bytes() > 0 && instance.attempts == 1);
        assert_eq!(size_of::<Instance>(), 16);
        assert_eq!(instance.history_bytes(), 128, "the pointer to extras must not raise the size class");
    }
}
