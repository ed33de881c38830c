//! Keeps slow calls from stopping the other tasks of the consensus thread.

use std::future::poll_fn;
use std::pin::pin;

use tokio::runtime::{Handle, RuntimeFlavor};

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

/// A value that is dropped with [`may_block`], such as an open snapshot. Freeing a large file takes long.
pub(crate) struct SlowDrop<T>(Option<Box<T>>);

impl<T> SlowDrop<T> {
    pub(crate) fn new(value: T) -> Self {
        Self(Some(Box::new(value)))
    }

    pub(crate) fn get_mut(&mut self) -> &mut T {
        self.0.as_mut().expect("only consuming it takes the value")
    }

    pub(crate) fn into_inner(mut self) -> T {
        *self.0.take().expect("only consuming it takes the value")
    }
}

impl<T> Drop for SlowDrop<T> {
    fn drop(&mut self) {
        if let Some(value) = self.0.take() {
            may_block(|| drop(value));
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc::channel;
    use std::time::Duration;

    use super::*;

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn the_only_worker_runs_other_tasks_during_a_slow_call() {
        let slow = tokio::spawn(async {
            let (sender, receiver) = channel();
            tokio::spawn(async move { sender.send(()) });
            may_compute(async move { receiver.recv_timeout(Duration::from_mins(1)) }).await
        });
        assert_eq!(slow.await.expect("it does not panic"), Ok(()));
    }
}
