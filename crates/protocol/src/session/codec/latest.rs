//! Converts a value that consecutive records share only once, so that they also share the result.

use std::sync::Arc;

/// The latest shared value, and what it was converted to.
pub(super) struct Latest<Source: ?Sized, Converted: ?Sized>(Option<(Arc<Source>, Arc<Converted>)>);

impl<Source: ?Sized, Converted: ?Sized> Default for Latest<Source, Converted> {
    fn default() -> Self {
        Self(None)
    }
}

impl<Source: ?Sized, Converted: ?Sized> Latest<Source, Converted> {
    /// Calls `convert` unless `source` is the same allocation as in the previous call.
    pub(super) fn convert(&mut self, source: &Arc<Source>, convert: impl FnOnce() -> Arc<Converted>) -> Arc<Converted> {
        self.0.take_if(|(latest, _)| !Arc::ptr_eq(latest, source));
        let (_, converted) = self.0.get_or_insert_with(|| (Arc::clone(source), convert()));
        Arc::clone(converted)
    }

    pub(super) fn forget_if(&mut self, is_outdated: impl FnOnce(&Converted) -> bool) {
        self.0.take_if(|(_, converted)| is_outdated(converted));
    }
}
