//! S27: every reader receives the same events in log order, with no gaps except those that the API reports.

use super::Violation;
use crate::history::Evidence;

const PROPERTY: &str = "S27 events";

pub(super) fn check(evidence: &Evidence) -> Result<(), Violation> {
    for (name, reader) in &evidence.log.readers {
        if let Some(error) = reader.order_errors.first() {
            return Err(Violation::new(PROPERTY, format!("{name}: {error}")));
        }
        for (index, events) in &evidence.log.entries {
            let read = reader.entries.get(index);
            if reader.coverage.has(*index) && read != Some(events) {
                let what = format!("of entry {index} {name} got {read:?}, another reader {events:?}");
                return Err(Violation::new(PROPERTY, what));
            }
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use crate::checkers::sample::{assert_violates, change, sample_with};
    use crate::history::What;

    #[test]
    fn an_event_stream_that_skips_a_log_entry_violates_s27() {
        assert_violates(
            "S27",
            &sample_with(|sample| {
                sample.readers[1].remove(&14);
            }),
        );
    }

    #[test]
    fn an_event_stream_that_repeats_a_log_entry_violates_s27() {
        assert_violates(
            "S27",
            &sample_with(|sample| {
                let events = vec![change("g1", "write", "assigned", Some(10))];
                sample.add("watch-1", What::Entry { index: 10, events });
            }),
        );
    }
}
