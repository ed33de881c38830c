//! Compares listings of the S3 server with the results that the cluster shows (S41).
//!
//! Listings alternate with linearizable reads. A result that the reads before and after a listing both show was
//! committed throughout that listing, so its outputs must be in it.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::Context;
use serde_json::Value;

use crate::history::{Document, ObjectEvent, RecordWriter, Step, What};
use crate::real::harness::{Harness, TIMEOUT};
use crate::real::store::Store;

const POLL_INTERVAL: Duration = Duration::from_millis(400);

/// The ids of the instances with committed outputs, by graph number and fence. The API does not show the node numbers
/// in a key, so the attempts of a graph that share a fence are checked together.
type Committed = BTreeMap<(u64, u64), BTreeSet<String>>;

/// What the listings and reads so far have shown.
#[derive(Default)]
struct Audit {
    cluster: String,
    keys: BTreeSet<String>,
    committed: Committed,
    /// The prefixes of the outputs of the attempts in `committed`, once a listing has identified them.
    prefixes: BTreeMap<(u64, u64, BTreeSet<String>), Vec<String>>,
    /// The last index at which each prefix was needed.
    needed: BTreeMap<String, u64>,
}

/// Records which objects were needed and which were deleted, until the run ends.
pub(in crate::real) fn watch_objects(harness: &Harness<'_>, store: &Store) {
    let (mut records, mut audit) = (harness.recorder.writer("objects"), Audit::default());
    let mut numbers = BTreeMap::new();
    while harness.is_open() {
        // A fault can fail any of these requests. Without a single round, the run lacks coverage.
        if let Ok(keys) = store.keys()
            && let Ok((cluster, index, committed)) = read_committed(harness, &mut numbers)
        {
            audit.cluster = cluster;
            write(&mut records, audit.compare(keys, index, committed));
        }
        std::thread::sleep(POLL_INTERVAL);
    }
    write(&mut records, audit.last_needs());
}

fn write(records: &mut RecordWriter<'_>, events: Vec<ObjectEvent>) {
    for event in events {
        records.write(What::Object { event });
    }
}

/// The cluster's unique id, a log index, and the outputs that were committed after that index was read. `numbers`
/// caches the number of each graph, or `None` once it is deleted.
fn read_committed(
    harness: &Harness<'_>,
    numbers: &mut BTreeMap<String, Option<u64>>,
) -> anyhow::Result<(String, u64, Committed)> {
    let http = harness.cluster.http(harness.cluster.leader().context("no queen leads")?.queen).within(TIMEOUT);
    let read = |path: &str| -> anyhow::Result<Option<Value>> {
        let answer = http.get(path)?;
        if answer.status == 404 { Ok(None) } else { answer.ok().map(Some) }
    };
    let answer = http.get("/v1/graphs?limit=1")?;
    let index = answer.headers.get("antfarm-index").context("a response has an index")?.parse()?;
    answer.ok()?;
    let cluster = http.get("/v1/cluster?consistency=stale")?.ok()?["cluster_uid"].as_str().map(str::to_owned);
    let (mut committed, graphs) = (Committed::new(), harness.with_files().keys().cloned().collect::<Vec<_>>());
    for graph in graphs {
        if !numbers.contains_key(&graph) {
            let found = read(&format!("/v1/graphs/{graph}"))?;
            numbers.extend(found.map(|found| (graph.clone(), found["number"].as_u64())));
        }
        let Some(&Some(number)) = numbers.get(&graph) else { continue };
        let Some(page) = read(&format!("/v1/graphs/{graph}/results?limit=1000"))? else {
            numbers.insert(graph, None);
            continue;
        };
        let documents = harness.with_files();
        for one in page["results"].as_array().into_iter().flatten() {
            let (Some(id), Some(fence)) = (one["id"].as_str(), one["result"]["fence"].as_u64()) else { continue };
            if has_outputs(&documents[&graph], id) {
                committed.entry((number, fence)).or_default().insert(id.to_owned());
            }
        }
    }
    Ok((cluster.context("the cluster has no unique id")?, index, committed))
}

fn has_outputs(documents: &[Document], instance: &str) -> bool {
    let node = instance.split_once('[').map_or(instance, |(node, _)| node);
    let step = documents.iter().find_map(|document| document.step(node));
    step.is_some_and(|step: &Step| step.is_program() && step.has_outputs())
}

impl Audit {
    /// Takes a listing, and what was read after it. Returns what is new.
    fn compare(&mut self, keys: BTreeSet<String>, index: u64, committed: Committed) -> Vec<ObjectEvent> {
        let cluster = self.cluster.clone();
        let deleted =
            |key: &String| ObjectEvent::Deleted { key: key.clone(), cluster: cluster.clone(), applied: index };
        let mut events: Vec<_> = self.keys.difference(&keys).map(deleted).collect();
        for (&(graph, fence), ids) in committed.iter().filter(|(key, ids)| self.committed.get(key) == Some(ids)) {
            let (group, directory) = ((graph, fence, ids.clone()), format!("{cluster}/graphs/{graph}/files/"));
            if !self.prefixes.contains_key(&group) {
                let stored = stored(&keys, &directory, fence);
                let needed = |prefix, was_stored| ObjectEvent::Needed {
                    prefix,
                    cluster: cluster.clone(),
                    applied: index,
                    was_stored,
                };
                if stored.len() < ids.len() {
                    events.push(needed(format!("{directory}*-{fence}/ of one of {ids:?}"), false));
                }
                // With more, some belong to attempts that are not committed, and a later listing must tell them apart.
                if stored.len() <= ids.len() {
                    events.extend(stored.iter().map(|prefix| needed(prefix.clone(), true)));
                    self.prefixes.insert(group.clone(), stored);
                }
            }
            self.needed.extend(self.prefixes.get(&group).into_iter().flatten().map(|prefix| (prefix.clone(), index)));
        }
        (self.keys, self.committed) = (keys, committed);
        events
    }

    /// How long each of the outputs was needed.
    fn last_needs(self) -> Vec<ObjectEvent> {
        let needed = |(prefix, applied)| ObjectEvent::Needed {
            prefix,
            cluster: self.cluster.clone(),
            applied,
            was_stored: true,
        };
        self.needed.into_iter().map(needed).collect()
    }
}

/// The prefixes of the attempts with this fence that have a listing and their only block.
fn stored(keys: &BTreeSet<String>, directory: &str, fence: u64) -> Vec<String> {
    let below = keys.iter().filter(|key| key.starts_with(directory)).filter_map(|key| key.strip_suffix("listing"));
    let is_complete = |prefix: &&str| prefix.ends_with(&format!("-{fence}/")) && keys.contains(&format!("{prefix}0"));
    below.filter(is_complete).map(str::to_owned).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checkers::check_evidence;
    use crate::history::{Evidence, Record};

    /// The violations in rounds that each say whether the listing has an attempt's block, and the next read its result.
    fn violations(rounds: &[(bool, bool)]) -> Vec<String> {
        let (mut audit, mut events) = (Audit { cluster: "c".into(), ..Audit::default() }, Vec::new());
        for (index, &(is_stored, is_committed)) in (10..).zip(rounds) {
            let names = ["listing"].into_iter().chain(is_stored.then_some("0"));
            let keys = names.map(|name| format!("c/graphs/1/files/0-0-7/{name}")).collect();
            let committed = is_committed.then(|| ((1, 7), ["a".to_owned()].into())).into_iter().collect();
            events.extend(audit.compare(keys, index, committed));
        }
        events.extend(audit.last_needs());
        let record = |(seq, event)| Record { at_us: seq, by: "objects".into(), seq, what: What::Object { event } };
        let found = check_evidence(&Evidence::new((0..).zip(events).map(record).collect(), Vec::new()));
        found.iter().map(ToString::to_string).filter(|violation| violation.starts_with("S41")).collect()
    }

    #[test]
    fn outputs_may_be_missing_just_before_their_commit_and_after_a_retry() {
        assert_eq!(violations(&[(false, true), (true, true), (true, true), (false, false)]), [""; 0]);
    }

    #[test]
    fn committed_outputs_that_are_incomplete_or_disappear_violate_s41() {
        assert!(violations(&[(false, true), (false, true)])[0].contains("before it was stored"));
        assert!(violations(&[(true, true), (true, true), (false, true)])[0].contains("was deleted"));
    }
}
