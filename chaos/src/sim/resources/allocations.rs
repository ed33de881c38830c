//! Records each assignment of an attempt with a request, from the leader's applied state.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use antfarm_model::{ForagerNo, Resources};
use antfarm_scheduler::{AttemptId, Forager, InstanceId, State};

use crate::history::{Allocation, AttemptName, Reserved, What};
use crate::sim::harness::Harness;

/// No forager can end an attempt sooner, because that takes a round trip and a commit.
const POLL_INTERVAL: Duration = Duration::from_millis(3);

/// A forager at the previous poll.
#[derive(Default)]
struct Seen {
    capacity: Resources,
    open: BTreeSet<AttemptId>,
    /// The instance that has reserved it, and the log index at which that was first seen.
    reserved: Option<(InstanceId, u64)>,
}

pub(super) async fn record(harness: Harness) {
    let mut records = harness.collector.writer("allocations");
    let (mut applied, mut foragers) = (0, BTreeMap::<ForagerNo, Seen>::new());
    let mut poll = |state: &State| {
        if state.applied().index.0 <= applied {
            return;
        }
        applied = state.applied().index.0;
        for forager in state.foragers() {
            if let Some(allocation) = foragers.entry(forager.no).or_default().update(state, forager) {
                records.write(What::Allocation(allocation));
            }
        }
    };
    while harness.is_open() {
        for queen in harness.queens().iter().chain(harness.spare_queens()).filter(|queen| queen.leads()) {
            queen.with_queen(|handle, _| handle.read(&mut poll));
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

impl Seen {
    /// Returns the forager's allocation if it has new attempts.
    fn update(&mut self, state: &State, forager: &Forager) -> Option<Allocation> {
        let capacity = state.forager_capacity(forager.no).map_or_default(|it| it.resources.clone());
        let open = forager.attempts().map(|(id, _)| *id).filter(|id| state.request_of(id.instance).is_some()).collect();
        let reservation = state.reservations().iter().find(|it| it.forager == Some(forager.no)).map(|it| it.instance);
        let kept = self.reserved.filter(|(instance, _)| Some(*instance) == reservation);
        let reserved = kept.or(reservation.map(|instance| (instance, state.applied().index.0)));
        let before = std::mem::replace(self, Self { capacity, open, reserved });
        let last = self.open.difference(&before.open).map(|id| id.fence).max()?;
        let name = |id: &AttemptId| {
            let (graph, node) = names(state, id.instance)?;
            Some(AttemptName { graph, node, instance: id.instance.index, fence: id.fence.0 })
        };
        let mut capacities = vec![before.capacity, self.capacity.clone()];
        capacities.dedup();
        Some(Allocation {
            forager: forager.name.to_string(),
            capacities,
            earlier: self.open.intersection(&before.open).filter_map(name).collect(),
            assigned: self.open.difference(&before.open).filter_map(name).collect(),
            slots: forager.attempts().filter(|(id, _)| id.fence < last || self.open.contains(id)).count(),
            reserved: kept.and_then(|(id, since)| {
                names(state, id).map(|(graph, node)| Reserved { graph, node, instance: id.index, since })
            }),
        })
    }
}

fn names(state: &State, id: InstanceId) -> Option<(String, String)> {
    let shape = state.graph(id.graph)?.shape();
    Some((shape.graph().id.to_string(), shape.node(id.node)?.name().to_string()))
}
