//! Stalls traffic without closing connections, like a network that drops every packet. Also counts the traffic.

use std::future::poll_fn;
use std::io;
use std::ops::Range;
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Waker, ready};

use antfarm_env::{Handshake, Listener, Net, Network, Stream};
use antfarm_store::{Backend, BackendError, Children, Store};
use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::stream::BoxStream;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// A switch that blocks traffic while it is closed. It starts open, and passing an open gate costs one atomic load.
#[derive(Default)]
pub(super) struct Gate {
    closed: AtomicBool,
    stalled_traffic: AtomicBool,
    bytes: AtomicU64,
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

    /// Polls `future` only while the gate is open.
    pub(super) async fn pass<T>(&self, mut future: impl Future<Output = T> + Unpin) -> T {
        poll_fn(|context| {
            ready!(self.poll_open(context));
            Pin::new(&mut future).poll(context)
        })
        .await
    }

    /// The bytes that were read and written since the previous call.
    pub(super) fn take_bytes(&self) -> u64 {
        self.bytes.swap(0, Ordering::Relaxed)
    }

    fn count(&self, bytes: usize) -> usize {
        self.bytes.fetch_add(bytes as u64, Ordering::Relaxed);
        bytes
    }

    pub(super) fn wrap_store(self: &Arc<Self>, store: Store) -> Store {
        store.wrapped(|inner| Arc::new(Gated { inner, gate: self.clone() }))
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

/// A network, listener, stream or store behind a gate.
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

    fn accept_peer(&mut self) -> BoxFuture<'_, io::Result<Handshake>> {
        Box::pin(async move {
            let (handshake, gate) = (self.inner.accept_peer().await?, self.gate.clone());
            let gated =
                async { handshake.await.map(|(inner, peer)| (Box::new(Gated { inner, gate }) as Stream, peer)) };
            Ok(Box::pin(gated) as Handshake)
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
        let before = buffer.filled().len();
        ready!(Pin::new(&mut self.inner).poll_read(context, buffer))?;
        self.gate.count(buffer.filled().len() - before);
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for Gated<Stream> {
    fn poll_write(mut self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        ready!(self.gate.poll_open(context));
        Pin::new(&mut self.inner).poll_write(context, bytes).map_ok(|written| self.gate.count(written))
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        parts: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        ready!(self.gate.poll_open(context));
        Pin::new(&mut self.inner).poll_write_vectored(context, parts).map_ok(|written| self.gate.count(written))
    }

    fn is_write_vectored(&self) -> bool {
        self.inner.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.inner).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.gate.poll_open(context));
        Pin::new(&mut self.inner).poll_shutdown(context)
    }
}

type Reply<'a, T> = BoxFuture<'a, Result<T, BackendError>>;

#[warn(clippy::missing_trait_methods, reason = "a default would bypass the wrapped backend's own method")]
impl Backend for Gated<Arc<dyn Backend>> {
    fn put<'a>(&'a self, key: &'a str, bytes: Bytes) -> Reply<'a, ()> {
        Box::pin(self.gate.pass(self.inner.put(key, bytes)))
    }

    fn put_uncached<'a>(&'a self, key: &'a str, bytes: Bytes) -> Reply<'a, ()> {
        Box::pin(self.gate.pass(self.inner.put_uncached(key, bytes)))
    }

    fn put_first<'a>(&'a self, key: &'a str, bytes: Bytes) -> Reply<'a, ()> {
        Box::pin(self.gate.pass(self.inner.put_first(key, bytes)))
    }

    fn put_parts<'a>(&'a self, key: &'a str, parts: BoxStream<'a, Bytes>) -> Reply<'a, ()> {
        Box::pin(self.gate.pass(self.inner.put_parts(key, parts)))
    }

    fn get<'a>(&'a self, key: &'a str, range: Option<Range<u64>>, max_bytes: u64) -> Reply<'a, Option<Bytes>> {
        Box::pin(self.gate.pass(self.inner.get(key, range, max_bytes)))
    }

    fn list<'a>(&'a self, prefix: &'a str) -> Reply<'a, Children> {
        Box::pin(self.gate.pass(self.inner.list(prefix)))
    }

    fn delete<'a>(&'a self, keys: &'a [String]) -> Reply<'a, ()> {
        Box::pin(self.gate.pass(self.inner.delete(keys)))
    }

    fn remove_leftovers<'a>(&'a self, prefix: &'a str) -> Reply<'a, ()> {
        Box::pin(self.gate.pass(self.inner.remove_leftovers(prefix)))
    }
}
