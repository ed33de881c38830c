//! Runs replicas on tokio's paused clock with seeded random numbers.
//!
//! Time advances only when every task is idle, so load on the machine cannot cause an election or a timeout.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use antfarm_env::{Environment, Task};
use antfarm_replication::{SimulatedRuntime, TaskOwner};
use rand::rngs::SmallRng;
use rand::{Rng, SeedableRng};
use tokio::task::JoinHandle;
use tokio::time::Instant;

pub(crate) type Runtime = SimulatedRuntime<VirtualTime>;

/// The environment of a `#[tokio::test(start_paused = true)]`. Clones share the clock and the generator.
#[derive(Debug, Clone)]
pub(crate) struct VirtualTime {
    origin: Instant,
    rng: Arc<Mutex<SmallRng>>,
}

impl VirtualTime {
    /// Creates the environment, with the seed from `ANTFARM_SEED`, or 0 if that variable is not set.
    pub(crate) fn new() -> Self {
        let seed = std::env::var("ANTFARM_SEED").map_or(0, |seed| seed.parse().expect("ANTFARM_SEED is a number"));
        println!("ANTFARM_SEED={seed}");
        Self { origin: Instant::now(), rng: Arc::new(Mutex::new(SmallRng::seed_from_u64(seed))) }
    }
}

impl Environment for VirtualTime {
    fn monotonic(&self) -> Duration {
        self.origin.elapsed()
    }

    fn boot_time(&self) -> Duration {
        self.monotonic()
    }

    fn wall_ms(&self) -> u64 {
        u64::try_from(self.monotonic().as_millis()).expect("tests are short")
    }

    fn random(&self) -> u64 {
        self.rng.lock().expect("the generator does not panic").next_u64()
    }

    fn spawn(&self, task: Task) {
        tokio::spawn(task);
    }
}

impl TaskOwner for VirtualTime {
    fn spawn<F: Future<Output: Send + 'static> + Send + 'static>(future: F) -> JoinHandle<F::Output> {
        tokio::spawn(future)
    }
}
