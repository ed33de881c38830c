//! Opens an HTTP/1.1 connection that fails once it stalls.

use std::io::{self, ErrorKind, IoSlice};
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use antfarm_env::{Env, Net, Stream};
use hyper::client::conn::http1::{Builder, SendRequest};
use hyper_util::rt::TokioIo;
use object_store::client::HttpRequestBody;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::{Instant, Sleep, sleep, timeout};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// A connection is closed after this long without a byte in either direction. That also expires idle connections.
const STALL_TIMEOUT: Duration = Duration::from_secs(20);

pub(super) type Connection = SendRequest<HttpRequestBody>;

pub(super) async fn open(net: &Net, address: &str, env: &Env) -> io::Result<Connection> {
    let unreachable = |_| no_response(ErrorKind::HostUnreachable, CONNECT_TIMEOUT);
    let stream = timeout(CONNECT_TIMEOUT, net.connect(address)).await.map_err(unreachable)??;
    let stream = TokioIo::new(Watched { stream, stalled: Box::pin(sleep(STALL_TIMEOUT)) });
    // Without `writev`, hyper copies each body into a buffer that lives as long as the connection.
    let handshake = Builder::new().writev(true).handshake(stream);
    let (connection, driver) = handshake.await.map_err(io::Error::other)?;
    env.spawn(async move {
        let _ = driver.await; // the request in progress receives the error
    });
    Ok(connection)
}

fn no_response(kind: ErrorKind, limit: Duration) -> io::Error {
    io::Error::new(kind, format!("no response within {} s", limit.as_secs()))
}

struct Watched {
    stream: Stream,
    stalled: Pin<Box<Sleep>>,
}

impl Watched {
    fn watch<T>(&mut self, context: &mut Context<'_>, poll: Poll<io::Result<T>>) -> Poll<io::Result<T>> {
        if poll.is_ready() {
            self.stalled.as_mut().reset(Instant::now() + STALL_TIMEOUT);
        }
        self.check(context, poll)
    }

    fn check<T>(&mut self, context: &mut Context<'_>, poll: Poll<io::Result<T>>) -> Poll<io::Result<T>> {
        let stalled = |()| Err(no_response(ErrorKind::TimedOut, STALL_TIMEOUT));
        if poll.is_ready() { poll } else { self.stalled.as_mut().poll(context).map(stalled) }
    }
}

impl AsyncRead for Watched {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let poll = Pin::new(&mut self.stream).poll_read(context, buffer);
        self.watch(context, poll)
    }
}

impl AsyncWrite for Watched {
    fn poll_write(mut self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        let poll = Pin::new(&mut self.stream).poll_write(context, bytes);
        self.watch(context, poll)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let poll = Pin::new(&mut self.stream).poll_write_vectored(context, slices);
        self.watch(context, poll)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        // A flush also succeeds when there was nothing to send, so it does not count as progress.
        let poll = Pin::new(&mut self.stream).poll_flush(context);
        self.check(context, poll)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let poll = Pin::new(&mut self.stream).poll_shutdown(context);
        self.check(context, poll)
    }
}
