//! Frees large values in the background, on one thread at a time.
//!
//! The consensus runtime cannot limit its blocking threads, because [`may_block`](crate::blocking::may_block) needs one
//! to run the other tasks. With a blocking call for each value, a replayed log of deletions could start a thread for
//! each, and their stacks count towards `RLIMIT_DATA`.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use antfarm_env::Env;

type Value = Box<dyn Send>;

/// The values that wait to be dropped. Clones share them.
#[derive(Clone)]
pub(crate) struct Garbage {
    env: Env,
    queue: Arc<Mutex<Queue>>,
}

#[derive(Default)]
struct Queue {
    values: VecDeque<Value>,
    has_thread: bool,
}

impl Garbage {
    pub(crate) fn new(env: Env) -> Self {
        Self { env, queue: Arc::default() }
    }

    /// Drops a possibly large value on a blocking thread, so that freeing it delays no entry.
    pub(crate) fn free(&self, value: impl Send + 'static) {
        if self.add(Box::new(value)) {
            let (env, this) = (self.env.clone(), self.clone());
            let drop_all = move || std::iter::from_fn(|| this.take()).for_each(drop);
            self.env.spawn(async move { env.blocking(drop_all).await });
        }
    }

    /// Returns whether the caller must start the thread.
    fn add(&self, value: Value) -> bool {
        let mut queue = self.queue();
        queue.values.push_back(value);
        !std::mem::replace(&mut queue.has_thread, true)
    }

    /// Returns `None` if the thread must end.
    fn take(&self) -> Option<Value> {
        let mut queue = self.queue();
        let value = queue.values.pop_front();
        queue.has_thread = value.is_some();
        value
    }

    fn queue(&self) -> MutexGuard<'_, Queue> {
        self.queue.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::HashSet;
    use std::sync::RwLock;
    use std::sync::mpsc::{Sender, channel};
    use std::thread::{self, ThreadId};
    use std::time::Duration;

    use antfarm_env::SystemEnvironment;

    use super::*;

    /// Its drop waits for the lock, and then reports its thread.
    struct Slow(Arc<RwLock<()>>, Sender<ThreadId>);

    impl Drop for Slow {
        fn drop(&mut self) {
            drop(self.0.read());
            self.1.send(thread::current().id()).expect("the test waits");
        }
    }

    #[test]
    fn a_burst_of_values_is_freed_on_one_other_thread() {
        let runtime = tokio::runtime::Builder::new_current_thread().build().expect("a runtime can start");
        let env = runtime.block_on(async { Env::new(SystemEnvironment::current()) });
        let (garbage, lock, (sender, dropped)) = (Garbage::new(env.clone()), Arc::new(RwLock::new(())), channel());
        for _burst in 0..3 {
            let held = lock.write().expect("no drop panics");
            runtime.block_on(async {
                (0..100).for_each(|_| garbage.free(Slow(Arc::clone(&lock), sender.clone())));
                env.within(async {}).await; // tasks that start inside this runtime run in order
            });
            drop(held);
            let next = |_| dropped.recv_timeout(Duration::from_mins(1)).expect("each value is dropped");
            let threads: HashSet<ThreadId> = (0..100).map(next).collect();
            assert_eq!(threads.len(), 1);
            assert!(!threads.contains(&thread::current().id()));
        }
    }
}
