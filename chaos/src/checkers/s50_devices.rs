//! S50: a program gets as many of its forager's GPUs as it requested, and no other running program has one of them.

use anyhow::ensure;

use super::Violation;
use crate::history::{Evidence, GrantedStart};
use crate::work::resources::gpu_ids;

pub(super) fn check(evidence: &Evidence) -> Result<(), Violation> {
    let checked = evidence.granted_starts().iter().try_for_each(|start| check_start(evidence, start));
    checked.map_err(|error| Violation::new("S50 devices", error.to_string()))
}

fn check_start(evidence: &Evidence, GrantedStart { line, grant, beside }: &GrantedStart<'_>) -> anyhow::Result<()> {
    let requested = evidence.request(&line.graph, &line.node).gpus.unwrap_or(0);
    let declared = gpu_ids(grant.revision).iter().filter(|id| grant.gpus.iter().any(|own| own == *id)).count();
    ensure!(declared == grant.gpus.len() && declared as u64 == requested, "{line:?} requests {requested} GPUs");
    for other in beside {
        let is_shared = other.grant.iter().flat_map(|it| &it.gpus).any(|id| grant.gpus.contains(id));
        ensure!(!is_shared, "{line:?} shares a GPU with {other:?}");
    }
    Ok(())
}
