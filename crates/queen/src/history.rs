//! The history of recent leaders, drills and throughput.
//!
//! The history is for display only, so it is neither replicated nor stored. A queen that restarts or reconnects copies
//! it from the other members.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use antfarm_api::DrillState;
use antfarm_api::views::{ByClass, DrillRecord, History, LeaderRecord, Sample};
use antfarm_model::WallTime;
use antfarm_replication::Leadership;
use antfarm_scheduler::{Event, InstanceState, Outcome, State};
use tokio::time::timeout;

use crate::convert::ToApi;
use crate::shared::Shared;

const MAX_LEADERS: usize = 100;
const MAX_DRILLS: usize = 20;
const MAX_SAMPLES: usize = 300;

/// Interval between checks for a new leader while a leader is known.
const CHECK_WITH_LEADER: Duration = Duration::from_secs(1);
const CHECK_WITHOUT_LEADER: Duration = Duration::from_millis(25);

/// If a leader is not observed for longer than this, the next observation starts a new record.
const MAX_GAP_MS: u64 = 3_000;

/// A cheap handle to the history of one queen.
#[derive(Clone, Default)]
pub(crate) struct Recorder(Arc<Mutex<History>>);

impl Recorder {
    pub(crate) fn current(&self) -> History {
        self.lock().clone()
    }

    /// Records an applied entry. `at` is the entry's time, so that all queens count it in the same second.
    pub(crate) fn applied(&self, outcome: &Outcome, at: WallTime, ready: ByClass<u64>) {
        if outcome.events.is_empty() {
            return;
        }
        let mut history = self.lock();
        let mut sample =
            Sample { at_ms: at.0 - at.0 % 1_000, index: outcome.position.index.0, ready, ..Sample::default() };
        for event in &outcome.events {
            if let Event::Instances { instances, state, .. } = event {
                if *state == InstanceState::Succeeded {
                    sample.succeeded += u64::from(instances.len);
                } else if [InstanceState::Failed, InstanceState::Expired].contains(state) {
                    sample.failed += u64::from(instances.len);
                }
            } else if let Event::Drill { id, plan, outcome } = event {
                let state = outcome.map_or(DrillState::Running, |outcome| outcome.to_api());
                let (started_ms, ended_ms) = (at.0, outcome.map(|_| at.0));
                add_drill(
                    &mut history,
                    DrillRecord { id: id.to_string(), plan: plan.to_string(), state, started_ms, ended_ms },
                );
            }
        }
        insert(
            &mut history.samples,
            MAX_SAMPLES,
            sample,
            |sample| sample.at_ms,
            |known, new| {
                // History merged from another member may have counted this entry already.
                if new.index > known.index {
                    *known =
                        Sample { succeeded: known.succeeded + new.succeeded, failed: known.failed + new.failed, ..new };
                }
            },
        );
    }

    /// Merges another member's history into this one.
    pub(crate) fn merge(&self, other: History) {
        let mut history = self.lock();
        other.leaders.into_iter().for_each(|leader| add_leader(&mut history, leader));
        other.drills.into_iter().for_each(|drill| add_drill(&mut history, drill));
        let total = |sample: &Sample| sample.succeeded.saturating_add(sample.failed);
        for sample in other.samples {
            insert(
                &mut history.samples,
                MAX_SAMPLES,
                sample,
                |sample| sample.at_ms,
                |known, new| {
                    if total(&new) > total(known) {
                        *known = new;
                    }
                },
            );
        }
    }

    fn lock(&self) -> MutexGuard<'_, History> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Records each new leader. Runs until the replica stops.
pub(crate) async fn follow_leaders(shared: Shared) {
    let mut leadership = shared.replica.leadership();
    loop {
        let status = shared.replica.status();
        let leader = shared.confirmed_leader(&status);
        // `status` can lag behind the leadership channel, so record a leader only if both agree.
        let is_current = match *leadership.borrow_and_update() {
            Leadership::Leading { term } => leader == Some(status.member) && term == status.term,
            Leadership::Following { leader: followed } => leader.is_some() && leader == followed,
        };
        let epoch = shared.replica.read(|state| known_epoch(state, status.term));
        let current = leader.zip(epoch).filter(|_| is_current);
        if let Some((leader, epoch)) = current {
            let now = shared.env.wall_ms();
            let record = LeaderRecord { epoch, member: leader.0, since_ms: now, until_ms: now };
            add_leader(&mut shared.history.lock(), record);
        }
        let interval = if current.is_some() { CHECK_WITH_LEADER } else { CHECK_WITHOUT_LEADER };
        if matches!(timeout(interval, leadership.changed()).await, Ok(Err(_))) {
            return;
        }
    }
}

/// A restore changes the epoch of a term. An empty state may be about to learn of one, and a restored state learns the
/// new epochs with its activation.
fn known_epoch(state: &State, term: u64) -> Option<u64> {
    (state.applied().index.0 > 0 && !state.awaits_activation()).then(|| state.epoch(term).0)
}

fn add_leader(history: &mut History, mut new: LeaderRecord) {
    history.leaders.retain(|known| {
        let gap_ms = known.since_ms.max(new.since_ms).saturating_sub(known.until_ms.min(new.until_ms));
        let is_same = known.epoch == new.epoch && gap_ms <= MAX_GAP_MS;
        if is_same {
            (new.since_ms, new.until_ms) = (known.since_ms.min(new.since_ms), known.until_ms.max(new.until_ms));
        }
        !is_same
    });
    insert(&mut history.leaders, MAX_LEADERS, new, |leader| (leader.epoch, leader.since_ms), |_, _| ());
    // A queen that resumes from a pause briefly reports its previous leader. Drop those stale records.
    for position in (1..history.leaders.len().saturating_sub(1)).rev() {
        if let [before, one, after] = &history.leaders[position - 1..=position + 1]
            && before.epoch == one.epoch
            && after.since_ms < one.since_ms
        {
            history.leaders.remove(position);
        }
    }
}

fn add_drill(history: &mut History, mut drill: DrillRecord) {
    if let Some(position) = history.drills.iter().position(|known| known.id == drill.id) {
        let known = history.drills.remove(position);
        let started_ms = known.started_ms.min(drill.started_ms);
        drill = DrillRecord { started_ms, ..if known.ended_ms.is_some() { known } else { drill } };
    }
    insert(&mut history.drills, MAX_DRILLS, drill, |drill| (drill.started_ms, drill.id.clone()), |_, _| ());
}

/// Inserts into a sorted list, or combines with the item that has the same key. Keeps the last `limit` items.
fn insert<T, K: Ord>(list: &mut Vec<T>, limit: usize, new: T, key: impl Fn(&T) -> K, combine: impl FnOnce(&mut T, T)) {
    match list.binary_search_by_key(&key(&new), &key) {
        Ok(position) => combine(&mut list[position], new),
        Err(position) => list.insert(position, new),
    }
    list.drain(..list.len().saturating_sub(limit));
}

#[cfg(test)]
mod tests {
    use antfarm_model::{GraphNo, LogIndex, NodeNo};
    use antfarm_scheduler::{Instances, Position, RestorePlan};

    use super::*;

    /// Applies an entry in which five instances succeed.
    fn apply(recorder: &Recorder, index: u64, at_ms: u64) {
        let instances = Instances { graph: GraphNo(1), node: NodeNo(0), start: 0, len: 5 };
        let event = Event::Instances {
            instances,
            from: InstanceState::Running,
            state: InstanceState::Succeeded,
            attempt: None,
        };
        let position = Position { term: 1, index: LogIndex(index) };
        recorder.applied(
            &Outcome { position, answers: Vec::new(), events: vec![event] },
            WallTime(at_ms),
            ByClass::default(),
        );
    }

    #[test]
    fn a_log_entry_is_counted_once_whether_it_is_applied_before_or_after_merging_a_peers_history() {
        let (peer, entries) = (Recorder::default(), [(1, 1_100), (2, 1_900), (3, 2_000), (4, 2_500)]);
        entries[..3].iter().for_each(|(index, at)| apply(&peer, *index, *at));
        for replayed in 0..=entries.len() {
            let own = Recorder::default();
            entries[..replayed].iter().for_each(|(index, at)| apply(&own, *index, *at));
            own.merge(peer.current());
            entries[replayed..].iter().for_each(|(index, at)| apply(&own, *index, *at));
            let counts: Vec<_> = own.current().samples.iter().map(|one| (one.at_ms, one.succeeded)).collect();
            assert_eq!(counts, [(1_000, 10), (2_000, 10)], "{replayed} replayed");
        }
    }

    #[test]
    fn leader_records_far_apart_in_one_epoch_merge_only_if_another_record_covers_the_gap() {
        let seen = |since_ms, until_ms| LeaderRecord { epoch: 1, member: 1, since_ms, until_ms };
        let recorder = Recorder::default();
        let add = |leaders| recorder.merge(History { leaders, ..History::default() });
        add(vec![seen(0, 0), seen(1_000, 1_000), seen(20_000, 20_000)]);
        assert_eq!(recorder.current().leaders, [seen(0, 1_000), seen(20_000, 20_000)]);
        add(vec![seen(500, 19_500)]);
        assert_eq!(recorder.current().leaders, [seen(0, 20_000)]);
        let next = LeaderRecord { epoch: 2, ..seen(21_000, 22_000) };
        add(vec![seen(60_000, 60_000), next.clone()]);
        assert_eq!(recorder.current().leaders, [seen(0, 20_000), next]);
    }

    #[test]
    fn no_epoch_is_recorded_by_an_empty_queen_or_before_a_restore_is_activated() {
        let restored =
            State::new(0).into_restored_assuming(RestorePlan { seed: [1, 2], fence_above: 0 }, antfarm_model::Span(0));
        assert!(restored.applied().index.0 > 0);
        assert_eq!([State::new(0), restored].map(|state| known_epoch(&state, 9)), [None, None]);
    }

    #[test]
    fn history_keeps_only_the_latest_300_samples() {
        let recorder = Recorder::default();
        (1..=1_000).for_each(|second| apply(&recorder, second, second * 1_000));
        let samples = recorder.current().samples;
        assert_eq!((samples.len(), samples[0].at_ms), (MAX_SAMPLES, 701_000));
    }
}
