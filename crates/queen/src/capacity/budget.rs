//! Reserves a queen's working memory, before a request or a background task uses it.
//!
//! `watermarks.rs` divides the memory between the state and the two shares here.

use std::sync::Arc;

use tokio::sync::{OwnedSemaphorePermit, Semaphore, watch};

/// A share is counted in fractions, because the memory limit can change.
const FRACTIONS: u32 = 1 << 20;

/// A part of the working memory. Its users get room in the order in which they ask. One that needs more than the whole
/// share runs alone.
pub(crate) struct Share {
    pool: Pool,
    bytes: u64,
}

/// Room in a share, until it is dropped.
#[derive(Default)]
pub(crate) struct Allotment {
    permit: Option<OwnedSemaphorePermit>,
    share_bytes: u64,
}

/// The part of a share that outlasts a change of the memory limit.
#[derive(Clone)]
pub(super) struct Pool {
    free: Arc<Semaphore>,
    waiting: Arc<watch::Sender<usize>>,
}

/// Counts a task as waiting for as long as it exists.
struct Waiting<'a>(&'a watch::Sender<usize>);

impl Pool {
    pub(super) fn new() -> Self {
        Self { free: Arc::new(Semaphore::new(FRACTIONS as usize)), waiting: Arc::default() }
    }

    pub(super) fn of_size(&self, bytes: u64) -> Share {
        Share { pool: self.clone(), bytes }
    }
}

impl Share {
    /// Takes room if there is enough, and nobody waits for it.
    pub(crate) fn try_take(&self, bytes: u64) -> Option<Allotment> {
        let permit = self.pool.free.clone().try_acquire_many_owned(fractions(bytes, self.bytes)).ok()?;
        Some(Allotment { permit: Some(permit), share_bytes: self.bytes })
    }

    /// Waits for room.
    pub(crate) async fn take(&self, bytes: u64) -> Allotment {
        if let Some(allotment) = self.try_take(bytes) {
            return allotment;
        }
        self.pool.waiting.send_modify(|count| *count += 1);
        let _waiting = Waiting(&self.pool.waiting);
        let permit = self.pool.free.clone().acquire_many_owned(fractions(bytes, self.bytes)).await.ok();
        Allotment { permit, share_bytes: self.bytes }
    }

    /// Returns once somebody waits for room, so that a cache can give up its own.
    pub(crate) async fn wanted(&self) {
        let _ = self.pool.waiting.subscribe().wait_for(|count| *count > 0).await; // `self` keeps the channel open
    }

    pub(crate) const fn bytes(&self) -> u64 {
        self.bytes
    }

    /// The bytes that are taken.
    pub(crate) fn taken_bytes(&self) -> u64 {
        let taken = u64::from(FRACTIONS) - self.pool.free.available_permits() as u64;
        self.bytes.saturating_mul(taken) / u64::from(FRACTIONS)
    }
}

impl Allotment {
    pub(crate) fn covers(&self, bytes: u64) -> bool {
        self.excess(bytes).is_some()
    }

    /// Gives back all but `bytes`.
    pub(crate) fn shrink_to(&mut self, bytes: u64) {
        if let (Some(excess), Some(permit)) = (self.excess(bytes), &mut self.permit) {
            drop(permit.split(excess));
        }
    }

    fn excess(&self, bytes: u64) -> Option<usize> {
        let held = self.permit.as_ref().map_or(0, OwnedSemaphorePermit::num_permits);
        held.checked_sub(fractions(bytes, self.share_bytes) as usize)
    }
}

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        self.0.send_modify(|count| *count -= 1);
    }
}

fn fractions(bytes: u64, share_bytes: u64) -> u32 {
    let fractions = bytes.saturating_mul(FRACTIONS.into()).div_ceil(share_bytes.max(1));
    u32::try_from(fractions).unwrap_or(FRACTIONS).min(FRACTIONS)
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;

    use super::*;

    #[tokio::test]
    async fn a_user_that_exceeds_the_share_runs_alone_and_is_not_overtaken() {
        let share = Pool::new().of_size(1_024);
        let mut first = share.take(1_000).await;
        first.shrink_to(256);
        assert_eq!((share.taken_bytes(), first.covers(256), first.covers(257)), (256, true, false));
        assert!(share.wanted().now_or_never().is_none());

        let mut large = Box::pin(share.take(5_000));
        assert!((&mut large).now_or_never().is_none());
        assert!(share.wanted().now_or_never().is_some() && share.try_take(1).is_none());
        drop(first);
        assert!(large.await.covers(5_000));
        assert!(share.wanted().now_or_never().is_none() && share.taken_bytes() == 0);
    }
}
