//! Tests of log uploads through outages, restarts and restores, on a paused clock.

use std::future::pending;
use std::path::Path;

use antfarm_env::{Env, Environment, Task};
use antfarm_model::{Fence, GraphNo, NodeNo};
use antfarm_storage::{Disk, MemoryDisk};
use antfarm_store::MemoryBackend;
use tokio::sync::mpsc;
use tokio::time::sleep;

use super::*;
use crate::attempt::Log;
use crate::logs::{LogStore, Retention};

const NAMESPACE: Namespace = Namespace([1, 2]);
const RETENTION: Retention = Retention { max_bytes: 1 << 30, max_files: u64::MAX, max_age: Duration::from_hours(1) };

/// Longer than any pause of the uploader.
const SETTLE: Duration = Duration::from_secs(30);

struct PausedClock(Instant);

impl Environment for PausedClock {
    fn monotonic(&self) -> Duration {
        self.0.elapsed()
    }

    fn boot_time(&self) -> Duration {
        self.0.elapsed()
    }

    fn wall_ms(&self) -> u64 {
        self.0.elapsed().as_millis().try_into().expect("tests are short")
    }

    fn random(&self) -> u64 {
        0
    }

    fn spawn(&self, task: Task) {
        tokio::spawn(task);
    }
}

/// A forager's disk and an object store, which outlive its processes.
struct Machine {
    env: Env,
    disk: MemoryDisk,
    backend: MemoryBackend,
    store: Store,
}

impl Machine {
    fn new() -> Self {
        let (env, backend) = (Env::new(PausedClock(Instant::now())), MemoryBackend::default());
        let store = Store::with_backend(Arc::new(backend.clone()), "memory://logs", env.clone());
        Self { env, disk: MemoryDisk::new(), backend, store }
    }

    fn open(&self, retention: Retention) -> LogStore {
        LogStore::open(&self.env, Arc::new(self.disk.clone()), Path::new("/f"), retention, mpsc::channel(1).0)
    }

    fn upload(&self, mut logs: LogStore, restore_base: u64, running: &[u64]) -> LogStore {
        let destination = Destination { store: self.store.clone(), namespace: NAMESPACE, restore_base };
        logs.start_uploads(destination, running.iter().copied().map(attempt).collect());
        logs
    }

    fn start(&self) -> LogStore {
        self.upload(self.open(RETENTION), 0, &[])
    }

    /// The stored log of an attempt, followed by `…` if it is a checkpoint.
    async fn stored(&self, fence: u64) -> Option<String> {
        let stored = self.store.read_log(key(fence)).await.expect("the store is available")?;
        Some(String::from_utf8(stored.log.end()).expect("it is text") + if stored.is_final { "" } else { "…" })
    }
}

fn attempt(fence: u64) -> AttemptRef {
    AttemptRef { graph: GraphNo(1), node: NodeNo(2), index: 3, fence: Fence(fence) }
}

fn key(fence: u64) -> ObjectKey {
    ObjectKey { namespace: NAMESPACE, graph: GraphNo(1), node: NodeNo(2), index: 3, fence: Fence(fence) }
}

fn log(text: &str) -> Log {
    let mut log = Log::default();
    log.push(text.as_bytes());
    log
}

#[tokio::test(start_paused = true)]
async fn checkpoints_are_uploaded_at_intervals_and_a_late_one_never_hides_the_final_log() {
    let machine = Machine::new();
    let logs = machine.start();
    let mut seen = Vec::new();
    for second in 0..25 {
        sleep(Duration::from_millis(500)).await;
        logs.save(attempt(1), log(&"x".repeat(second + 1)), Stage::Running);
        seen.extend(machine.stored(1).await);
        sleep(Duration::from_millis(500)).await;
    }
    seen.dedup();
    assert_eq!(seen, [10, 20].map(|len| "x".repeat(len) + "…"));
    logs.save(attempt(1), log("all"), Stage::Failed);
    sleep(Duration::from_millis(10)).await;
    machine.store.save_log(key(1), &log("late"), false).await.expect("the store is available");
    assert_eq!(machine.stored(1).await.as_deref(), Some("all"));
}

#[tokio::test(start_paused = true)]
async fn logs_are_uploaded_after_an_outage_even_if_the_disk_has_evicted_them() {
    let machine = Machine::new();
    let logs = machine.upload(machine.open(Retention { max_files: 2, ..RETENTION }), 0, &[]);
    machine.backend.set_available(false);
    sleep(SETTLE).await;
    (1..=100).for_each(|fence| logs.save(attempt(fence), log("done"), Stage::Succeeded));
    logs.save(attempt(101), log("so far"), Stage::Running);
    sleep(SETTLE).await;
    machine.backend.set_available(true);
    sleep(SETTLE).await;
    assert_eq!(machine.backend.keys().len(), 101);
    assert_eq!(machine.stored(101).await.as_deref(), Some("so far…"));
}

#[tokio::test(start_paused = true)]
async fn a_restart_resumes_the_interrupted_uploads_and_repeats_no_finished_one() {
    let machine = Machine::new();
    let logs = machine.start();
    logs.save(attempt(1), log("early"), Stage::Succeeded);
    sleep(SETTLE).await;
    machine.store.delete_graph(NAMESPACE, GraphNo(1)).await.expect("the store is available");
    machine.backend.set_available(false);
    logs.save(attempt(2), log("failed"), Stage::Failed);
    logs.save(attempt(3), log("running"), Stage::Running);
    logs.finish(pending()).await;
    machine.backend.set_available(true);
    let _logs = machine.start();
    sleep(SETTLE).await;
    let stored = join_all([1, 2, 3].map(|fence| machine.stored(fence))).await;
    assert_eq!(stored, [None, Some("failed".to_owned()), Some("running…".to_owned())]);
}

#[tokio::test(start_paused = true)]
async fn files_that_a_crash_left_behind_never_replace_a_later_state() {
    let machine = Machine::new();
    let logs = machine.open(RETENTION);
    for (fence, stage) in [(1, Stage::Running), (2, Stage::Failed), (3, Stage::Failed), (4, Stage::Running)] {
        logs.save(attempt(fence), log("abc"), stage);
    }
    logs.finish(pending()).await;
    let mut truncated = machine.disk.create(Path::new("/f/logs/1-2-3-3-0-3-3-0.failed")).expect("it can be written");
    truncated.write(b"a").expect("it can be written");
    for (fence, is_final) in [(1, false), (2, true)] {
        machine.store.save_log(key(fence), &log("abcdef"), is_final).await.expect("the store is available");
    }
    machine.upload(machine.open(RETENTION), 0, &[1, 4]).finish(pending()).await;
    let stored = join_all([1, 2, 3, 4].map(|fence| machine.stored(fence))).await;
    assert_eq!(stored, ["abcdef…", "abcdef", "a…", "abc…"].map(|text| Some(text.to_owned())));
}

#[tokio::test(start_paused = true)]
async fn a_stop_uploads_the_last_logs_but_none_from_before_a_restore() {
    let machine = Machine::new();
    let logs = machine.open(Retention { max_bytes: 0, ..RETENTION });
    for fence in [1, 100] {
        logs.save(attempt(fence), log("before"), Stage::Succeeded);
    }
    let logs = machine.upload(logs, 100, &[]);
    for fence in [2, 101] {
        logs.save(attempt(fence), log("after"), Stage::Succeeded);
    }
    logs.finish(pending()).await;
    let stored = join_all([1, 2, 100, 101].map(|fence| machine.stored(fence))).await;
    assert_eq!(stored, [None, None, Some("before".to_owned()), Some("after".to_owned())]);
}

#[tokio::test(start_paused = true)]
async fn a_stop_uploads_a_backlog_for_as_long_as_the_store_makes_progress() {
    for (delay, stored) in [(Duration::from_millis(100), 2_000), (Duration::from_hours(1), 0)] {
        let machine = Machine::new();
        machine.backend.set_delay(delay);
        machine.backend.set_available(stored > 0);
        let (logs, began) = (machine.start(), Instant::now());
        (1..=2_000).for_each(|fence| logs.save(attempt(fence), log("text"), Stage::Succeeded));
        logs.finish(pending()).await;
        assert_eq!(machine.backend.keys().len(), stored);
        assert_eq!(began.elapsed() > 2 * STALL_TIMEOUT, stored > 0, "it took {:?}", began.elapsed());
    }
}

#[tokio::test(start_paused = true)]
async fn a_forced_stop_does_not_wait_for_a_backlog() {
    let machine = Machine::new();
    machine.backend.set_delay(Duration::from_millis(100));
    let (logs, began) = (machine.start(), Instant::now());
    (1..=2_000).for_each(|fence| logs.save(attempt(fence), log("text"), Stage::Succeeded));
    logs.finish(sleep(Duration::from_secs(5))).await;
    assert!(began.elapsed().as_secs() == 5 && machine.backend.keys().len() < 2_000);
}
