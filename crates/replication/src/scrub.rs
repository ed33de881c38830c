//! Verifies a running replica's files, so that damage is found while the state in memory and the other members are intact.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use antfarm_planted::{Bug, planted};
use antfarm_storage::{SnapshotFile, SnapshotFiles, StorageError};
use futures_util::future::BoxFuture;
use tokio::time::sleep;

use crate::blocking::SlowDrop;
use crate::compaction::Compaction;
use crate::core::RaftCore;
use crate::health::Flaw;

/// Interval between two checks that the files still exist.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The pause between two passes is this long, or [`PASS_FACTOR`] times the last pass if that is longer.
const PASS_PAUSE: Duration = Duration::from_mins(1);
const PASS_FACTOR: u32 = 10;

/// After each step, a paced pass rests for this multiple of the step's duration, within [`STEP_PAUSES`].
const STEP_FACTOR: u32 = 50;
const STEP_PAUSES: (Duration, Duration) = (Duration::from_millis(10), Duration::from_secs(1));

/// The result of one pass.
#[derive(Debug, Clone, Default)]
pub struct Scrubbed {
    /// The damage that remains.
    pub damage: Option<String>,
    /// The damage that a new snapshot removed.
    pub repaired: Option<String>,
}

pub(crate) struct Scrubber {
    core: Arc<RaftCore>,
    files: SnapshotFiles,
    compaction: Compaction,
    /// The damage that the latest rewritten snapshot removed, and when, on the monotonic clock.
    rewritten: Mutex<Option<(String, Duration)>>,
    /// Held during a pass at full speed.
    hurrying: tokio::sync::Mutex<()>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Pace {
    Background,
    FullSpeed,
}

impl Scrubber {
    pub(crate) fn new(core: Arc<RaftCore>, files: SnapshotFiles, compaction: Compaction) -> Self {
        Self { core, files, compaction, rewritten: Mutex::default(), hurrying: tokio::sync::Mutex::default() }
    }

    /// Runs until the replica stops. The first pass can wait, because starting has verified all files.
    pub(crate) async fn run(self: Arc<Self>) {
        let checks = async {
            loop {
                sleep(CHECK_INTERVAL).await;
                if self.has_files().await && !self.has_snapshot().await {
                    self.compaction.suspect_snapshot();
                }
            }
        };
        // A rewrite can take long, and must not delay the checks.
        let suspicions = async {
            loop {
                sleep(CHECK_INTERVAL / 2).await;
                if self.compaction.take_suspicion() {
                    self.scrub_now().await;
                }
            }
        };
        let passes = async {
            let (env, mut took) = (&self.core.context.env, Duration::ZERO);
            loop {
                sleep(PASS_PAUSE.max(took * PASS_FACTOR)).await;
                let began = env.monotonic();
                self.pass(Pace::Background).await;
                took = env.monotonic().saturating_sub(began);
            }
        };
        tokio::join!(checks, suspicions, passes);
    }

    pub(crate) fn scrub_now(&self) -> BoxFuture<'_, Scrubbed> {
        Box::pin(async {
            let _turn = self.hurrying.lock().await;
            self.pass(Pace::FullSpeed).await
        })
    }

    pub(crate) fn rewritten(&self) -> Option<(String, Duration)> {
        self.rewritten.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    async fn pass(&self, pace: Pace) -> Scrubbed {
        let health = &self.core.context.health;
        if !self.has_files().await {
            return Scrubbed { damage: health.finding(Flaw::LostFiles), repaired: None };
        }
        let (mut snapshot, mut repaired) = (self.verify_snapshot(pace).await, None);
        if let Some(damage) = snapshot.as_ref().err().and_then(StorageError::data_loss)
            && self.has_files().await // the whole directory may have been in the middle of its deletion
            && !planted(Bug::DamagedSnapshotKept)
        {
            snapshot = self.rewrite_snapshot(&damage).await;
            repaired = snapshot.is_ok().then_some(damage);
        }
        let Err(error) = self.verify_log(pace).await.and(snapshot) else {
            health.clear_damage();
            return Scrubbed { damage: None, repaired };
        };
        let damage = error.data_loss().inspect(|damage| health.add_finding(Flaw::DamagedFiles, damage));
        Scrubbed { damage: damage.or_else(|| Some(format!("the files could not be verified: {error}"))), repaired }
    }

    /// Whether the log's files are in place. Once they are not, this member never counts as a copy again.
    async fn has_files(&self) -> bool {
        let (health, engine) = (&self.core.context.health, self.core.engine.clone());
        if !health.has_lost_files()
            && let Err(error) = self.step(Pace::FullSpeed, move || engine.check_files()).await
            && let Some(damage) = error.data_loss()
        {
            health.add_finding(if error.is_not_found() { Flaw::LostFiles } else { Flaw::DamagedFiles }, &damage);
        }
        !health.has_lost_files()
    }

    async fn has_snapshot(&self) -> bool {
        let (Some((_, file)), files) = (self.compaction.snapshot(), self.files.clone()) else { return true };
        self.step(Pace::FullSpeed, move || files.load(&file).is_ok()).await
    }

    async fn rewrite_snapshot(&self, damage: &str) -> Result<(), StorageError> {
        tracing::warn!(damage, "writing a new snapshot from the state in memory");
        let files = self.files.clone();
        self.step(Pace::FullSpeed, move || files.create_folder()).await?;
        self.compaction.write_snapshot(&self.core.raft).await;
        self.verify_snapshot(Pace::FullSpeed).await?;
        let rewritten = (damage.to_owned(), self.core.context.env.monotonic());
        *self.rewritten.lock().unwrap_or_else(PoisonError::into_inner) = Some(rewritten);
        Ok(())
    }

    /// Verifies the latest snapshot, which is the only one that a start or a transfer reads.
    async fn verify_snapshot(&self, pace: Pace) -> Result<(), StorageError> {
        let Some((_, file)) = self.compaction.snapshot() else { return Ok(()) };
        let Err(error) = self.read_snapshot(file.clone(), pace).await else { return Ok(()) };
        let files = self.files.clone();
        let latest = self.step(Pace::FullSpeed, move || files.latest()).await;
        if latest.is_ok_and(|latest| latest.is_some_and(|it| it.index > file.index)) { Ok(()) } else { Err(error) }
    }

    async fn read_snapshot(&self, file: SnapshotFile, pace: Pace) -> Result<(), StorageError> {
        let files = self.files.clone();
        let mut unfinished = Some(self.step(pace, move || files.load_uncached(&file).map(SlowDrop::new)).await?);
        while let Some(mut reader) = unfinished {
            let read = move || reader.get_mut().next_chunk().map(|chunk| chunk.map(|_| reader));
            unfinished = self.step(pace, read).await?;
        }
        Ok(())
    }

    /// A log can grow faster than a paced pass reads it, so the pass also ends once all that it began with is purged.
    async fn verify_log(&self, pace: Pace) -> Result<(), StorageError> {
        let (mut next, end) = (Some(0), self.core.engine.bounds().next());
        while let Some(cursor) = next.filter(|_| pace == Pace::FullSpeed || self.core.engine.bounds().first <= end) {
            let engine = self.core.engine.clone();
            next = self.step(pace, move || engine.scrub(cursor)).await?;
        }
        Ok(())
    }

    async fn step<T: Send + 'static>(&self, pace: Pace, read: impl FnOnce() -> T + Send + 'static) -> T {
        let env = &self.core.context.env;
        let began = env.monotonic();
        let result = env.blocking(read).await;
        if pace == Pace::Background {
            sleep((env.monotonic().saturating_sub(began) * STEP_FACTOR).clamp(STEP_PAUSES.0, STEP_PAUSES.1)).await;
        }
        result
    }
}
