//! Counts the resources that attempts hold, and chooses their GPUs.
//!
//! The leader counts them too, but not for attempts that it has closed while their programs still run.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use antfarm_model::{Enforcement, Resource, Resources};
use antfarm_planted::{Bug, planted};
use antfarm_protocol::AttemptRef;

use crate::attempt::Allocation;
use crate::config::ForagerOptions;

/// An attempt holds its allocation from its admission until none of its processes remains.
pub(crate) struct Allocations {
    capacity: Resources,
    gpus: Vec<String>,
    is_enforced: bool,
    cgroup: Option<PathBuf>,
    held: BTreeMap<AttemptRef, Allocation>,
    /// The sum of `held`. It can exceed a capacity that was lowered while programs ran.
    total: Resources,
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
            gpus: options.resources.gpu_ids(),
            is_enforced: options.enforcement_in_force() != Enforcement::None,
            cgroup: options.cgroup.clone(),
            held,
            total,
        }
    }

    /// Allocates a request. Returns false if too little is free.
    pub(super) fn allocate(&mut self, attempt: AttemptRef, request: Resources) -> bool {
        if self.held.contains_key(&attempt) || !request.fits(&self.capacity.minus(&self.total)) {
            return false;
        }
        self.total.add(&request, 1);
        let allocation = Allocation {
            millicpus: request.millicpus,
            memory_bytes: request.memory_bytes,
            gpus: self.free_gpus(request.amount(&Resource::Gpus)),
            named: request.named.into_iter().collect(),
            is_enforced: self.is_enforced,
            cgroup: self.cgroup.clone(),
        };
        self.held.insert(attempt, allocation);
        true
    }

    fn free_gpus(&self, count: u64) -> Vec<String> {
        if count == 0 {
            return Vec::new();
        }
        let taken: BTreeSet<_> = self.held.values().flat_map(|allocation| &allocation.gpus).collect();
        self.gpus.iter().filter(|id| !taken.contains(id)).zip(0..count).map(|(id, _)| id.clone()).collect()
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
