//! The keeper's end of its connection to a sentry.

use std::borrow::Borrow;
use std::io;
use std::os::unix::net::UnixStream;
use std::time::Duration;

use rustix::net::{SendFlags, send};
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;

use crate::keeper::descriptors::{Streams, send_with};
use crate::keeper::frame::{FrameBuffer, encode};
use crate::keeper::protocol::{SentryEvent, SentryRequest};

/// The pause between writes to a full socket while the keeper has no descriptor to watch it with.
const RETRY_PAUSE: Duration = Duration::from_millis(5);

/// A socket that is watched for room only while it is full. Otherwise each read of the sentry would wake the keeper.
pub(super) struct SentrySocket(AsyncFd<UnixStream>);

impl SentrySocket {
    /// Also returns the sentry's end.
    pub(super) fn pair() -> io::Result<(Self, UnixStream)> {
        let (ours, theirs) = UnixStream::pair()?;
        ours.set_nonblocking(true)?;
        Ok((Self(watch(ours, Interest::READABLE)?), theirs))
    }

    /// Returns `None` if the connection has closed or failed.
    pub(super) async fn receive(&self, frames: &mut FrameBuffer) -> Option<SentryEvent> {
        loop {
            if let Some(event) = frames.next().ok()? {
                return Some(event);
            }
            if !self.0.async_io(Interest::READABLE, |mut socket| frames.fill(&mut socket)).await.ok()? {
                return None;
            }
        }
    }

    pub(super) async fn send(&self, request: SentryRequest) -> io::Result<()> {
        self.write_all(&encode(&request).map_err(io::Error::other)?).await
    }

    /// Sends a request with copies of the program's ends of the pipes.
    pub(super) async fn send_start(&self, request: SentryRequest, pipes: impl Borrow<Streams>) -> io::Result<()> {
        let frame = encode(&request).map_err(io::Error::other)?;
        drop(request);
        let sent = self.write(|socket| send_with(socket, &frame, pipes.borrow())).await?;
        self.write_all(&frame[sent..]).await
    }

    async fn write_all(&self, frame: &[u8]) -> io::Result<()> {
        let mut sent = 0;
        while sent < frame.len() {
            sent += self.write(|socket| Ok(send(socket, &frame[sent..], SendFlags::NOSIGNAL)?)).await?;
        }
        Ok(())
    }

    async fn write(&self, write: impl Fn(&UnixStream) -> io::Result<usize>) -> io::Result<usize> {
        loop {
            match write(self.0.get_ref()) {
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
                written => return written,
            }
            match self.0.get_ref().try_clone().and_then(|copy| watch(copy, Interest::WRITABLE)) {
                Ok(watched) => return watched.async_io(Interest::WRITABLE, write).await,
                Err(_) => tokio::time::sleep(RETRY_PAUSE).await,
            }
        }
    }
}

#[expect(deprecated, reason = "its successor is unsafe, for types that do not own their descriptor")]
fn watch(socket: UnixStream, interest: Interest) -> io::Result<AsyncFd<UnixStream>> {
    AsyncFd::with_interest(socket, interest)
}
