//! Buffers recent events in log order for the event stream. Every queen fills its own buffer as it applies entries.

mod count;
mod document;
mod entry;
mod ring;

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use antfarm_api::views::ByClass;
use antfarm_env::Env;
use antfarm_model::{GraphNo, LogIndex};
use antfarm_replication::{Gap, Leadership, Outcomes, QueueLength, Replica};
use antfarm_scheduler::{Event, Outcome};
use tokio::sync::watch;

use crate::history::Recorder;
use crate::metrics::Metrics;

pub(crate) use entry::EntryEvents;
pub(crate) use ring::Evicted;
use ring::{Cursor, Ring};

/// Number of events added to the metrics per acquisition of the state lock. One entry can have a million events.
const EVENTS_PER_LOCK: usize = 1_024;

/// How long a scrape waits for the counters to catch up with the state.
const COUNTING_TIMEOUT: Duration = Duration::from_secs(5);

/// A cheap handle to the events of one queen.
#[derive(Clone)]
pub(crate) struct Events(Arc<Parts>);

struct Parts {
    ring: Mutex<Ring>,
    /// The log index of the last entry whose events were added to the ring.
    head: watch::Sender<LogIndex>,
    /// Wakes the requests that wait for a graph to finish.
    waiters: Mutex<BTreeMap<GraphNo, watch::Sender<()>>>,
    sweep_above: AtomicUsize,
}

/// Reads events from a position onwards. Fails once the next events have been evicted.
pub(crate) struct EventReader {
    events: Events,
    head: watch::Receiver<LogIndex>,
    cursor: Cursor,
}

impl Events {
    /// Spawns the task that buffers the events of all entries applied from now on, up to `max_bytes`.
    pub(crate) fn start(env: &Env, replica: &Replica, metrics: Metrics, history: Recorder, max_bytes: usize) -> Self {
        let outcomes = replica.outcomes();
        let events = Self::new(replica.read(|state| state.applied().index), max_bytes);
        env.spawn(feed(events.clone(), replica.clone(), outcomes, metrics, history));
        events
    }

    fn new(floor: LogIndex, max_bytes: usize) -> Self {
        let ring = Mutex::new(Ring::new(floor, max_bytes));
        let head = watch::Sender::new(floor);
        Self(Arc::new(Parts { ring, head, waiters: Mutex::default(), sweep_above: AtomicUsize::new(0) }))
    }

    /// The log index of the last entry whose events were buffered.
    pub(crate) fn head(&self) -> LogIndex {
        *self.0.head.borrow()
    }

    /// Waits until the metrics count the events up to `index`. They are counted after `apply`, by another task.
    pub(crate) async fn counted(&self, index: LogIndex) {
        let mut head = self.0.head.subscribe();
        // After the timeout, late counters are better than none.
        let _ = tokio::time::timeout(COUNTING_TIMEOUT, head.wait_for(|head| *head >= index)).await;
    }

    /// Returns a reader of the events after `index`. This queen need not have applied `index` yet.
    pub(crate) fn after(&self, index: LogIndex) -> Result<EventReader, Evicted> {
        let head = self.0.head.subscribe();
        let cursor = self.with_ring(|ring| ring.after(index))?;
        Ok(EventReader { events: self.clone(), head, cursor })
    }

    /// Returns a receiver that wakes when the graph finishes or is removed, or when events were skipped. To avoid a
    /// missed wakeup, subscribe before reading the state.
    pub(crate) fn watch_graph(&self, graph: GraphNo) -> watch::Receiver<()> {
        let mut waiters = self.0.waiters.lock().unwrap_or_else(PoisonError::into_inner);
        // Abandoned entries are removed only as the map doubles, so that a wait costs no more beside many others.
        if waiters.len() > self.0.sweep_above.load(Ordering::Relaxed) {
            waiters.retain(|_, waiter| waiter.receiver_count() > 0);
            self.0.sweep_above.store(2 * waiters.len(), Ordering::Relaxed);
        }
        waiters.entry(graph).or_insert_with(|| watch::Sender::new(())).subscribe()
    }

    /// All buffered events, oldest first.
    pub(crate) fn buffered(&self) -> Vec<Arc<EntryEvents>> {
        self.with_ring(|ring| ring.all())
    }

    /// The size of the buffer, in events and in bytes.
    pub(crate) fn queues(&self) -> [QueueLength; 2] {
        self.with_ring(|ring| ring.lengths())
    }

    fn with_ring<T>(&self, f: impl FnOnce(&mut Ring) -> T) -> T {
        f(&mut self.0.ring.lock().unwrap_or_else(PoisonError::into_inner))
    }

    fn publish(&self, entry: EntryEvents) {
        let index = entry.index;
        self.with_ring(|ring| ring.push(entry));
        self.0.head.send_replace(index);
    }

    /// Records a gap up to `index`: empties the buffer, invalidates all readers and wakes all waiters.
    fn record_gap(&self, index: LogIndex) {
        self.with_ring(|ring| *ring = ring.emptied(index));
        self.0.head.send_replace(index);
        self.0.waiters.lock().unwrap_or_else(PoisonError::into_inner).clear();
    }

    /// Wakes the waiters of finished or removed graphs by dropping their senders.
    fn wake_waiters(&self, outcome: &Outcome) {
        let ended = outcome.events.iter().filter_map(|event| match event {
            Event::Graph { graph, finished: true, .. } | Event::GraphRemoved { graph, .. } => Some(graph),
            Event::Graph { .. }
            | Event::Instances { .. }
            | Event::Rejected { .. }
            | Event::Forager { .. }
            | Event::ForagerForgotten { .. }
            | Event::Drill { .. }
            | Event::Schedule { .. }
            | Event::Access(_)
            | Event::Author(_)
            | Event::Tool { .. } => None,
        });
        let mut waiters = self.0.waiters.lock().unwrap_or_else(PoisonError::into_inner);
        for graph in ended {
            waiters.remove(graph);
        }
    }
}

impl EventReader {
    /// Waits for the next events. Returns the complete events of one or more entries, in order.
    pub(crate) async fn next(&mut self) -> Result<Vec<Arc<EntryEvents>>, Evicted> {
        loop {
            self.head.borrow_and_update();
            let events = self.events.with_ring(|ring| ring.read(&mut self.cursor))?;
            if !events.is_empty() {
                return Ok(events);
            }
            if self.head.changed().await.is_err() {
                return Err(Evicted { oldest: self.events.head() });
            }
        }
    }
}

async fn feed(events: Events, replica: Replica, mut outcomes: Outcomes, metrics: Metrics, history: Recorder) {
    let leadership = replica.leadership();
    loop {
        match outcomes.next_with_subjects().await {
            Ok((outcome, ..)) if outcome.position.index <= events.head() => {}
            Ok((outcome, at, subjects)) => {
                let leads = matches!(*leadership.borrow(), Leadership::Leading { .. });
                let mut ready = ByClass::default();
                for some in outcome.events.chunks(EVENTS_PER_LOCK) {
                    replica.read(|state| {
                        ready = ByClass::new(|class| state.ready_count(class));
                        if leads {
                            count::count(state, some, &metrics);
                        }
                    });
                }
                history.applied(&outcome, at, ready);
                events.publish(EntryEvents::new(&subjects, outcome.position.index, &outcome.events));
                events.wake_waiters(&outcome);
            }
            Err(Gap::Installed(index)) => events.record_gap(index),
            Err(Gap::Lagged(missed)) => {
                tracing::warn!(missed, "the event stream fell behind; subscribers must read the state again");
                events.record_gap(replica.read(|state| state.applied().index));
            }
            Err(Gap::Stopped) => {
                events.record_gap(LogIndex(u64::MAX));
                return;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_scrape_waits_until_the_applied_entries_are_counted() {
        let events = Events::new(LogIndex(10), 1 << 20);
        let mut counted = Box::pin(events.counted(LogIndex(12)));
        events.publish(EntryEvents::new(&antfarm_scheduler::Subjects::default(), LogIndex(11), &[]));
        assert_eq!((&mut counted).now_or_never(), None);
        events.publish(EntryEvents::new(&antfarm_scheduler::Subjects::default(), LogIndex(12), &[]));
        assert_eq!(counted.now_or_never(), Some(()));
    }

    #[tokio::test]
    async fn reading_events_that_an_installed_snapshot_skipped_returns_an_evicted_error() {
        let events = Events::new(LogIndex(10), 1 << 20);
        let mut reader = events.after(LogIndex(10)).expect("it is kept");
        let (read, ()) = tokio::join!(reader.next(), async { events.record_gap(LogIndex(50)) });
        assert_eq!(read, Err(Evicted { oldest: LogIndex(50) }));
        assert_eq!(events.after(LogIndex(49)).err(), Some(Evicted { oldest: LogIndex(50) }));
        assert!(events.after(LogIndex(50)).is_ok());
    }
}
