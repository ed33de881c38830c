//! Limits the number of connections, without letting slow clients keep others out.
//!
//! At the limit, a new connection replaces the one that has waited longest for its client: for a handshake, a request, a
//! body, or room for a response. A connection is safe while the queen works for it.

use std::collections::BTreeMap;
use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use antfarm_env::Stream;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore};
use tokio::time::{Instant, Sleep, sleep, timeout};

use crate::metrics::Metrics;

/// A connection is evicted only after waiting this long, so that a burst of prompt clients queues instead.
const MIN_WAIT: Duration = Duration::from_millis(100);

/// Interval between searches for a connection to evict.
const SEARCH_INTERVAL: Duration = Duration::from_millis(25);

/// A transfer of this size counts as progress, so that trickling bytes does not.
const PROGRESS_BYTES: usize = 16 << 10;

/// A connection is closed if its client reads nothing for this long, even below the limit.
const WRITE_TIMEOUT: Duration = Duration::from_mins(1);

type Open = Arc<Mutex<BTreeMap<u64, Connection>>>;

/// The open connections of the server. An upgraded connection no longer counts.
pub(super) struct Connections {
    limit: u32,
    permits: Arc<Semaphore>,
    open: Open,
    next: u64,
    metrics: Metrics,
}

/// Counts a connection until it is dropped.
pub(super) struct Slot {
    pub(super) connection: Connection,
    number: u64,
    open: Open,
    _permit: OwnedSemaphorePermit,
}

/// A cheap handle to the activity of one connection. Each request carries it as an extension.
#[derive(Clone)]
pub(crate) struct Connection {
    activity: Arc<Mutex<Activity>>,
    evicted: Arc<Notify>,
}

struct Activity {
    progress_at: Instant,
    bytes_since_progress: usize,
    /// The number of [`Busy`] guards.
    busy: usize,
}

/// Protects a connection from eviction until it is dropped.
pub(crate) struct Busy(Connection);

impl Connections {
    pub(super) fn new(limit: u32, metrics: Metrics) -> Self {
        Self { limit, permits: Arc::new(Semaphore::new(limit as usize)), open: Open::default(), next: 0, metrics }
    }

    /// Makes room for a new connection. Waits while all others are busy or make progress.
    pub(super) async fn admit(&mut self) -> Slot {
        let permit = loop {
            if self.permits.available_permits() == 0 {
                self.evict();
            }
            if let Ok(permit) = timeout(SEARCH_INTERVAL, self.permits.clone().acquire_owned()).await {
                break permit.expect("it is never closed");
            }
        };
        let connection = Connection::new();
        self.next += 1;
        lock(&self.open).insert(self.next, connection.clone());
        Slot { connection, number: self.next, open: self.open.clone(), _permit: permit }
    }

    /// Closes the connection that has waited longest for its client, if any has waited for `MIN_WAIT`.
    pub(super) fn evict(&self) {
        let mut open = lock(&self.open);
        let oldest = open.iter().filter_map(|(number, one)| Some((one.waiting_since()?, *number))).min();
        let oldest = oldest.filter(|(since, _)| since.elapsed() >= MIN_WAIT);
        if let Some(connection) = oldest.and_then(|(_, number)| open.remove(&number)) {
            connection.evicted.notify_one();
            self.metrics.connection_evicted();
        }
    }

    pub(super) async fn all_closed(&self) {
        let _ = self.permits.acquire_many(self.limit).await; // it is never closed
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        lock(&self.open).remove(&self.number);
    }
}

impl Connection {
    pub(super) fn new() -> Self {
        let activity = Activity { progress_at: Instant::now(), bytes_since_progress: 0, busy: 0 };
        Self { activity: Arc::new(Mutex::new(activity)), evicted: Arc::default() }
    }

    pub(crate) fn busy(&self) -> Busy {
        lock(&self.activity).busy += 1;
        Busy(self.clone())
    }

    pub(super) async fn evicted(&self) {
        self.evicted.notified().await;
    }

    /// Wraps the connection's stream, so that it records progress and applies `WRITE_TIMEOUT`.
    pub(super) fn watch(&self, stream: Stream) -> Stream {
        Box::new(Watched { stream, connection: self.clone(), write_deadline: None })
    }

    fn waiting_since(&self) -> Option<Instant> {
        let activity = lock(&self.activity);
        (activity.busy == 0).then_some(activity.progress_at)
    }

    fn transferred(&self, bytes: usize) {
        let mut activity = lock(&self.activity);
        activity.bytes_since_progress += bytes;
        if activity.bytes_since_progress >= PROGRESS_BYTES {
            (activity.progress_at, activity.bytes_since_progress) = (Instant::now(), 0);
        }
    }
}

impl Drop for Busy {
    fn drop(&mut self) {
        let mut activity = lock(&self.0.activity);
        activity.busy -= 1;
        activity.progress_at = Instant::now();
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

struct Watched {
    stream: Stream,
    connection: Connection,
    /// Set while a write is blocked.
    write_deadline: Option<Pin<Box<Sleep>>>,
}

impl Watched {
    fn written(&mut self, cx: &mut Context<'_>, result: Poll<io::Result<usize>>) -> Poll<io::Result<usize>> {
        if let Poll::Ready(Ok(bytes)) = result {
            self.write_deadline = None;
            self.connection.transferred(bytes);
        }
        self.unless_stalled(cx, result)
    }

    fn unless_stalled<T>(&mut self, cx: &mut Context<'_>, result: Poll<io::Result<T>>) -> Poll<io::Result<T>> {
        if result.is_ready() {
            return result;
        }
        ready!(self.write_deadline.get_or_insert_with(|| Box::pin(sleep(WRITE_TIMEOUT))).as_mut().poll(cx));
        Poll::Ready(Err(io::Error::new(io::ErrorKind::TimedOut, "the client stopped reading")))
    }
}

impl AsyncRead for Watched {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let before = buf.filled().len();
        ready!(Pin::new(&mut self.stream).poll_read(cx, buf))?;
        self.connection.transferred(buf.filled().len() - before);
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for Watched {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        let result = Pin::new(&mut self.stream).poll_write(cx, buf);
        self.written(cx, result)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let result = Pin::new(&mut self.stream).poll_write_vectored(cx, bufs);
        self.written(cx, result)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let result = Pin::new(&mut self.stream).poll_flush(cx);
        self.unless_stalled(cx, result)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let result = Pin::new(&mut self.stream).poll_shutdown(cx);
        self.unless_stalled(cx, result)
    }
}
