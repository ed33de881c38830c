//! Judges each deletion by the backups in the simulated store. It reads their content, and not the cluster's pins.

use std::io::Cursor;

use antfarm_model::Span;
use antfarm_replication::backup;
use antfarm_store::{MemoryObjects, Receipt};

use super::store::{committed, prefix_of};

pub(super) const EVERY: Span = Span::from_secs(3);
pub(super) const KEEP: u32 = 2;

/// The kept backup, if any, that deleting this key would destroy or deprive of a file.
pub(super) fn harmed_by_deleting(objects: &MemoryObjects, key: &str) -> Option<String> {
    let prefix = format!("{}/backups", key.split('/').next()?);
    let names = objects.list(&prefix).objects;
    let mut verified: Vec<u64> =
        names.iter().filter_map(|(name, _)| name.strip_suffix(".json")?.parse().ok()).collect();
    verified.sort_unstable();
    let is_confirmed = |index: &&u64| {
        let json = objects.get(&format!("{prefix}/{index}.json"), None, u64::MAX);
        json.is_some_and(|json| Receipt::decode(&json).is_some_and(|receipt| receipt.confirmed))
    };
    let last_confirmed = verified.iter().rfind(is_confirmed);
    let mut kept =
        verified.iter().rev().take(KEEP as usize).chain(last_confirmed).map(|index| format!("{prefix}/{index}."));
    let harmed = kept.find(|stem| key.starts_with(stem) || (key.contains("/files/") && needs(objects, stem, key)));
    harmed.map(|stem| stem + "backup.gz")
}

fn needs(objects: &MemoryObjects, stem: &str, key: &str) -> bool {
    let bytes = objects.get(&format!("{stem}backup.gz"), None, u64::MAX).expect("a kept backup exists");
    let (_, state) = backup::unpack_and_load(Cursor::new(bytes)).expect("a kept backup loads");
    let is_open = |graph| state.graph(graph).is_some_and(|graph| graph.finished_at.is_none());
    committed(&state).into_iter().any(|outputs| is_open(outputs.graph) && key.starts_with(&prefix_of(outputs)))
}
