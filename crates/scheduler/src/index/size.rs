//! Requests and free resources as fixed vectors, which zone maps can index.

use std::sync::Arc;

use antfarm_model::{Name, Resources};

use crate::collections::ZoneMap;

pub(super) const DIMENSIONS: usize = 6;

/// CPUs, memory, GPUs, the product of CPUs and memory, and the first two named resources.
///
/// The product adds nothing to a comparison of two sizes. It tightens the bound of a group in which some members have
/// only CPUs left and others only memory, as in any full cluster.
pub(crate) type Size = [u64; DIMENSIONS];

pub(crate) type SizeMap<K> = ZoneMap<K, DIMENSIONS>;

/// The requests that share a subqueue. They differ mainly in memory, so that their minimum is a tight bound.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct SizeClass {
    /// The bit lengths of the CPUs, in eighths, and of the GPUs.
    magnitudes: [u32; 2],
    names: Option<Arc<Vec<Name>>>,
}

impl SizeClass {
    pub(crate) fn of(request: &Resources) -> Self {
        let magnitude = |amount: Option<u64>| amount.unwrap_or(0).bit_width();
        let names = (!request.named.is_empty()).then(|| Arc::new(request.named.keys().cloned().collect()));
        Self { magnitudes: [magnitude(request.millicpus.map(|amount| amount / 125)), magnitude(request.gpus)], names }
    }

    /// The named resources that every request of the class needs.
    pub(crate) fn names(&self) -> &[Name] {
        self.names.as_deref().map_or(&[], Vec::as_slice)
    }

    /// Whether a request of this class and size may fit. The answer is exact for up to two named resources.
    pub(crate) fn may_fit(&self, size: &Size, available: &Resources) -> bool {
        self.largest_within(available).is_some_and(|largest| is_within(size, &largest))
    }

    /// An upper bound on the requests of this class that fit, if any may.
    pub(crate) fn largest_within(&self, available: &Resources) -> Option<Size> {
        let named = self.names().iter().map(|name| available.named.get(name).copied().unwrap_or(0));
        (named.clone().min() != Some(0)).then(|| with_named(available, named))
    }
}

pub(crate) fn size_of_request(request: &Resources) -> Size {
    with_named(request, request.named.values().copied())
}

/// A size that no request within `available` exceeds, whichever resources it names.
pub(crate) fn upper_bound(available: &Resources) -> Size {
    with_named(available, std::iter::repeat(available.named.values().copied().max().unwrap_or(0)))
}

pub(crate) fn is_within(size: &Size, bound: &Size) -> bool {
    size.iter().zip(bound).all(|(amount, most)| amount <= most)
}

fn with_named(resources: &Resources, mut named: impl Iterator<Item = u64>) -> Size {
    let (cpus, memory) = (resources.millicpus.unwrap_or(0), resources.memory_bytes.unwrap_or(0));
    let mut named = || named.next().unwrap_or(0);
    [cpus, memory, resources.gpus.unwrap_or(0), cpus.saturating_mul(memory >> 20), named(), named()]
}
