//! Polls each queen's metrics, state digest, members and foragers.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;
use std::time::Duration;

use serde_json::Value;

use crate::history::{ForagerSeen, Membership, Progress, QueenStatus, RecordWriter, What, metric};
use crate::real::harness::Harness;

/// The interval between reads of a queen's metrics.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// One in this many polls also reads the state digest and the foragers.
const DIGEST_PERIOD: usize = 4;

/// The request timeout, which limits the wait for a paused queen.
const TIMEOUT: Duration = Duration::from_millis(700);

/// Polls a queen while it is a member, until the run ends.
pub(in crate::real) fn poll(harness: &Harness<'_>, queen: u16) {
    let mut records = harness.recorder.writer(format!("poll-{queen}"));
    let mut voters = BTreeSet::new();
    for poll_number in 0_usize.. {
        if !harness.is_open() {
            return;
        }
        if !harness.cluster.queens().contains(&queen) {
            std::thread::sleep(POLL_INTERVAL);
            continue;
        }
        status(harness, queen, &mut records);
        if poll_number.is_multiple_of(DIGEST_PERIOD) {
            let stable_from = || harness.voters_stable_from.load(Ordering::Acquire);
            let (before, cluster) = (stable_from(), position(harness, queen, &mut records));
            let is_stable = |cluster: &Value| cluster["applied_index"].as_u64() >= Some(before.max(stable_from()));
            // With repairs, the logs give the exact configurations.
            if let Some(cluster) = cluster.filter(is_stable).filter(|_| !harness.cluster.setup.repairs) {
                members(queen, &cluster, &mut voters, &mut records);
            }
            foragers(harness, queen, &mut records);
        }
        std::thread::sleep(POLL_INTERVAL);
    }
}

/// Sends a GET, and returns the queen's start count, the log index and the body. `None` if the request fails or the
/// queen restarts meanwhile.
fn get(harness: &Harness<'_>, queen: u16, path: &str) -> Option<(u32, u64, String)> {
    let life = harness.cluster.start_count(queen);
    let answer = harness.cluster.http(queen).within(TIMEOUT).get(path).ok()?;
    let index = answer.headers.get("antfarm-index")?.parse().ok()?;
    let same = answer.status == 200 && life == harness.cluster.start_count(queen);
    same.then_some((life, index, answer.body))
}

fn status(harness: &Harness<'_>, queen: u16, records: &mut RecordWriter<'_>) {
    let Some((life, _, metrics)) = get(harness, queen, "/metrics") else { return };
    if let Some(status) = QueenStatus::read(queen, life, &metrics) {
        records.write(What::Status(status));
        let number = |name| metric(&metrics, name);
        if let (Some(applied), Some(committed)) = (number("antfarm_applied_index"), number("antfarm_commit_index")) {
            let (purged, snapshot, last) = (None, None, None); // not exposed as metrics
            records.write(What::Progress(Progress {
                queen,
                life,
                term: status.epoch,
                purged,
                snapshot,
                applied,
                committed,
                last,
            }));
        }
    }
}

/// Records a queen's applied index and state digest, and returns its whole cluster status.
pub(in crate::real) fn position(harness: &Harness<'_>, queen: u16, records: &mut RecordWriter<'_>) -> Option<Value> {
    let (life, _, body) = get(harness, queen, "/v1/cluster?consistency=stale")?;
    let cluster: Value = serde_json::from_str(&body).ok()?;
    let (applied, digest) = (cluster["applied_index"].as_u64()?, cluster["state_digest"].as_str()?.to_owned());
    records.write(What::Position { queen, life, applied, digest });
    Some(cluster)
}

/// Records the voters if they have changed since the last poll.
fn members(queen: u16, cluster: &Value, former: &mut BTreeSet<u16>, records: &mut RecordWriter<'_>) {
    let voters = voters(cluster);
    let Some(index) = cluster["applied_index"].as_u64().filter(|_| !voters.is_empty() && voters != *former) else {
        return;
    };
    former.clone_from(&voters);
    records.write(What::Members { queen, membership: Membership { index, voters: vec![voters] } });
}

/// The voters in a cluster status.
pub(in crate::real) fn voters(cluster: &Value) -> BTreeSet<u16> {
    let members = cluster["members"].as_array().into_iter().flatten().filter(|member| member["voter"] == true);
    members.filter_map(|member| member["id"].as_u64()?.try_into().ok()).collect()
}

/// The number of ready foragers, or `None` if the queen does not respond or knows no leader.
pub(super) fn ready_foragers(harness: &Harness<'_>, queen: u16) -> Option<usize> {
    let (_, _, body) = get(harness, queen, "/v1/foragers")?;
    let page: Value = serde_json::from_str(&body).ok()?;
    Some(page["foragers"].as_array()?.iter().filter(|one| one["state"] == "ready").count())
}

fn foragers(harness: &Harness<'_>, queen: u16, records: &mut RecordWriter<'_>) {
    let Some((_, index, body)) = get(harness, queen, "/v1/foragers") else { return };
    let Ok(page) = serde_json::from_str::<Value>(&body) else { return };
    records.write(What::Foragers { index, foragers: ForagerSeen::read_all(&page) });
}
