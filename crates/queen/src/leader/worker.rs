//! A task beside the leader's loop, which the loop wakes when there may be work for it.

use std::sync::Arc;

use tokio::sync::{Notify, oneshot};

use super::context::Context;

/// A handle to the task. Dropping it stops the task.
pub(super) struct Worker {
    changed: Arc<Notify>,
    _stop: oneshot::Sender<()>,
}

impl Worker {
    /// Spawns `run`, whose second argument is notified by [`Self::wake`].
    pub(super) fn start<F>(context: &Context, run: impl FnOnce(Context, Arc<Notify>) -> F) -> Self
    where
        F: Future<Output = ()> + Send + 'static,
    {
        let (stop, stopped) = oneshot::channel();
        let changed = Arc::new(Notify::new());
        let work = run(context.clone(), Arc::clone(&changed));
        context.shared.env.spawn(async move {
            tokio::select! {
                biased;
                _ = stopped => {}
                () = work => {}
            }
        });
        Self { changed, _stop: stop }
    }

    pub(super) fn wake(&self) {
        self.changed.notify_one();
    }
}
