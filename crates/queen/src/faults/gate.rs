//! Stalls traffic without closing connections, like a network that drops every packet.

use std::future::poll_fn;
use std::io;
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Waker, ready};

use antfarm_env::{Listener, Net, Network, Stream};
use futures_util::future::BoxFuture;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// A switch that blocks traffic while it is closed. It starts open, and passing an open gate costs one atomic load.
#[derive(Default)]
pub(super) struct Gate {
    closed: AtomicBool,
    stalled_traffic: AtomicBool,
    waiting: Mutex<Vec<Waker>>,
}

/// Opens the gate when dropped.
pub(super) struct Closed<'a>(&'a Gate);

impl Gate {
    pub(super) fn close(&self) -> Closed<'_> {
        self.closed.store(true, Ordering::SeqCst);
        Closed(self)
    }

    pub(super) fn is_closed(&self) -> bool {
        self.closed.load(Ordering::SeqCst)
    }

    /// Whether the gate has stalled any traffic since the last [`Gate::reset`].
    pub(super) fn has_stalled_traffic(&self) -> bool {
        self.stalled_traffic.load(Ordering::SeqCst)
    }

    pub(super) fn reset(&self) {
        self.stalled_traffic.store(false, Ordering::SeqCst);
    }

    pub(super) async fn opened(&self) {
        poll_fn(|context| self.poll_open(context)).await;
    }

    /// Wraps `net` so that its connections make no progress while the gate is closed.
    pub(super) fn wrap_network(self: &Arc<Self>, net: Net) -> Net {
        Net::new(Gated { inner: net, gate: self.clone() })
    }

    fn poll_open(&self, context: &Context<'_>) -> Poll<()> {
        if !self.is_closed() {
            return Poll::Ready(());
        }
        let mut waiting = self.waiting();
        if !self.is_closed() {
            return Poll::Ready(());
        }
        self.stalled_traffic.store(true, Ordering::SeqCst);
        if !waiting.iter().any(|waker| waker.will_wake(context.waker())) {
            waiting.push(context.waker().clone());
        }
        Poll::Pending
    }

    fn waiting(&self) -> MutexGuard<'_, Vec<Waker>> {
        self.waiting.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Closed<'_> {
    fn drop(&mut self) {
        self.0.closed.store(false, Ordering::SeqCst);
        let waiting = std::mem::take(&mut *self.0.waiting());
        waiting.into_iter().for_each(Waker::wake);
    }
}

/// A network, listener or stream behind a gate.
struct Gated<T> {
    inner: T,
    gate: Arc<Gate>,
}

impl<T> Gated<T> {
    fn wrap(&self, inner: Stream) -> Stream {
        Box::new(Gated { inner, gate: self.gate.clone() })
    }
}

impl Network for Gated<Net> {
    fn connect<'a>(&'a self, address: &'a str) -> BoxFuture<'a, io::Result<Stream>> {
        Box::pin(async move {
            self.gate.opened().await;
            Ok(self.wrap(self.inner.connect(address).await?))
        })
    }

    fn listen<'a>(&'a self, address: &'a str) -> BoxFuture<'a, io::Result<Box<dyn Listener>>> {
        Box::pin(async move {
            let inner = self.inner.listen(address).await?;
            Ok(Box::new(Gated { inner, gate: self.gate.clone() }) as Box<dyn Listener>)
        })
    }
}

impl Listener for Gated<Box<dyn Listener>> {
    fn accept(&mut self) -> BoxFuture<'_, io::Result<(Stream, String)>> {
        Box::pin(async move {
            let (stream, peer) = self.inner.accept().await?;
            Ok((self.wrap(stream), peer))
        })
    }

    fn local_address(&self) -> String {
        self.inner.local_address()
    }
}

impl AsyncRead for Gated<Stream> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        ready!(self.gate.poll_open(context));
        Pin::new(&mut self.inner).poll_read(context, buffer)
    }
}

impl AsyncWrite for Gated<Stream> {
    fn poll_write(mut self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        ready!(self.gate.poll_open(context));
        Pin::new(&mut self.inner).poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.inner).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.gate.poll_open(context));
        Pin::new(&mut self.inner).poll_shutdown(context)
    }
}
