//! The events of one log entry, stored without an allocation for each.

use std::ops::Range;

use antfarm_model::LogIndex;
use antfarm_scheduler::{Event, Subjects};

use super::document::ResolvedEvent;

/// Events with copies of their names, so that they can be sent even after their graphs or foragers are removed.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct EntryEvents {
    pub(crate) index: LogIndex,
    rows: Box<[Row]>,
    text: Box<str>,
}

#[derive(Debug, PartialEq, Eq)]
struct Row {
    event: Event,
    /// Where `text` has the graph, the node, the forager and the author. An empty range means none.
    names: [Range<u32>; 4],
    is_array: bool,
}

impl EntryEvents {
    pub(crate) fn new(subjects: &Subjects, index: LogIndex, events: &[Event]) -> Self {
        let (mut rows, mut text) = (Vec::with_capacity(events.len()), String::new());
        let (mut author, mut latest) = (None, <[Range<u32>; 4]>::default());
        for event in events {
            if let Event::Author(next) = event {
                author = next.as_ref();
            }
            let Some(resolved) = ResolvedEvent::new(subjects, index, event, author) else { continue };
            let names = [resolved.graph, resolved.node, resolved.forager, resolved.by];
            let names =
                std::array::from_fn(|at| names[at].map_or(0..0, |name| store(&mut text, &mut latest[at], name)));
            rows.push(Row { event: event.clone(), names, is_array: resolved.is_array });
        }
        Self { index, rows: rows.into(), text: text.into() }
    }

    pub(crate) fn iter(&self) -> impl DoubleEndedIterator<Item = ResolvedEvent<'_>> {
        self.iter_from(0)
    }

    /// The events after the first `skipped`, which must not exceed their number.
    pub(crate) fn iter_from(&self, skipped: usize) -> impl DoubleEndedIterator<Item = ResolvedEvent<'_>> {
        self.rows[skipped..].iter().map(|Row { event, names, is_array }| {
            let [graph, node, forager, by] = names.each_ref().map(|range| name_at(&self.text, range));
            ResolvedEvent { index: self.index, graph, node, is_array: *is_array, forager, event, by }
        })
    }

    pub(super) fn len(&self) -> usize {
        self.rows.len()
    }

    /// Memory use in bytes, without what the events share with the state.
    pub(super) fn bytes(&self) -> usize {
        size_of::<Self>() + size_of_val(&*self.rows) + self.text.len()
    }
}

/// Appends `name` to `text`, unless it equals the `latest` name of its kind.
fn store(text: &mut String, latest: &mut Range<u32>, name: &str) -> Range<u32> {
    if name_at(text, latest) != Some(name) {
        // An entry with so much text is evicted before it can be read.
        let offset = |length: usize| u32::try_from(length).unwrap_or(u32::MAX);
        *latest = offset(text.len())..offset(text.len() + name.len());
        text.push_str(name);
    }
    latest.clone()
}

fn name_at<'a>(text: &'a str, range: &Range<u32>) -> Option<&'a str> {
    text.get(range.start as usize..range.end as usize).filter(|name| !name.is_empty())
}

#[cfg(test)]
mod tests {
    use antfarm_model::{GraphNo, Name};

    use super::*;

    #[test]
    fn events_keep_their_own_names_and_share_repeated_ones() {
        let name = |name| Name::new(name).expect("a name");
        let removed = |id| Event::GraphRemoved { graph: GraphNo(1), id: name(id) };
        let tool = Event::Tool { name: name("t") };
        let events =
            [removed("g"), Event::Author(Some(name("ci"))), tool, removed("g"), Event::Author(None), removed("h")];
        let entry = EntryEvents::new(&Subjects::default(), LogIndex(1), &events);
        let names: Vec<_> = entry.iter().map(|event| (event.graph, event.by)).collect();
        assert_eq!(names, [(Some("g"), None), (None, Some("ci")), (Some("g"), Some("ci")), (Some("h"), None)]);
        assert_eq!(&*entry.text, "gcih");
    }
}
