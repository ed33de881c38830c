//! The objects by which a process tells the cluster's store from another one, and from a copy.
//!
//! Each renewal is a new object, so a write that arrives late cannot make the live store look like a copy.

use antfarm_model::{Fence, StoreMarker};
use bytes::Bytes;

use crate::{BackendError, Store, StoreError, keys};

const MAX_MARKER_BYTES: u64 = 64;

/// The first line of every marker.
const HEADER: &str = "antfarm\n";

/// What a store is to a cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[doc(hidden)]
pub enum Identity {
    /// It has the cluster's marker, or a later renewal.
    Live,
    /// It has only earlier markers.
    Copy,
    Other,
}

impl Identity {
    fn of(found: &[StoreMarker], expected: StoreMarker) -> Self {
        if found.iter().any(|one| *one == expected || one.supersedes(expected)) {
            Self::Live
        } else if found.is_empty() {
            Self::Other
        } else {
            Self::Copy
        }
    }

    /// Why a store that is not live is not used, as the rest of a sentence about it.
    pub const fn flaw(self) -> Option<&'static str> {
        match self {
            Self::Live => None,
            Self::Copy => Some("is an outdated copy of the cluster's store"),
            Self::Other => Some("does not have the cluster's marker"),
        }
    }
}

impl Store {
    /// Writes a marker. This also creates the directory of a file store.
    pub async fn write_marker(&self, marker: StoreMarker) -> Result<(), StoreError> {
        self.put_first(&keys::marker(marker), Bytes::from_static(HEADER.as_bytes())).await
    }

    /// Writes the first marker of a store that may lack the outputs of attempts up to this fence.
    #[doc(hidden)]
    pub async fn write_first_marker(&self, marker: StoreMarker, complete_after: Fence) -> Result<(), StoreError> {
        self.put_first(&keys::marker(marker.first()), first_marker_text(complete_after)).await
    }

    /// The fence after which this store must have all outputs. `None` if the first marker is missing, as in a store
    /// of version 0.2.0 until its first renewal.
    #[doc(hidden)]
    pub async fn complete_after(&self, marker: StoreMarker) -> Result<Option<Fence>, StoreError> {
        let object = self.get(&keys::marker(marker.first()), None, MAX_MARKER_BYTES).await?;
        let fence = |text: &[u8]| str::from_utf8(text).ok()?.strip_prefix(HEADER)?.trim_end().parse().ok();
        Ok(object.map(|text| Fence(fence(&text).unwrap_or(0))))
    }

    /// Whether the store has this marker.
    pub async fn has_marker(&self, marker: StoreMarker) -> Result<bool, StoreError> {
        Ok(self.get(&keys::marker(marker), None, MAX_MARKER_BYTES).await?.is_some())
    }

    /// Compares the store with the latest marker that the caller knows. One request suffices if the store has it.
    #[doc(hidden)]
    pub async fn identify(&self, marker: StoreMarker) -> Result<Identity, StoreError> {
        if self.has_marker(marker).await? {
            return Ok(Identity::Live);
        }
        Ok(Identity::of(&self.markers(marker).await?, marker))
    }

    /// Writes the renewal of a committed marker, and deletes those before it. `complete_after` goes into the first
    /// marker, if that is missing.
    ///
    /// It fails unless the store is still the live one. A renewal would make an empty mount point or a copy pass for it.
    #[doc(hidden)]
    pub async fn renew_marker(&self, marker: StoreMarker, complete_after: Fence) -> Result<(), StoreError> {
        let found = self.markers(marker).await?;
        if let Some(flaw) = Identity::of(&found, marker).flaw() {
            return Err(self.error("write to", BackendError::new(format_args!("it {flaw}"))));
        }
        let superseded = found.iter().copied().filter(|one| *one != one.first() && marker.supersedes(*one));
        self.delete(&superseded.map(keys::marker).collect::<Vec<_>>()).await?;
        if !found.contains(&marker.first()) {
            self.put(&keys::marker(marker.first()), first_marker_text(complete_after)).await?;
        }
        self.put(&keys::marker(marker.renewed()), Bytes::from_static(HEADER.as_bytes())).await
    }

    /// The stored markers that differ from this one only by renewals.
    async fn markers(&self, marker: StoreMarker) -> Result<Vec<StoreMarker>, StoreError> {
        let listed = self.list(&keys::markers(marker.namespace)).await?.objects;
        let all = listed.iter().filter_map(|(name, _)| Some(StoreMarker { id: keys::number(name)?, ..marker }));
        Ok(all.filter(|one| one.is_same_store(marker)).collect())
    }
}

fn first_marker_text(complete_after: Fence) -> Bytes {
    format!("{HEADER}{}\n", complete_after.0).into()
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use antfarm_model::Namespace;

    use super::*;
    use crate::MemoryBackend;
    use crate::tests::env;

    #[tokio::test]
    async fn renewing_a_released_marker_adds_the_first_one_and_keeps_only_the_latest_two() {
        let backend = MemoryBackend::default();
        let store = Store::with_backend(Arc::new(backend.clone()), "memory", env());
        let released = StoreMarker { namespace: Namespace([1, 2]), id: u64::MAX - (1 << 32) };
        assert_eq!(store.identify(released).await, Ok(Identity::Other));
        store.write_marker(released).await.expect("it is available");
        assert_eq!(store.complete_after(released).await, Ok(None));

        let mut marker = released;
        for fence in 7..12 {
            assert_eq!(store.identify(marker.renewed()).await, Ok(Identity::Copy));
            store.renew_marker(marker, Fence(fence)).await.expect("it is available");
            marker = marker.renewed();
            for known in [released, released.first(), marker] {
                assert_eq!(store.identify(known).await, Ok(Identity::Live));
            }
        }
        assert_eq!((store.complete_after(marker).await, backend.keys().len()), (Ok(Some(Fence(7))), 3));
    }

    #[tokio::test]
    async fn a_renewal_writes_nothing_to_another_store_or_to_a_copy() {
        let backend = MemoryBackend::default();
        let store = Store::with_backend(Arc::new(backend.clone()), "memory", env());
        let first = StoreMarker { namespace: Namespace([1, 2]), id: 3 };
        let refusal = async || store.renew_marker(first.renewed(), Fence(7)).await.expect_err("it is not live");
        assert!(refusal().await.to_string().ends_with("it does not have the cluster's marker"));
        store.write_marker(first).await.expect("it is available");
        assert!(refusal().await.to_string().ends_with("it is an outdated copy of the cluster's store"));
        assert_eq!(backend.keys(), [keys::marker(first)]);
    }
}
