//! The leader's writes to the store for backups.

use std::time::Duration;

use antfarm_model::StoreMarker;
use antfarm_scheduler::State;
use antfarm_store::Store;
use tokio::sync::oneshot;
use tokio::time::sleep;

use crate::shared::Shared;

const RETRY: Duration = Duration::from_secs(1);

/// A handle to the task. Dropping it stops the task.
pub(super) struct Backups {
    _stop: oneshot::Sender<()>,
}

impl Backups {
    /// Returns `None` if this queen has no store for backups.
    pub(super) fn start(shared: &Shared) -> Option<Self> {
        let (store, own) = (shared.store.backups()?.clone(), shared.clone());
        let (stop, stopped) = oneshot::channel();
        shared.env.spawn(async move {
            tokio::select! {
                biased;
                _ = stopped => {}
                () = mark(&own, &store) => {}
            }
        });
        Some(Self { _stop: stop })
    }
}

/// Writes a marker into a separate store, because a directory accepts no other object first.
async fn mark(shared: &Shared, store: &Store) {
    while shared.options.has_separate_backup_store() {
        if let Some(namespace) = shared.replica.read(State::namespace)
            && store.write_marker(StoreMarker { namespace, id: 0 }).await.is_ok()
        {
            return;
        }
        sleep(RETRY).await;
    }
}
