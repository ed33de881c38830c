//! S41: outputs are stored before they are committed, and a cluster deletes no object that it still needs or that
//! belongs to another cluster.
//!
//! A restored cluster may miss files that the original deleted after a manual backup. That is not a violation.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{bail, ensure};

use super::Violation;
use crate::history::{Evidence, ObjectEvent, What, WorkflowEvent};

pub(super) fn check(evidence: &Evidence) -> Result<(), Violation> {
    let checked = check_objects(evidence).and_then(|()| check_readers(evidence));
    checked.map_err(|error| Violation::new("S41 needed objects stay", error.to_string()))
}

fn check_objects(evidence: &Evidence) -> anyhow::Result<()> {
    let events = || {
        let all = evidence.records.iter();
        all.filter_map(|record| if let What::Object { event } = &record.what { Some(event) } else { None })
    };
    let mut needed = BTreeMap::new();
    for event in events() {
        let ObjectEvent::Needed { prefix, cluster, applied, was_stored } = event else { continue };
        ensure!(*was_stored, "{prefix} was committed before it was stored");
        needed.insert((cluster, prefix.as_str()), *applied);
    }
    let mut pruning = BTreeSet::new();
    for event in events() {
        if let ObjectEvent::Pruning { cluster } = event {
            pruning.insert(cluster);
        }
        if let ObjectEvent::BackupHarmed { key, backup } = event {
            bail!("{key} was deleted, and the kept backup {backup} needs it");
        }
        let ObjectEvent::Deleted { key, cluster, applied } = event else { continue };
        if let Some(archived) = key.strip_prefix("archive/") {
            ensure!(archived.starts_with(cluster), "the cluster {cluster} deleted {key} of another cluster's archive");
            continue;
        }
        let is_own = key.starts_with(cluster);
        ensure!(is_own || pruning.contains(cluster), "the cluster {cluster} deleted {key} without a prune");
        let is_renewal = key.split_once("/markers/").and_then(|(_, id)| id.parse().ok()) > Some(u64::from(u32::MAX));
        let is_expendable = is_renewal || key.contains("/graphs/") || key.contains("/backups/");
        ensure!(!is_own || is_expendable, "a cluster deleted its own {key}");
        let prefix = key.rfind('/').map_or("", |slash| &key[..=slash]);
        if let Some(until) = needed.get(&(cluster, prefix)).filter(|until| *until >= applied) {
            bail!("{key} was deleted at index {applied}, and belongs to committed outputs at index {until}");
        }
    }
    Ok(())
}

/// Checks that only the files of attempts from before a restore are ever reported as gone.
fn check_readers(evidence: &Evidence) -> anyhow::Result<()> {
    let mut base = 0;
    for record in &evidence.records {
        if let What::Restored(restored) = &record.what {
            base = restored.base;
        } else if let What::Workflow { graph, event: WorkflowEvent::FilesGone { instance, fence } } = &record.what {
            ensure!(*fence < base, "the files of {graph}/{instance} (fence {fence}) were reported as gone");
        }
    }
    Ok(())
}
