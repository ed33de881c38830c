//! Spawns a replica's background tasks and stops them together.

use std::future::{Future, poll_fn};
use std::pin::pin;
use std::sync::Arc;

use antfarm_env::{Env, Task};
use tokio::runtime::{Handle, RuntimeFlavor};
use tokio::sync::watch;

/// Runs a call that may block for long. On a runtime with worker threads, another thread runs the other tasks meanwhile.
pub(crate) fn may_block<T>(call: impl FnOnce() -> T) -> T {
    let has_workers = Handle::try_current().is_ok_and(|runtime| runtime.runtime_flavor() == RuntimeFlavor::MultiThread);
    if has_workers { tokio::task::block_in_place(call) } else { call() }
}

/// Runs each poll of `future` with [`may_block`]. A step of a TLS handshake computes for milliseconds.
pub(crate) async fn may_compute<T>(future: impl Future<Output = T>) -> T {
    let mut future = pin!(future);
    poll_fn(|context| may_block(|| future.as_mut().poll(context))).await
}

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
