//! The environment of a process in a directed test: the runtime's clock, seeded random numbers and a stub keeper.

use std::future::{Future, pending};
use std::pin::Pin;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use antfarm_env::{Env, Environment, Task};
use antfarm_forager::{Host, KeeperKind, ProgramCall, ProgramEnd, ProgramSimulator, SimulatedKeeper};
use tokio::time::Instant;

use crate::random::Random;

/// An `Env` whose random numbers depend only on the seed. Its clocks are deterministic if the runtime's time is paused.
pub(super) fn env(seed: u64) -> Env {
    Env::new(SimulatedEnvironment { began: Instant::now(), random: Mutex::new(Random::new(seed)) })
}

/// A forager host whose simulated programs never exit.
pub(super) fn host(env: &Env) -> Host {
    let keeper = SimulatedKeeper::new(Arc::new(EndlessPrograms(env.clone())));
    Host { boot_id: "one".into(), keeper: KeeperKind::Simulated(keeper) }
}

struct SimulatedEnvironment {
    began: Instant,
    random: Mutex<Random>,
}

impl Environment for SimulatedEnvironment {
    fn monotonic(&self) -> Duration {
        self.began.elapsed()
    }

    fn boot_time(&self) -> Duration {
        self.began.elapsed()
    }

    fn wall_ms(&self) -> u64 {
        u64::try_from(self.began.elapsed().as_millis()).unwrap_or(u64::MAX)
    }

    fn random(&self) -> u64 {
        self.random.lock().unwrap_or_else(PoisonError::into_inner).next()
    }

    fn spawn(&self, task: Task) {
        tokio::spawn(task);
    }
}

struct EndlessPrograms(Env);

impl ProgramSimulator for EndlessPrograms {
    fn env(&self) -> Env {
        self.0.clone()
    }

    fn run(&self, _: ProgramCall) -> Pin<Box<dyn Future<Output = ProgramEnd> + Send>> {
        Box::pin(pending())
    }
}
