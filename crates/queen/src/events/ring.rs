//! A ring buffer of recent events, bounded by count and by size.

use std::collections::VecDeque;
use std::sync::Arc;

use antfarm_model::LogIndex;
use antfarm_replication::QueueLength;

use super::entry::EntryEvents;

/// Maximum number of buffered events. Beyond it, the oldest are evicted.
const MAX_EVENTS: usize = 65_536;

/// A read stops at the first log entry boundary after this many events.
const READ_EVENTS: usize = 512;

/// The requested events were evicted, or this queen never had them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Evicted {
    /// The lowest log index from which a reader can start.
    pub(crate) oldest: LogIndex,
}

/// A reader's position in a [`Ring`].
#[derive(Debug)]
pub(super) struct Cursor {
    /// The sequence number of the next entry, counted from the start of the process.
    next: u64,
    /// Events up to this log index are skipped.
    after: LogIndex,
}

/// The events of the most recent log entries.
pub(super) struct Ring {
    entries: VecDeque<Arc<EntryEvents>>,
    events: usize,
    bytes: usize,
    max_bytes: usize,
    /// The sequence number of the first buffered entry.
    first: u64,
    /// Events up to this log index may be missing.
    floor: LogIndex,
}

impl Ring {
    pub(super) fn new(floor: LogIndex, max_bytes: usize) -> Self {
        Self { entries: VecDeque::new(), events: 0, bytes: 0, max_bytes, first: 0, floor }
    }

    /// Returns an empty ring in which every existing cursor fails with `Evicted`.
    pub(super) fn emptied(&self, floor: LogIndex) -> Self {
        Self { first: self.first + self.entries.len() as u64 + 1, ..Self::new(floor, self.max_bytes) }
    }

    pub(super) fn push(&mut self, entry: EntryEvents) {
        if entry.len() == 0 {
            return;
        }
        self.events += entry.len();
        self.bytes += entry.bytes();
        self.entries.push_back(Arc::new(entry));
        while self.events > MAX_EVENTS || self.bytes > self.max_bytes {
            let Some(oldest) = self.entries.pop_front() else { break };
            self.events -= oldest.len();
            self.bytes -= oldest.bytes();
            self.first += 1;
            self.floor = oldest.index;
        }
    }

    pub(super) fn all(&self) -> Vec<Arc<EntryEvents>> {
        self.entries.iter().cloned().collect()
    }

    /// The size of the buffer, in events and in bytes.
    pub(super) fn lengths(&self) -> [QueueLength; 2] {
        [
            QueueLength { name: "events", length: self.events, limit: MAX_EVENTS },
            QueueLength { name: "bytes of events", length: self.bytes, limit: self.max_bytes },
        ]
    }

    /// Returns a cursor at the first event after log index `index`.
    pub(super) fn after(&self, index: LogIndex) -> Result<Cursor, Evicted> {
        if index < self.floor {
            return Err(self.evicted());
        }
        let passed = self.entries.partition_point(|entry| entry.index <= index);
        Ok(Cursor { next: self.first + passed as u64, after: index })
    }

    /// Returns the next events, never splitting those of one log entry, and advances the cursor. The list is empty if
    /// there are none yet.
    pub(super) fn read(&self, cursor: &mut Cursor) -> Result<Vec<Arc<EntryEvents>>, Evicted> {
        let skipped = cursor.next.checked_sub(self.first).and_then(|skipped| usize::try_from(skipped).ok());
        let skipped = skipped.ok_or(self.evicted())?;
        let (mut read, mut events) = (Vec::new(), 0);
        for entry in self.entries.iter().skip(skipped) {
            if events >= READ_EVENTS {
                break;
            }
            cursor.next += 1;
            if entry.index > cursor.after {
                events += entry.len();
                read.push(Arc::clone(entry));
            }
        }
        Ok(read)
    }

    fn evicted(&self) -> Evicted {
        Evicted { oldest: self.floor }
    }
}

#[cfg(test)]
mod tests {
    use antfarm_model::{GraphNo, Name};
    use antfarm_scheduler::{Event, Subjects};

    use super::*;

    const MAX_BYTES: usize = 16 << 20;

    fn entry(index: u64, graphs: &[&str]) -> EntryEvents {
        let removed = |id: &&str| Event::GraphRemoved { graph: GraphNo(1), id: Name::new(id).expect("a name") };
        EntryEvents::new(&Subjects::default(), LogIndex(index), &graphs.iter().map(removed).collect::<Vec<_>>())
    }

    fn texts(read: Result<Vec<Arc<EntryEvents>>, Evicted>) -> Vec<String> {
        let entries = read.expect("nothing is gone");
        entries.iter().flat_map(|entry| entry.iter()).filter_map(|event| event.graph.map(str::to_owned)).collect()
    }

    #[test]
    fn a_reader_gets_only_events_after_its_position() {
        let mut ring = Ring::new(LogIndex(10), MAX_BYTES);
        ring.push(entry(11, &["a", "b"]));
        ring.push(entry(13, &["c"]));
        let mut cursor = ring.after(LogIndex(11)).expect("it is kept");
        assert_eq!(texts(ring.read(&mut cursor)), ["c"]);
        assert!(texts(ring.read(&mut cursor)).is_empty());
        ring.push(entry(14, &["d"]));
        assert_eq!(texts(ring.read(&mut cursor)), ["d"]);
    }

    #[test]
    fn a_reader_that_starts_at_a_future_log_index_gets_only_events_after_that_index() {
        let mut ring = Ring::new(LogIndex(10), MAX_BYTES);
        let mut cursor = ring.after(LogIndex(12)).expect("it will come");
        ring.push(entry(12, &["known"]));
        assert!(texts(ring.read(&mut cursor)).is_empty());
        ring.push(entry(13, &["new"]));
        assert_eq!(texts(ring.read(&mut cursor)), ["new"]);
    }

    #[test]
    fn reading_from_before_the_oldest_buffered_event_returns_an_evicted_error() {
        let ring = Ring::new(LogIndex(10), MAX_BYTES);
        assert_eq!(ring.after(LogIndex(9)).err(), Some(Evicted { oldest: LogIndex(10) }));
        assert!(ring.after(LogIndex(10)).is_ok());
    }

    #[test]
    fn a_full_ring_drops_old_events_and_a_reader_that_missed_them_gets_an_evicted_error() {
        let mut ring = Ring::new(LogIndex(0), MAX_BYTES);
        let mut slow = ring.after(LogIndex(0)).expect("it is kept");
        for index in 1..=MAX_EVENTS as u64 + 10 {
            ring.push(entry(index, &["x"]));
        }
        assert_eq!(ring.events, MAX_EVENTS);
        assert_eq!(ring.read(&mut slow), Err(Evicted { oldest: LogIndex(10) }));
        let id = Name::new(&"x".repeat(Name::MAX_LENGTH)).expect("a name");
        let large = [Event::Author(Some(id.clone())), Event::GraphRemoved { graph: GraphNo(1), id }];
        let large = |index| EntryEvents::new(&Subjects::default(), LogIndex(index), &large);
        (70_000..70_000 + MAX_EVENTS as u64).for_each(|index| ring.push(large(index)));
        assert_eq!(ring.events, MAX_BYTES / large(0).bytes());
    }

    #[test]
    fn a_read_never_splits_the_events_of_an_entry() {
        let mut ring = Ring::new(LogIndex(0), MAX_BYTES);
        let many = READ_EVENTS + 100;
        ring.push(entry(1, &vec!["x"; many]));
        ring.push(entry(2, &["y"]));
        let mut cursor = ring.after(LogIndex(0)).expect("it is kept");
        assert_eq!(texts(ring.read(&mut cursor)).len(), many);
        assert_eq!(texts(ring.read(&mut cursor)), ["y"]);
    }

    #[test]
    fn an_existing_cursor_gets_an_evicted_error_after_the_ring_is_emptied_and_skips_ahead() {
        let mut ring = Ring::new(LogIndex(0), MAX_BYTES);
        let mut cursor = ring.after(LogIndex(0)).expect("it is kept");
        ring = ring.emptied(LogIndex(50));
        assert_eq!(ring.read(&mut cursor), Err(Evicted { oldest: LogIndex(50) }));
    }
}
