//! Clocks, randomness and tasks of one process.

use std::fmt;
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::oneshot;

/// A task to be run in the background.
pub type Task = Pin<Box<dyn Future<Output = ()> + Send + 'static>>;

/// Blocking work, which would stall other async tasks.
pub type Work = Box<dyn FnOnce() + Send + 'static>;

/// The interface behind an [`Env`]. The real implementation is [`SystemEnvironment`](crate::SystemEnvironment).
pub trait Environment: Send + Sync + 'static {
    /// Time since an arbitrary origin, on a monotonic clock that stops while the machine is suspended.
    fn monotonic(&self) -> Duration;

    /// Time since an arbitrary origin, on a monotonic clock that keeps running while the machine is suspended.
    fn boot_time(&self) -> Duration;

    /// Wall-clock time in milliseconds since the Unix epoch. It is not monotonic.
    fn wall_ms(&self) -> u64;

    /// A random number, uniform over all `u64`.
    fn random(&self) -> u64;

    /// Spawns a background task, which runs until it completes or the process exits.
    fn spawn(&self, task: Task);

    /// Runs work on a thread that may block. The default runs it inline, as a single-threaded simulation needs.
    fn run_blocking(&self, work: Work) {
        work();
    }

    /// The bytes of memory that the process may use, if known. The limit can change at any time.
    fn memory_limit(&self) -> Option<u64> {
        None
    }

    /// The bytes of memory that the process uses and that no file backs, if known.
    #[doc(hidden)]
    fn memory_used(&self) -> Option<u64> {
        None
    }
}

/// A cheap handle to the [`Environment`] of a process.
#[derive(Clone)]
pub struct Env(Arc<dyn Environment>);

impl Env {
    /// Wraps an environment.
    pub fn new(environment: impl Environment) -> Self {
        Self(Arc::new(environment))
    }

    /// Time since an arbitrary origin, on a monotonic clock that stops while the machine is suspended.
    pub fn monotonic(&self) -> Duration {
        self.0.monotonic()
    }

    /// Time since an arbitrary origin, on a monotonic clock that keeps running while the machine is suspended.
    pub fn boot_time(&self) -> Duration {
        self.0.boot_time()
    }

    /// Wall-clock time in milliseconds since the Unix epoch. It is not monotonic.
    pub fn wall_ms(&self) -> u64 {
        self.0.wall_ms()
    }

    /// A random number, uniform over all `u64`.
    pub fn random(&self) -> u64 {
        self.0.random()
    }

    /// The bytes of memory that the process may use, if known. Reads several small files.
    pub fn memory_limit(&self) -> Option<u64> {
        self.0.memory_limit()
    }

    /// The bytes of memory that the process uses and that no file backs, if known. Reads a small file.
    #[doc(hidden)]
    pub fn memory_used(&self) -> Option<u64> {
        self.0.memory_used()
    }

    /// A random duration below `bound`, so that many processes do not act at the same moment.
    pub fn jitter(&self, bound: Duration) -> Duration {
        let nanos = u64::try_from(bound.as_nanos()).unwrap_or(u64::MAX).max(1);
        Duration::from_nanos(self.random() % nanos)
    }

    /// Spawns a background task, which runs until it completes or the process exits.
    pub fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        self.0.spawn(Box::pin(task));
    }

    /// Runs a future as a task of this environment, and waits for its value. Tasks that the future spawns also run in
    /// this environment.
    pub async fn within<T: Send + 'static>(&self, future: impl Future<Output = T> + Send + 'static) -> T {
        let (sender, receiver) = oneshot::channel();
        self.spawn(async move {
            let _ = sender.send(future.await); // the caller may have stopped waiting
        });
        receiver.await.expect("the task panicked, or the runtime is shutting down")
    }

    /// Runs blocking work on a thread that may block, and waits for its value.
    /// Dropping the future does not stop the work.
    pub async fn blocking<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> T {
        let (sender, receiver) = oneshot::channel();
        self.0.run_blocking(Box::new(move || {
            let _ = sender.send(work()); // the caller may have stopped waiting
        }));
        receiver.await.expect("the blocking call panicked, or the runtime is shutting down")
    }
}

impl fmt::Debug for Env {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Env")
    }
}
