//! Spawns a replica's background tasks and stops them together.

use std::future::Future;
use std::sync::Arc;

use antfarm_env::{Env, Task};
use tokio::sync::watch;

/// Spawns tasks that end when the replica stops. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Tasks {
    env: Env,
    /// Set to true to stop the tasks. Each running task holds a receiver.
    stop: Arc<watch::Sender<bool>>,
}

impl Tasks {
    pub(crate) fn new(env: Env) -> Self {
        Self { env, stop: Arc::new(watch::Sender::new(false)) }
    }

    /// Runs a task until it ends or the replica stops, which cancels it at its next `await`.
    pub(crate) fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        self.spawn_boxed(Box::pin(task));
    }

    /// The non-generic part of `spawn`, so that the wrapping future is compiled only once.
    fn spawn_boxed(&self, task: Task) {
        let mut stop = self.stop.subscribe();
        self.env.spawn(async move {
            tokio::select! {
                biased;
                _ = stop.wait_for(|stop| *stop) => {}
                () = task => {}
            }
        });
    }

    /// Stops all tasks and waits until they have ended.
    pub(crate) async fn stop(&self) {
        self.stop.send_replace(true);
        self.stop.closed().await;
    }
}
