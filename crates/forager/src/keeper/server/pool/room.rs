//! Retires idle workers whose slots or resources a waiting attempt needs.

use std::collections::BTreeMap;
use std::time::Duration;

use antfarm_model::{Resource, Resources};
use antfarm_protocol::AttemptRef;

use super::worker::Worker;
use crate::attempt::{Allocation, WorkerLimits};
use crate::keeper::server::attempt::Attempt;
use crate::keeper::server::call::WorkerKind;

/// An attempt waits this long for a busy worker of its kind, rather than replace one that was used within this time.
/// Otherwise a mixture of short attempts would restart workers all the time.
const PATIENCE: Duration = Duration::from_millis(250);

type Workers = BTreeMap<AttemptRef, Worker>;

/// The state of one pass over the waiting attempts.
pub(super) struct Room<'a> {
    limits: &'a WorkerLimits,
    attempts: &'a BTreeMap<AttemptRef, Attempt>,
    now: Duration,
    /// The number of attempts so far that wait for the slot of a leaving worker.
    wanted_slots: usize,
}

impl<'a> Room<'a> {
    pub(super) fn new(limits: &'a WorkerLimits, attempts: &'a BTreeMap<AttemptRef, Attempt>, now: Duration) -> Self {
        Self { limits, attempts, now, wanted_slots: 0 }
    }

    /// Returns whether a new worker may start for an attempt that has waited since `since`.
    pub(super) fn make_for_worker(&mut self, workers: &mut Workers, kind: &WorkerKind, since: Duration) -> bool {
        workers.values_mut().filter(|worker| kind.replaces(&worker.kind)).for_each(Worker::retire);
        self.make_for_request(workers, kind.allocation.as_deref()) && self.make_slot(workers, kind, since)
    }

    /// Returns whether all workers that held the resources of this request have exited.
    pub(super) fn make_for_request(&self, workers: &mut Workers, request: Option<&Allocation>) -> bool {
        let Some(request) = request else { return true };
        // A busy worker's resources count as those of its attempt.
        let mut spare: Vec<_> = workers.values_mut().filter(|worker| worker.attempt().is_none()).collect();
        spare.retain(|worker| worker.kind.allocation.is_some());
        if spare.is_empty() {
            return true;
        }
        let shares_gpu = |worker: &Worker| {
            worker.kind.allocation.iter().flat_map(|held| &held.gpus).any(|gpu| request.gpus.contains(gpu))
        };
        let mut excess = self.excess(&spare);
        spare.sort_by_key(|worker| (worker.is_idle(self.now) && !shares_gpu(worker), worker.since));
        let (wanted, mut is_free) = (request.amounts(), true);
        for worker in spare {
            let held = worker.kind.allocation.as_deref().map_or_default(Allocation::amounts);
            let is_short = |resource: &Resource| wanted.amount(resource) > 0 && excess.amount(resource) > 0;
            if shares_gpu(worker) || held.amounts().any(|(resource, amount)| amount > 0 && is_short(&resource)) {
                worker.retire();
                (excess, is_free) = (excess.minus(&held), false);
            }
        }
        is_free
    }

    /// By how much attempts and spare workers together exceed the capacity. An idle worker uses no CPU, and GPUs are
    /// compared by id.
    fn excess(&self, spare: &[&mut Worker]) -> Resources {
        let running = self.attempts.values().map(|entry| &entry.listed.allocation);
        let mut total = Resources::default();
        for allocation in running.chain(spare.iter().map(|worker| &worker.kind.allocation)).flatten() {
            total.add(&Resources { millicpus: None, gpus: None, ..allocation.amounts() }, 1);
        }
        let (memory_bytes, named) = (self.limits.memory_bytes, self.limits.named.iter().cloned().collect());
        total.minus(&Resources { memory_bytes, named, ..Resources::default() })
    }

    fn make_slot(&mut self, workers: &mut Workers, kind: &WorkerKind, since: Duration) -> bool {
        if workers.len() < self.limits.slots as usize {
            return true;
        }
        let now = self.now;
        if workers.values().filter(|worker| worker.is_leaving(now)).count() <= self.wanted_slots {
            let is_patient = now < since + PATIENCE
                && workers.values().any(|worker| worker.attempt().is_some() && *worker.kind == *kind);
            match workers.values_mut().filter(|worker| worker.is_idle(now)).min_by_key(|worker| worker.since) {
                Some(oldest) if !is_patient || now >= oldest.since + PATIENCE => oldest.retire(),
                Some(_) | None => return false,
            }
        }
        self.wanted_slots += 1;
        false
    }
}
