//! Receives a forager's signals without losing one during a reload.
//!
//! A handler could take a signal just before `exec`, and the default action would kill the process just after it. So
//! the signals are blocked in every thread and read from a signalfd. An unread one stays pending across `exec`.

use std::io;

use anyhow::Context;
use nix::sys::signal::{SigSet, Signal};
use nix::sys::signalfd::{SfdFlags, SignalFd};
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;
use tokio::signal::unix::{SignalKind, signal};

const HANDLED: [Signal; 3] = [Signal::SIGHUP, Signal::SIGINT, Signal::SIGTERM];

/// The queue of SIGHUP, SIGINT and SIGTERM.
pub(crate) struct Signals(AsyncFd<SignalFd>);

impl Signals {
    /// Starts queueing the signals. Must be called before any thread starts.
    pub(crate) fn block() -> anyhow::Result<()> {
        SigSet::from_iter(HANDLED).thread_block().context("cannot block signals")
    }

    /// Undoes [`Signals::block`] in a child process, which inherits it.
    pub(crate) fn unblock() -> anyhow::Result<()> {
        SigSet::from_iter(HANDLED).thread_unblock().context("cannot unblock signals")
    }

    pub(crate) fn open() -> io::Result<Self> {
        // These handlers never run. They keep programs from inheriting an ignored signal, as under `nohup`.
        for handled in HANDLED {
            drop(signal(SignalKind::from_raw(handled as i32))?);
        }
        let queue = SignalFd::with_flags(&SigSet::from_iter(HANDLED), SfdFlags::SFD_CLOEXEC | SfdFlags::SFD_NONBLOCK)?;
        #[expect(deprecated, reason = "its successor is unsafe, for types that do not own their descriptor")]
        AsyncFd::with_interest(queue, Interest::READABLE).map(Self)
    }

    /// Takes the next signal. Cancelling the future loses none.
    pub(crate) async fn next(&self) -> io::Result<Signal> {
        let read = |queue: &SignalFd| queue.read_signal()?.ok_or(io::Error::from(io::ErrorKind::WouldBlock));
        let received = self.0.async_io(Interest::READABLE, read).await?;
        Ok(Signal::try_from(received.ssi_signo.cast_signed())?)
    }
}
