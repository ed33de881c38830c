//! Observers that use the API: event stream readers, and pollers of each queen's status.

use std::time::Duration;

use antfarm_client::{Answer, Ask, ClientError, EventStream};
use serde_json::Value;

use super::collector::RecordWriter;
use super::harness::{Harness, TIMEOUT};
use crate::history::{Event, ForagerSeen, QueenStatus, What};

/// The interval between polls of a queen's metrics.
const POLL_INTERVAL: Duration = Duration::from_millis(600);

/// The state digest and the forager list are read once in this many polls.
const DIGEST_PERIOD: usize = 3;

/// The timeout of a poll, so that a paused queen does not block the poller.
const POLL_TIMEOUT: Duration = Duration::from_millis(700);

/// The delay before a reader reopens a failed stream.
const RETRY_INTERVAL: Duration = Duration::from_millis(100);

/// Reads events until the run ends, starting at the queen whose id is `number`.
pub(super) async fn read_events(harness: Harness, number: u16) {
    let mut records = harness.collector.writer(format!("watch-{number}"));
    let queens: Vec<u16> = harness.queens_from(number).collect();
    let mut after = 0;
    while harness.is_open() {
        let mut stream = harness.client(&queens, TIMEOUT).events(Some(after), None);
        records.write(What::Stream { queen: number, after });
        let error = follow(&harness, &mut records, &mut stream, &mut after).await;
        if let Some(oldest) = oldest(error.as_ref()) {
            records.write(What::Gap { after, resumed_after: oldest });
            after = oldest;
        }
        tokio::time::sleep(RETRY_INTERVAL).await;
    }
}

/// Records the stream's events, one record per log entry, until the stream fails or the run ends.
async fn follow(
    harness: &Harness,
    records: &mut RecordWriter,
    stream: &mut EventStream,
    after: &mut u64,
) -> Option<ClientError> {
    let mut entry: Vec<Event> = Vec::new();
    while harness.is_open() {
        // An entry's events arrive together, so the entry is complete once no event is immediately available.
        let wait = if entry.is_empty() { TIMEOUT } else { Duration::ZERO };
        match tokio::time::timeout(wait, stream.next()).await {
            Ok(Ok(event)) => {
                if event.index != *after && !entry.is_empty() {
                    records.write(What::Entry { index: *after, events: std::mem::take(&mut entry) });
                }
                *after = event.index;
                entry.push(serde_json::from_value(event.document).ok()?);
            }
            Ok(Err(error)) => return Some(error),
            Err(_) if entry.is_empty() => {}
            Err(_) => records.write(What::Entry { index: *after, events: std::mem::take(&mut entry) }),
        }
    }
    None
}

/// The oldest index to resume after, parsed from a 410 response.
fn oldest(error: Option<&ClientError>) -> Option<u64> {
    let Some(ClientError::Refused(problem)) = error else { return None };
    let (_, behind) = problem.detail.split_once("since=").filter(|_| problem.status == 410)?;
    behind.split(|c: char| !c.is_ascii_digit()).next()?.parse().ok()
}

/// Records a queen's status, state digest and forager list until the run ends.
pub(super) async fn poll(harness: Harness, queen: u16) {
    let mut records = harness.collector.writer(format!("poll-{queen}"));
    for poll_number in 0_usize.. {
        if !harness.is_open() {
            return;
        }
        status(&harness, queen, &mut records).await;
        if poll_number.is_multiple_of(DIGEST_PERIOD) {
            position(&harness, queen, &mut records).await;
            foragers(&harness, queen, &mut records).await;
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Reads a path from a queen. `None` if the request fails or the queen restarted meanwhile.
async fn get(harness: &Harness, queen: u16, path: &str) -> Option<(u32, Answer)> {
    let life = harness.start_count(queen);
    let answer = harness.client(&[queen], POLL_TIMEOUT).ask(&Ask::read(path)).await.ok()?;
    (life == harness.start_count(queen)).then_some((life, answer))
}

async fn status(harness: &Harness, queen: u16, records: &mut RecordWriter) {
    let Some((life, answer)) = get(harness, queen, "/metrics").await else { return };
    if let Some(status) = QueenStatus::read(queen, life, &answer.text()) {
        records.write(What::Status(status));
    }
}

/// Records a queen's applied index and state digest, and returns the whole response.
pub(super) async fn position(harness: &Harness, queen: u16, records: &mut RecordWriter) -> Option<Value> {
    let (life, answer) = get(harness, queen, "/v1/cluster?consistency=stale").await?;
    let cluster: Value = answer.json().ok()?;
    let (applied, digest) = (cluster["applied_index"].as_u64()?, cluster["state_digest"].as_str()?.to_owned());
    records.write(What::Position { queen, life, applied, digest });
    Some(cluster)
}

async fn foragers(harness: &Harness, queen: u16, records: &mut RecordWriter) {
    let Some((_, answer)) = get(harness, queen, "/v1/foragers").await else { return };
    let (Some(index), Ok(page)) = (answer.index, answer.json::<Value>()) else { return };
    records.write(What::Foragers { index, foragers: ForagerSeen::read_all(&page) });
}
