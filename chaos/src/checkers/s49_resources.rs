//! S49: an attempt is assigned, and its program starts, only if its request fits beside the others on its forager.
//!
//! Attempts stay when their forager restarts with less capacity, so only additions are checked.

use antfarm_model::Resources;
use anyhow::ensure;

use super::Violation;
use crate::history::{Evidence, GrantedStart};
use crate::work::resources::{REVISIONS, capacity};

pub(super) fn check(evidence: &Evidence) -> Result<(), Violation> {
    let checked = check_assignments(evidence).and_then(|()| check_programs(evidence));
    checked.map_err(|error| Violation::new("S49 resources", error.to_string()))
}

fn check_assignments(evidence: &Evidence) -> anyhow::Result<()> {
    for one in evidence.allocations() {
        let is_declared = |logged: &Resources| (0..REVISIONS).any(|it| logged.fits(&capacity(&one.forager, it)));
        ensure!(one.capacities.iter().all(is_declared), "{} never declared {:?}", one.forager, one.capacities);
        ensure!(one.excess(evidence, &Resources::default()).next().is_none(), "too much was assigned: {one:?}");
    }
    Ok(())
}

fn check_programs(evidence: &Evidence) -> anyhow::Result<()> {
    for GrantedStart { line, grant, beside } in evidence.granted_starts() {
        let request = evidence.request(&line.graph, &line.node);
        let others = beside.iter().map(|other| (&other.graph, &other.node));
        let left = evidence.left_of(&capacity(&line.forager, grant.revision), others);
        ensure!(request.fits(&left), "{line:?} requests {request}, but started beside {beside:?}");
        ensure!(grant.cpus == request.millicpus.map(|it| it.div_ceil(1_000)), "{line:?} requests {request}");
    }
    Ok(())
}
