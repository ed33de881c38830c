//! Counts the forager's requests to the object store, until they are reported to the leader.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use antfarm_protocol::StoreRequests;
use antfarm_store::{Operation, Store};

/// The requests that have not been reported. Clones share them.
#[derive(Clone, Default)]
pub(crate) struct RequestCounts(Arc<Mutex<StoreRequests>>);

impl RequestCounts {
    pub(super) fn observe(&self, store: Store) -> Store {
        let this = self.clone();
        store.observed(move |operation, took, has_succeeded| {
            let mut requests = this.lock();
            let totals = match operation {
                Operation::Get => &mut requests.get,
                Operation::Put => &mut requests.put,
                Operation::List => &mut requests.list,
                Operation::Delete => return, // only queens delete
            };
            totals.count = totals.count.saturating_add(1);
            totals.errors = totals.errors.saturating_add(u32::from(!has_succeeded));
            totals.duration_us = totals.duration_us.saturating_add(took.as_micros().try_into().unwrap_or(u64::MAX));
        })
    }

    /// Offers the requests to `send` if there are any, and forgets them if it returns `true`.
    pub(crate) fn report(&self, send: impl FnOnce(StoreRequests) -> bool) {
        let mut requests = self.lock();
        if *requests != StoreRequests::default() && send(*requests) {
            *requests = StoreRequests::default();
        }
    }

    fn lock(&self) -> MutexGuard<'_, StoreRequests> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
