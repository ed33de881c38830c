//! Counts what happened to requests for resources.

use crate::history::{Evidence, GrantedStart};

pub(crate) const RESOURCE_EVENTS: [&str; 4] =
    ["assignments", "beside a reservation", "starts with GPUs", "beside GPUs held across a restart"];

/// Counts each of [`RESOURCE_EVENTS`].
pub(crate) fn resource_events(evidence: &Evidence) -> [usize; RESOURCE_EVENTS.len()] {
    let starts = evidence.granted_starts();
    let with_gpus = starts.iter().filter(|start| !start.grant.gpus.is_empty());
    let meets_survivor = |start: &&GrantedStart<'_>| {
        let mut others = start.beside.iter().filter_map(|other| other.grant.as_ref());
        others.any(|other| other.revision != start.grant.revision && !other.gpus.is_empty())
    };
    [
        evidence.allocations().map(|one| one.assigned.len()).sum(),
        evidence.allocations().filter(|one| one.reserved.is_some()).map(|one| one.assigned.len()).sum(),
        with_gpus.clone().count(),
        with_gpus.filter(meets_survivor).count(),
    ]
}
