//! Stops a replica that runs out of memory while it loads its stored state, and says how much it needs.
//!
//! It measures the process, because an estimate could refuse a state that fits.

use std::io;
use std::time::Duration;

use antfarm_env::Env;

const MIB: u64 = 1 << 20;

/// Loading stops with this much memory left, which is too little for a queen to run.
const MARGIN_BYTES: u64 = 6 * MIB;

/// Short, so that loading allocates less than the margin between two checks.
const CHECK_INTERVAL: Duration = Duration::from_millis(1);

/// The start of the error's message, which openraft passes on only as text.
pub(crate) const DOES_NOT_FIT: &str = "the stored state does not fit";

/// Watches the memory from the start of a replica until it has applied its stored log.
#[derive(Clone)]
pub(crate) struct MemoryWatch {
    env: Env,
    limit: u64,
    /// The memory in use before the snapshot, or before the first replayed entry.
    used_at_start: u64,
    used: u64,
    first_index: Option<u64>,
    /// The last entry that was stored at the start.
    last_index: u64,
    due_at: Duration,
    has_warned: bool,
}

impl MemoryWatch {
    /// Returns `None` if the environment does not measure memory.
    pub(crate) fn new(env: Env, last_index: u64) -> Option<Self> {
        let (limit, used) = (env.memory_limit()?, env.memory_used()?);
        Some(Self {
            env,
            limit,
            used_at_start: used,
            used,
            first_index: None,
            last_index,
            due_at: Duration::ZERO,
            has_warned: false,
        })
    }

    /// Call it before each step, on the thread that takes the step.
    pub(crate) fn is_exhausted(&mut self) -> bool {
        let now = self.env.monotonic();
        if now < self.due_at {
            return false;
        }
        (self.due_at, self.used) = (now + CHECK_INTERVAL, self.env.memory_used().unwrap_or(self.used));
        // A single step can take more than the margin, and the process then dies without a message.
        if self.used > self.limit / 2 && !std::mem::replace(&mut self.has_warned, true) {
            tracing::warn!(
                "loading the stored state has taken {} of this queen's {} MiB of memory; if it dies now, it needs more",
                self.used / MIB,
                self.limit / MIB
            );
        }
        self.used + MARGIN_BYTES > self.limit || !can_allocate(MARGIN_BYTES)
    }

    /// Fails if there is no memory left for a stored entry.
    pub(crate) fn check_entry(&mut self, index: u64) -> io::Result<()> {
        if !(1..=self.last_index).contains(&index) {
            return Ok(());
        }
        let is_exhausted = self.is_exhausted();
        let first = *self.first_index.get_or_insert_with(|| {
            self.used_at_start = self.used;
            index
        });
        if is_exhausted { Err(self.error("log", index - first, self.last_index + 1 - first)) } else { Ok(()) }
    }

    /// The error for a snapshot or log of which `loaded` parts out of `total` have exhausted the memory.
    pub(crate) fn error(&self, source: &str, loaded: u64, total: u64) -> io::Error {
        let (limit_mib, grown_mib) = (self.limit / MIB, self.used.saturating_sub(self.used_at_start) / MIB);
        let rest_mib = grown_mib.saturating_mul(total - loaded) / loaded.max(1);
        // A quarter more is for the indexes and for running.
        let (need_mib, percent) = ((limit_mib + rest_mib) * 5 / 4, loaded * 100 / total.max(1));
        let message = format!(
            "{DOES_NOT_FIT} into this queen's {limit_mib} MiB of memory, which ran out after {percent}% of the {source}; \
             at that rate it needs about {need_mib} MiB. Keep its data, and start it with more memory"
        );
        io::Error::new(io::ErrorKind::OutOfMemory, message)
    }
}

/// Asks the allocator, because `RLIMIT_DATA` and `RLIMIT_AS` also count pages that are not resident. It asks for small
/// pieces, because jemalloc serves large ones from a separate arena.
fn can_allocate(bytes: u64) -> bool {
    let mut pieces: Vec<Vec<u8>> = (0..bytes / MIB).map(|_| Vec::new()).collect();
    std::hint::black_box(&mut pieces).iter_mut().all(|piece| piece.try_reserve_exact(1 << 20).is_ok())
}
