//! Counts SIGINT and SIGTERM: the first requests a clean stop, and the second an immediate one.

use anyhow::Context;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::watch;

use crate::console::Console;

/// The conventional exit status after Ctrl-C.
const INTERRUPTED: i32 = 130;

/// Awaits `wait`. On Ctrl-C, prints `message` and exits. The message should say that the awaited work continues without
/// this process.
pub async fn unless_interrupted<T>(console: &Console, message: &str, wait: impl Future<Output = T>) -> T {
    tokio::select! {
        end = wait => end,
        Ok(()) = tokio::signal::ctrl_c() => {
            console.end_progress();
            console.notice(message);
            std::process::exit(INTERRUPTED)
        }
    }
}

/// The number of stop signals received. Clones share the count.
#[derive(Clone)]
pub struct Interrupts(watch::Receiver<u32>);

impl Interrupts {
    /// Starts counting SIGINT and SIGTERM. From then on, these signals no longer terminate the process.
    pub fn listen() -> anyhow::Result<Self> {
        let handled = "cannot handle SIGINT and SIGTERM";
        let mut interrupt = signal(SignalKind::interrupt()).context(handled)?;
        let mut terminate = signal(SignalKind::terminate()).context(handled)?;
        let (sender, receiver) = watch::channel(0);
        tokio::spawn(async move {
            loop {
                tokio::select! {
                    _ = interrupt.recv() => {}
                    _ = terminate.recv() => {}
                }
                sender.send_modify(|count| *count += 1);
            }
        });
        Ok(Self(receiver))
    }

    /// Whether SIGINT or SIGTERM has been received.
    pub fn any(&self) -> bool {
        *self.0.borrow() > 0
    }

    /// Waits until `count` signals have arrived.
    pub fn reach(&self, count: u32) -> impl Future<Output = ()> + Send + use<> {
        let mut receiver = self.0.clone();
        async move {
            if receiver.wait_for(|now| *now >= count).await.is_err() {
                std::future::pending::<()>().await; // the runtime is shutting down, so no more signals will arrive
            }
        }
    }
}
