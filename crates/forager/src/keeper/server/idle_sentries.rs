//! The pool of idle sentries. A sentry whose last attempt left no process behind can run another attempt.
//!
//! Reuse matters because starting a sentry takes longer than running a short program.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::oneshot;
use tokio::time::timeout;

use super::supervisor::Work;
use crate::keeper::command::SentryMark;

/// A sentry exits after being idle for this long.
const IDLE_TIMEOUT: Duration = Duration::from_secs(5);

type IdleSentry = (SentryMark, oneshot::Sender<Work>);

/// The idle sentries. Clones share the pool.
#[derive(Clone, Default)]
pub(super) struct IdleSentries(Arc<Mutex<Vec<IdleSentry>>>);

impl IdleSentries {
    fn lock(&self) -> MutexGuard<'_, Vec<IdleSentry>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Passes an attempt to an idle sentry that may run it (same `SentryMark`), or returns the attempt if there is
    /// none. The sentry that became idle last is preferred, so that surplus sentries time out.
    pub(super) fn offer(&self, mut work: Work) -> Option<Work> {
        let mut idle_sentries = self.lock();
        while let Some(at) = idle_sentries.iter().rposition(|(mark, _)| *mark == work.context.mark) {
            match idle_sentries.remove(at).1.send(work) {
                Ok(()) => return None,
                Err(back) => work = back, // that sentry has timed out
            }
        }
        Some(work)
    }

    /// Adds a sentry to the idle pool, and waits for its next attempt. Returns `None` after the idle timeout.
    pub(super) async fn wait(&self, mark: SentryMark) -> Option<Work> {
        let (sender, receiver) = oneshot::channel();
        {
            let mut idle_sentries = self.lock();
            idle_sentries.retain(|(_, sender)| !sender.is_closed());
            idle_sentries.push((mark, sender));
        }
        timeout(IDLE_TIMEOUT, receiver).await.ok()?.ok()
    }
}
