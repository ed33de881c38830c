//! The single runtime type that openraft is compiled for.
//!
//! openraft is generic over its runtime, so passing the caller's runtime type on would compile all of it again in every
//! crate that starts a replica. [`Runtime`] uses tokio's timers and channels, and reaches the caller's runtime through
//! [`Hooks`] for the two things that a simulation replaces: spawning and random numbers.

use std::time::Duration;

use antfarm_env::Task;
use openraft::{AsyncRuntime, OptionalSend};
use openraft_rt_tokio::TokioRuntime as Tokio;
use rand::Rng;
use tokio::sync::oneshot;

/// openraft's runtime. It spawns tasks and draws random numbers with the [`Hooks`] in scope, and panics if there are
/// none.
#[derive(Debug)]
pub(crate) enum Runtime {}

/// The parts of the caller's runtime that openraft uses.
#[derive(Clone, Copy)]
pub(crate) struct Hooks {
    spawn: fn(Task),
    rng: fn() -> Box<dyn Rng>,
}

tokio::task_local! {
    static HOOKS: Hooks;
}

impl Hooks {
    pub(crate) fn of<R: AsyncRuntime>() -> Self {
        Self { spawn: |task| drop(R::spawn(task)), rng: || Box::new(R::thread_rng()) }
    }

    /// Puts the hooks in scope for `future` and for every task that openraft spawns from it.
    pub(crate) fn scope<F: Future>(self, future: F) -> impl Future<Output = F::Output> {
        HOOKS.scope(self, future)
    }
}

impl AsyncRuntime for Runtime {
    type JoinError = oneshot::error::RecvError;
    type JoinHandle<T: OptionalSend + 'static> = oneshot::Receiver<T>;
    type Sleep = <Tokio as AsyncRuntime>::Sleep;
    type Instant = <Tokio as AsyncRuntime>::Instant;
    type TimeoutError = <Tokio as AsyncRuntime>::TimeoutError;
    type Timeout<R, T: Future<Output = R> + OptionalSend> = <Tokio as AsyncRuntime>::Timeout<R, T>;
    type ThreadLocalRng = Box<dyn Rng>;
    type Mpsc = <Tokio as AsyncRuntime>::Mpsc;
    type Watch = <Tokio as AsyncRuntime>::Watch;
    type Oneshot = <Tokio as AsyncRuntime>::Oneshot;
    type Mutex<T: OptionalSend + 'static> = <Tokio as AsyncRuntime>::Mutex<T>;

    fn spawn<T>(future: T) -> Self::JoinHandle<T::Output>
    where
        T: Future + OptionalSend + 'static,
        T::Output: OptionalSend + 'static,
    {
        let (sender, receiver) = oneshot::channel();
        let task: Task = Box::pin(async move {
            let output = future.await;
            let _ = sender.send(output); // a detached task has no receiver
        });
        let hooks = HOOKS.get();
        (hooks.spawn)(Box::pin(hooks.scope(task)));
        receiver
    }

    fn sleep(duration: Duration) -> Self::Sleep {
        Tokio::sleep(duration)
    }

    fn sleep_until(deadline: Self::Instant) -> Self::Sleep {
        Tokio::sleep_until(deadline)
    }

    fn timeout<R, F: Future<Output = R> + OptionalSend>(duration: Duration, future: F) -> Self::Timeout<R, F> {
        Tokio::timeout(duration, future)
    }

    fn timeout_at<R, F: Future<Output = R> + OptionalSend>(deadline: Self::Instant, future: F) -> Self::Timeout<R, F> {
        Tokio::timeout_at(deadline, future)
    }

    /// Tasks are cancelled only when the process ends, so a task that returned no value has panicked.
    fn is_panic(_: &Self::JoinError) -> bool {
        true
    }

    fn thread_rng() -> Self::ThreadLocalRng {
        (HOOKS.get().rng)()
    }

    fn new(_: usize) -> Self {
        unreachable!("a replica runs on its caller's runtime")
    }

    fn block_on<F: Future<Output = T>, T>(&mut self, _: F) -> T {
        match *self {}
    }
}

#[cfg(test)]
mod tests {
    use openraft::rt::deterministic_rng::DeterministicRng;

    use super::*;

    type Seeded = DeterministicRng<Tokio>;

    /// The first random number drawn in a task that another task spawned.
    async fn nested_draw<R: AsyncRuntime>() -> u64 {
        let child = R::spawn(async { R::spawn(async { R::thread_rng().next_u64() }).await.expect("no panic") });
        child.await.expect("no panic")
    }

    #[tokio::test]
    async fn nested_tasks_use_the_random_generator_of_the_callers_runtime() {
        let direct = Seeded::scope(7, nested_draw::<Seeded>()).await;
        let hooked = Seeded::scope(7, Hooks::of::<Seeded>().scope(nested_draw::<Runtime>())).await;
        assert_eq!(hooked, direct);
    }

    #[tokio::test]
    async fn joining_a_task_that_panicked_fails() {
        let joined = Hooks::of::<Tokio>().scope(async { Runtime::spawn(async { panic!("injected") }).await });
        assert!(joined.await.is_err());
    }
}
