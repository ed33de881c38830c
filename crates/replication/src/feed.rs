//! Shares the replicated state with readers: a lock for short reads, and an ordered stream of outcomes.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use antfarm_model::{Epoch, LogIndex, MemberId, WallTime};
use antfarm_scheduler::{Drafts, Entry, Event, Garbage, InstanceState, Outcome, Position, Rule, State, Subjects};
use tokio::sync::{broadcast, watch};

use crate::state_lock::StateLock;

/// An exclusive upper bound for Raft terms. An epoch's upper 16 bits hold the generation.
const TERM_LIMIT: u64 = 1 << 48;

/// The replicated state, and the channels that publish its changes. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Feed {
    state: Arc<StateLock<State>>,
    applied: watch::Sender<LogIndex>,
    /// The epoch of term 0, cached so that a proposal does not wait for the state lock.
    epoch_base: Arc<AtomicU64>,
    /// Whether the state follows [`Rule::Repairs`], cached for the same reason.
    stores_repairs: Arc<AtomicBool>,
    /// The index of the last applied entry that has commands. It is stored under the state lock.
    last_with_commands: Arc<AtomicU64>,
    /// Broadcasts the outcomes to subscribers. `None` once the replica has stopped.
    outcomes: Arc<Mutex<Option<broadcast::Sender<Item>>>>,
}

#[derive(Debug, Clone)]
enum Item {
    Applied(Arc<Outcome>, WallTime, Arc<Subjects>),
    Installed(LogIndex),
}

/// The outcomes of the entries applied since the subscription, in log order.
#[derive(Debug)]
pub struct Outcomes(broadcast::Receiver<Item>);

/// Why the stream of outcomes was interrupted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Gap {
    /// The reader was too slow and missed this many outcomes. The next call continues after them.
    #[error("the reader was too slow, {0} outcomes are missing: read the state again")]
    Lagged(u64),
    /// A snapshot replaced the state. The entries that it covers, up to this index, produce no outcomes.
    #[error("a snapshot up to index {0} replaced the state: read it again")]
    Installed(LogIndex),
    /// The replica has stopped.
    #[error("the replica has stopped")]
    Stopped,
}

impl Outcomes {
    /// Waits for the next outcome. Also returns the time that the leader stamped on the entry, and the state of the
    /// graphs and foragers that the events refer to, as of that entry.
    ///
    /// The stream continues after [`Gap::Lagged`] and [`Gap::Installed`]. Cancel safe.
    #[doc(hidden)]
    pub async fn next_with_subjects(&mut self) -> Result<(Arc<Outcome>, WallTime, Arc<Subjects>), Gap> {
        match self.0.recv().await {
            Ok(Item::Applied(outcome, wall, subjects)) => Ok((outcome, wall, subjects)),
            Ok(Item::Installed(index)) => Err(Gap::Installed(index)),
            Err(broadcast::error::RecvError::Lagged(missed)) => Err(Gap::Lagged(missed)),
            Err(broadcast::error::RecvError::Closed) => Err(Gap::Stopped),
        }
    }
}

impl Feed {
    pub(crate) fn new(state: State, outcomes_kept: usize) -> Self {
        let applied = watch::Sender::new(state.applied().index);
        let (outcomes, _) = broadcast::channel(outcomes_kept);
        let epoch_base = Arc::new(AtomicU64::new(state.epoch(0).0));
        Self {
            state: Arc::new(StateLock::new(state)),
            applied,
            epoch_base,
            stores_repairs: Arc::default(),
            last_with_commands: Arc::default(),
            outcomes: Arc::new(Mutex::new(Some(outcomes))),
        }
    }

    pub(crate) fn read<T>(&self, f: impl FnOnce(&State) -> T) -> T {
        self.state.with(f)
    }

    /// Applies an entry, using the precompiled graphs in `drafts`, and publishes the outcome. Also returns the data
    /// that the entry removed, for the caller to free.
    pub(crate) fn apply(&self, position: Position, entry: &Entry, drafts: &mut Drafts) -> (Arc<Outcome>, Garbage) {
        let (subjects, outcome, garbage) = self.write(|state| {
            let outcome = state.apply_drafted(position, entry, drafts);
            self.last_with_commands.store(position.index.0, Ordering::Release);
            trace_ready(&outcome); // log under the lock, before this entry's assignments can be sent
            (Subjects::of(state, &outcome.events), outcome, state.take_garbage())
        });
        let outcome = Arc::new(outcome);
        self.publish(Item::Applied(outcome.clone(), entry.wall, Arc::new(subjects)), position.index);
        (outcome, garbage)
    }

    /// Advances past an entry that carries no commands.
    pub(crate) fn skip(&self, position: Position) {
        self.write(|state| state.skip(position));
        self.applied.send_replace(position.index);
    }

    /// Advances past a membership entry, records the Raft ids that it removed, and publishes its events, if any.
    pub(crate) fn skip_membership(
        &self,
        position: Position,
        removed: impl IntoIterator<Item = MemberId>,
        events: Vec<Event>,
    ) {
        let (wall, subjects) = self.write(|state| {
            state.skip_membership(position, removed);
            (state.wall(), Subjects::of(state, &events))
        });
        if events.is_empty() {
            self.applied.send_replace(position.index);
        } else {
            let outcome = Arc::new(Outcome { position, answers: Vec::new(), events });
            self.publish(Item::Applied(outcome, wall, Arc::new(subjects)), position.index);
        }
    }

    /// Replaces the state, and returns the old state for the caller to free.
    pub(crate) fn install(&self, state: State) -> State {
        let index = state.applied().index;
        let former = self.write(|current| std::mem::replace(current, state));
        self.publish(Item::Installed(index), index);
        former
    }

    pub(crate) fn epoch(&self, term: u64) -> Epoch {
        Epoch(self.epoch_base.load(Ordering::Acquire) + term)
    }

    /// The Raft term of `epoch`, or `None` if the epoch belongs to another generation.
    pub(crate) fn term(&self, epoch: Epoch) -> Option<u64> {
        epoch.0.checked_sub(self.epoch_base.load(Ordering::Acquire)).filter(|term| *term < TERM_LIMIT)
    }

    pub(crate) fn stores_repairs(&self) -> bool {
        self.stores_repairs.load(Ordering::Acquire)
    }

    pub(crate) fn applied(&self) -> watch::Receiver<LogIndex> {
        self.applied.subscribe()
    }

    pub(crate) fn last_with_commands(&self) -> LogIndex {
        LogIndex(self.last_with_commands.load(Ordering::Acquire))
    }

    pub(crate) fn outcomes(&self) -> Outcomes {
        let outcomes = self.outcomes.lock().unwrap_or_else(PoisonError::into_inner);
        Outcomes(outcomes.as_ref().map_or_else(|| broadcast::channel(1).1, broadcast::Sender::subscribe))
    }

    /// Ends all streams of outcomes.
    pub(crate) fn close(&self) {
        *self.outcomes.lock().unwrap_or_else(PoisonError::into_inner) = None;
    }

    fn write<T>(&self, f: impl FnOnce(&mut State) -> T) -> T {
        self.state.write(|state| {
            let result = f(state);
            self.epoch_base.store(state.epoch(0).0, Ordering::Release);
            self.stores_repairs.store(Rule::Repairs.applies_at(state.feature_level()), Ordering::Release);
            result
        })
    }

    /// Publishes `item` and the applied index. It is not an error if there are no subscribers.
    fn publish(&self, item: Item, index: LogIndex) {
        if let Some(outcomes) = self.outcomes.lock().unwrap_or_else(PoisonError::into_inner).as_ref() {
            let _ = outcomes.send(item);
        }
        self.applied.send_replace(index);
    }
}

/// Logs the instances that became ready, for measuring dispatch latency.
fn trace_ready(outcome: &Outcome) {
    if !tracing::enabled!(target: "antfarm_timing", tracing::Level::TRACE) {
        return;
    }
    for event in &outcome.events {
        if let Event::Instances { instances, state: InstanceState::Ready, .. } = event {
            for id in instances.iter() {
                tracing::trace!(target: "antfarm_timing", "ready {} {} {}", id.graph, id.node, id.index);
            }
        }
    }
}
