//! Amounts of CPUs, memory, GPUs and named resources: what a node requests and what a forager has.

mod text;
mod usage;

use std::collections::BTreeMap;

use crate::Name;
pub use text::InvalidResource;
pub use usage::{Enforcement, ResourceUsage};

/// A kind of resource.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Resource {
    /// CPUs, counted in thousandths.
    Cpus,
    /// Memory, counted in bytes.
    Memory,
    /// Whole GPUs.
    Gpus,
    /// Anything else that a forager declares, in whole units.
    Named(Name),
}

/// An amount for each of some resources. A missing amount counts as zero, but only an explicit zero
/// [overrides](Self::or) another value.
///
/// Its serde form is that of documents, such as `{"cpus": 0.5, "memory": "4GiB"}`, and reading it checks all limits.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Default)]
pub struct Resources {
    /// Thousandths of a CPU.
    pub millicpus: Option<u64>,
    /// Memory in bytes.
    pub memory_bytes: Option<u64>,
    /// GPUs.
    pub gpus: Option<u64>,
    /// The other resources.
    pub named: BTreeMap<Name, u64>,
}

impl Resource {
    /// The key in a document.
    pub fn as_str(&self) -> &str {
        match self {
            Self::Cpus => "cpus",
            Self::Memory => "memory",
            Self::Gpus => "gpus",
            Self::Named(name) => name.as_str(),
        }
    }

    /// The largest valid amount.
    pub const fn max_amount(&self) -> u64 {
        match self {
            Self::Cpus | Self::Named(_) => 1_000_000_000,
            Self::Memory => 1 << 50,
            Self::Gpus => 1_024,
        }
    }
}

impl Resources {
    /// The most named resources of an attempt or a forager.
    pub const MAX_NAMED: usize = 32;

    /// The amount of a resource.
    pub fn amount(&self, resource: &Resource) -> u64 {
        let amount = match resource {
            Resource::Cpus => self.millicpus,
            Resource::Memory => self.memory_bytes,
            Resource::Gpus => self.gpus,
            Resource::Named(name) => self.named.get(name).copied(),
        };
        amount.unwrap_or(0)
    }

    /// Sets the amount of a resource.
    pub fn set(&mut self, resource: Resource, amount: u64) {
        match resource {
            Resource::Cpus => self.millicpus = Some(amount),
            Resource::Memory => self.memory_bytes = Some(amount),
            Resource::Gpus => self.gpus = Some(amount),
            Resource::Named(name) => _ = self.named.insert(name, amount),
        }
    }

    /// The amounts that are set.
    pub fn amounts(&self) -> impl Iterator<Item = (Resource, u64)> + '_ {
        [(Resource::Cpus, self.millicpus), (Resource::Memory, self.memory_bytes), (Resource::Gpus, self.gpus)]
            .into_iter()
            .filter_map(|(resource, amount)| Some((resource, amount?)))
            .chain(self.named.iter().map(|(name, amount)| (Resource::Named(name.clone()), *amount)))
    }

    /// Whether no amount is set.
    #[inline]
    pub fn is_empty(&self) -> bool {
        self.millicpus.or(self.memory_bytes).or(self.gpus).is_none() && self.named.is_empty()
    }

    /// Whether the amounts and the number of names are within their limits.
    pub fn is_valid(&self) -> bool {
        self.named.len() <= Self::MAX_NAMED && self.amounts().all(|(resource, amount)| amount <= resource.max_amount())
    }

    /// These amounts, with `defaults` for those that are not set. The result has no zeros.
    #[must_use]
    #[inline]
    pub fn or(&self, defaults: &Self) -> Self {
        let pick = |own: Option<u64>, default| own.or(default).filter(|amount| *amount > 0);
        let mut named = BTreeMap::new();
        if !self.named.is_empty() || !defaults.named.is_empty() {
            named.extend(defaults.named.clone().into_iter().chain(self.named.clone()));
            named.retain(|_, amount| *amount > 0);
        }
        Self {
            millicpus: pick(self.millicpus, defaults.millicpus),
            memory_bytes: pick(self.memory_bytes, defaults.memory_bytes),
            gpus: pick(self.gpus, defaults.gpus),
            named,
        }
    }

    /// Whether no amount exceeds that of `available`.
    #[inline]
    pub fn fits(&self, available: &Self) -> bool {
        let fits = |own: Option<u64>, other: Option<u64>| own.unwrap_or(0) <= other.unwrap_or(0);
        fits(self.millicpus, available.millicpus)
            && fits(self.memory_bytes, available.memory_bytes)
            && fits(self.gpus, available.gpus)
            && self.named.iter().all(|(name, amount)| fits(Some(*amount), available.named.get(name).copied()))
    }

    /// Adds `other`, `times` times.
    pub fn add(&mut self, other: &Self, times: u32) {
        self.combine(other, |own, other| own.saturating_add(other.saturating_mul(times.into())));
    }

    /// Subtracts `other`, `times` times. Amounts that reach zero are removed.
    pub fn subtract(&mut self, other: &Self, times: u32) {
        self.combine(other, |own, other| own.saturating_sub(other.saturating_mul(times.into())));
    }

    /// What is left of these amounts without `other`.
    #[must_use]
    pub fn minus(&self, other: &Self) -> Self {
        let mut left = self.clone();
        left.subtract(other, 1);
        left
    }

    /// An upper bound on the stored size in bytes, which also approximates the size in memory.
    pub fn bytes(&self) -> usize {
        size_of::<Self>() + self.named.keys().map(|name| 64 + name.as_str().len()).sum::<usize>()
    }

    fn combine(&mut self, other: &Self, operation: impl Fn(u64, u64) -> u64) {
        let combined = |own: Option<u64>, other: Option<u64>| {
            Some(operation(own.unwrap_or(0), other.unwrap_or(0))).filter(|amount| *amount > 0)
        };
        self.millicpus = combined(self.millicpus, other.millicpus);
        self.memory_bytes = combined(self.memory_bytes, other.memory_bytes);
        self.gpus = combined(self.gpus, other.gpus);
        for (name, amount) in &other.named {
            match combined(self.named.get(name).copied(), Some(*amount)) {
                Some(amount) => self.named.insert(name.clone(), amount),
                None => self.named.remove(name),
            };
        }
    }
}

impl FromIterator<(Resource, u64)> for Resources {
    /// The last amount of each resource wins.
    fn from_iter<I: IntoIterator<Item = (Resource, u64)>>(amounts: I) -> Self {
        let mut resources = Self::default();
        for (resource, amount) in amounts {
            resources.set(resource, amount);
        }
        resources
    }
}
