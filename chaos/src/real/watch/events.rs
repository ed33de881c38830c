//! Follows the event stream, and resumes it at the next queen when a connection breaks.

use std::time::{Duration, Instant};

use antfarm_testkit::{Events, NoEvents};

use crate::history::{Event, RecordWriter, What};
use crate::real::harness::Harness;

/// The read timeout. A live stream sends a keep-alive every 5 s.
const READ_TIMEOUT: Duration = Duration::from_secs(7);

/// The interval between connection attempts.
const RETRY_INTERVAL: Duration = Duration::from_millis(100);

/// If no queen can serve the next events for this long, the reader records a gap and skips them.
const GONE_AFTER: Duration = Duration::from_secs(4);

/// A reader's position in the event stream.
struct Position {
    queen: u16,
    after: u64,
    /// Set while queens refuse to stream from this position. Holds the time of the first refusal, and the lowest index
    /// after which any queen can stream events.
    refused: Option<(Instant, u64)>,
}

/// Reads events until the run ends, starting at the queen whose id is `number`.
pub(in crate::real) fn read_events(harness: &Harness<'_>, number: u16) {
    let mut records = harness.recorder.writer(format!("watch-{number}"));
    let mut place = Position { queen: number, after: 0, refused: None };
    while harness.is_open() {
        let http = harness.cluster.http(place.queen).within(READ_TIMEOUT);
        match Events::after(http, place.after) {
            Ok(events) => {
                records.write(What::Stream { queen: place.queen, after: place.after });
                place.refused = None;
                place.after = read_stream(harness, &mut records, events, place.after);
            }
            Err(error) => {
                if let Some(oldest) = error.downcast_ref::<NoEvents>().and_then(oldest) {
                    place.refuse(oldest, &mut records);
                }
                std::thread::sleep(RETRY_INTERVAL);
            }
        }
        place.queen = harness.cluster.queen_after(place.queen);
    }
}

impl Position {
    /// Handles a refusal from a queen that can stream only the events after `oldest`. Once refusals have lasted for
    /// `GONE_AFTER`, records a gap and skips to the lowest `oldest` that any queen reported.
    fn refuse(&mut self, oldest: u64, records: &mut RecordWriter<'_>) {
        let (since, least) = *self.refused.get_or_insert((Instant::now(), oldest));
        let least = least.min(oldest);
        self.refused = Some((since, least));
        if since.elapsed() > GONE_AFTER {
            records.write(What::Gap { after: self.after, resumed_after: least });
            self.after = least;
            self.refused = None;
        }
    }
}

/// Records a stream's entries until it ends. Returns the index to resume after, so a partial entry is read again.
fn read_stream(harness: &Harness<'_>, records: &mut RecordWriter<'_>, mut stream: Events, after: u64) -> u64 {
    let mut entry = Vec::new();
    let mut upto = after;
    while harness.is_open() {
        let Ok(document) = stream.next_event() else { break };
        let Some(index) = document["index"].as_u64() else { break };
        let Ok(event) = serde_json::from_value::<Event>(document) else { break };
        entry.push(event);
        if stream.last_id() == index {
            records.write(What::Entry { index, events: std::mem::take(&mut entry) });
            upto = index;
        }
    }
    if entry.is_empty() && stream.last_id() > upto {
        upto = stream.last_id();
    }
    records.write(What::Read { upto });
    upto
}

/// The oldest index after which the queen can stream events, parsed from its 410 response.
fn oldest(refusal: &NoEvents) -> Option<u64> {
    let (_, behind) = refusal.problem.split_once("since=").filter(|_| refusal.status == 410)?;
    behind.split(|c: char| !c.is_ascii_digit()).next()?.parse().ok()
}
