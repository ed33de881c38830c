//! Reuses the buffers of full blocks, because faulting in fresh pages costs more than hashing them.

use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;

use antfarm_env::Env;

use crate::listing::BLOCK_BYTES;
use crate::lock;

/// How long free buffers outlast the start of a transfer, so that the next one finds them.
const LINGER: Duration = Duration::from_secs(1);

type FreeList = Mutex<Vec<Vec<u8>>>;

/// The free buffers of one store. Clones share them. They are released with the last buffer in use, unless they
/// [linger](Pool::linger), so an idle process holds none.
#[derive(Clone, Default)]
pub(crate) struct Pool(Arc<Mutex<Weak<FreeList>>>);

/// Bytes whose allocation is reused if it has the size of a block.
pub(crate) struct Pooled {
    pub(crate) bytes: Vec<u8>,
    free: Option<Arc<FreeList>>,
}

impl Pool {
    /// An empty buffer with room for `capacity` bytes.
    pub(crate) fn take(&self, capacity: u64) -> Pooled {
        let free = (capacity == BLOCK_BYTES).then(|| self.free_list());
        let mut bytes = free.as_ref().and_then(|free| lock(free).pop()).unwrap_or_default();
        bytes.reserve_exact(usize::try_from(capacity).unwrap_or_default());
        Pooled { bytes, free }
    }

    /// Keeps the free buffers for a moment, if a transfer of this size uses any.
    pub(crate) fn linger(&self, transfer_bytes: u64, env: &Env) {
        if transfer_bytes >= BLOCK_BYTES {
            let free = self.free_list();
            env.spawn(async move {
                tokio::time::sleep(LINGER).await;
                drop(free);
            });
        }
    }

    fn free_list(&self) -> Arc<FreeList> {
        let mut shared = lock(&self.0);
        let free = shared.upgrade().unwrap_or_default();
        *shared = Arc::downgrade(&free);
        free
    }
}

impl Pooled {
    pub(crate) fn into_vec(mut self) -> Vec<u8> {
        self.free = None;
        std::mem::take(&mut self.bytes)
    }
}

impl AsRef<[u8]> for Pooled {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

impl Drop for Pooled {
    fn drop(&mut self) {
        if let Some(free) = &self.free {
            self.bytes.clear();
            lock(free).push(std::mem::take(&mut self.bytes));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_block_is_reused_empty_and_only_while_another_is_in_use() {
        let pool = Pool::default();
        let free_buffers = || lock(&pool.0).upgrade().map(|free| lock(&free).len());
        let held = pool.take(BLOCK_BYTES);
        pool.take(BLOCK_BYTES).bytes.push(1);
        drop(pool.take(BLOCK_BYTES - 1));
        assert_eq!(free_buffers(), Some(1));
        let reused = pool.take(BLOCK_BYTES);
        assert_eq!((reused.bytes.len(), free_buffers()), (0, Some(0)));
        drop((held, reused));
        assert_eq!(free_buffers(), None);
    }

    #[tokio::test(start_paused = true)]
    async fn free_blocks_outlast_a_short_transfer_only_for_a_moment() {
        let pool = Pool::default();
        let free_buffers = || lock(&pool.0).upgrade().map(|free| lock(&free).len());
        pool.linger(BLOCK_BYTES, &crate::tests::env());
        drop(pool.take(BLOCK_BYTES));
        assert_eq!(free_buffers(), Some(1));
        tokio::time::sleep(2 * LINGER).await;
        assert_eq!(free_buffers(), None);
    }
}
