//! The pool of idle sentries, whose last attempt left no process and which can run another.
//!
//! Starting a sentry takes longer than running a short program.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::oneshot;
use tokio::time::timeout;

use super::attend::Work;
use crate::keeper::command::SentryMark;

/// A sentry exits after being idle for this long.
const SPARE_FOR: Duration = Duration::from_secs(5);

type Spare = (SentryMark, oneshot::Sender<Work>);

/// The idle sentries. Clones share the pool.
#[derive(Clone, Default)]
pub(super) struct Spares(Arc<Mutex<Vec<Spare>>>);

impl Spares {
    fn lock(&self) -> MutexGuard<'_, Vec<Spare>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Hands work to the most recently idle sentry with the same mark, so that surplus ones time out. Returns the work
    /// if there is none.
    pub(super) fn give(&self, mut work: Work) -> Option<Work> {
        let mut spares = self.lock();
        while let Some(at) = spares.iter().rposition(|(mark, _)| *mark == work.1.mark) {
            match spares.remove(at).1.send(work) {
                Ok(()) => return None,
                Err(back) => work = back, // that sentry has timed out
            }
        }
        Some(work)
    }

    /// Waits for work for an idle sentry. Returns `None` after the idle timeout.
    pub(super) async fn wait(&self, mark: SentryMark) -> Option<Work> {
        let (gives, given) = oneshot::channel();
        {
            let mut spares = self.lock();
            spares.retain(|(_, spare)| !spare.is_closed());
            spares.push((mark, gives));
        }
        timeout(SPARE_FOR, given).await.ok()?.ok()
    }
}
