//! Counts the resources that attempts hold, and chooses their GPUs.
//!
//! The leader counts them too, but not for attempts that it has closed while their programs still run.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use antfarm_model::{ContentDigest, Enforcement, GraphNo, Resource, Resources, SecretNames};
use antfarm_planted::{Bug, planted};
use antfarm_protocol::AttemptRef;

use crate::attempt::Allocation;
use crate::config::ForagerOptions;

/// An attempt holds its allocation from its admission until none of its processes remains.
pub(crate) struct Allocations {
    capacity: Resources,
    /// Each GPU, with the worker that may still hold it.
    gpus: Vec<(String, Option<GpuWorker>)>,
    is_enforced: bool,
    cgroup: Option<PathBuf>,
    held: BTreeMap<AttemptRef, Allocation>,
    /// The sum of `held`. It can exceed a capacity that was lowered while programs ran.
    total: Resources,
}

/// Describes a worker well enough to give its GPUs to an attempt that can use it. The keeper decides whether it can.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct GpuWorker {
    pub(super) name: String,
    pub(super) bundle: Option<ContentDigest>,
    pub(super) only_for: Option<GraphNo>,
    pub(super) is_guarded: bool,
    pub(super) secrets: SecretNames,
    pub(super) request: Resources,
}

impl Allocations {
    /// Starts with the allocations of the programs that the keeper is running.
    pub(crate) fn new(options: &ForagerOptions, mut held: BTreeMap<AttemptRef, Allocation>) -> Self {
        if planted(Bug::DeviceFreedEarly) {
            for allocation in held.values_mut() {
                allocation.gpus.clear();
            }
        }
        let mut total = Resources::default();
        for allocation in held.values() {
            total.add(&allocation.amounts(), 1);
        }
        Self {
            capacity: options.resources.amounts().clone(),
            gpus: options.resources.gpu_ids().into_iter().map(|id| (id, None)).collect(),
            is_enforced: options.enforcement_in_force() != Enforcement::None,
            cgroup: options.cgroup.clone(),
            held,
            total,
        }
    }

    /// Allocates a request. Returns false if too little is free.
    pub(super) fn allocate(&mut self, attempt: AttemptRef, request: Resources, worker: Option<&GpuWorker>) -> bool {
        if self.held.contains_key(&attempt) || !request.fits(&self.capacity.minus(&self.total)) {
            return false;
        }
        self.total.add(&request, 1);
        let allocation = Allocation {
            millicpus: request.millicpus,
            memory_bytes: request.memory_bytes,
            gpus: self.choose_gpus(request.amount(&Resource::Gpus), worker),
            named: request.named.into_iter().collect(),
            is_enforced: self.is_enforced,
            cgroup: self.cgroup.clone(),
        };
        self.held.insert(attempt, allocation);
        true
    }

    /// Prefers the GPUs of the attempt's own worker, and then those without a worker.
    fn choose_gpus(&mut self, count: u64, worker: Option<&GpuWorker>) -> Vec<String> {
        if count == 0 {
            return Vec::new();
        }
        let taken: BTreeSet<_> = self.held.values().flat_map(|allocation| &allocation.gpus).collect();
        let mut free: Vec<_> = self.gpus.iter_mut().enumerate().filter(|(_, (id, _))| !taken.contains(id)).collect();
        free.sort_by_key(|(_, (_, last))| (last.as_ref() != worker, last.is_some()));
        free.truncate(usize::try_from(count).unwrap_or(usize::MAX));
        free.sort_by_key(|(position, _)| *position);
        let mut chosen = Vec::new();
        for (_, (id, last)) in free {
            *last = worker.cloned();
            chosen.push(id.clone());
        }
        chosen
    }

    pub(super) fn find(&self, attempt: &AttemptRef) -> Option<&Allocation> {
        self.held.get(attempt)
    }

    pub(super) fn release(&mut self, attempt: &AttemptRef) {
        if let Some(allocation) = self.held.remove(attempt) {
            self.total.subtract(&allocation.amounts(), 1);
        }
    }
}
