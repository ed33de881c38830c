//! Follows the free space of the data directory, and removes what can be fetched or built again when it is low.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use antfarm_env::Env;
use antfarm_storage::Disk;
use tokio::sync::Semaphore;

use crate::config::INSTALL_DIR;
use crate::disk_space::Volume;
use crate::files::Files;
use crate::installed;

/// The shortest interval between measurements, and the longest while attempts run.
const MIN_INTERVAL: Duration = Duration::from_millis(20);
const BUSY_INTERVAL: Duration = Duration::from_millis(250);

/// The interval between clean-ups while the disk stays low on space. Each step towards a full disk starts one at once.
const CLEAN_UP_INTERVAL: Duration = Duration::from_secs(10);

/// All times are on the monotonic clock.
pub(crate) struct DiskWatch {
    disk: Arc<dyn Disk>,
    data: PathBuf,
    volume: Volume,
    measured_at: Duration,
    clean_up_at: Duration,
    /// Allows one clean-up at a time.
    clean_up: Arc<Semaphore>,
}

impl DiskWatch {
    pub(crate) fn new(disk: Arc<dyn Disk>, data: PathBuf) -> Self {
        let (volume, clean_up) = (Volume::of(disk.as_ref(), &data), Arc::new(Semaphore::new(1)));
        Self { disk, data, volume, measured_at: Duration::ZERO, clean_up_at: Duration::ZERO, clean_up }
    }

    pub(super) fn volume(&self) -> Volume {
        self.volume
    }

    /// When the next measurement is due if attempts are running.
    pub(super) fn due_at(&self) -> Option<Duration> {
        self.volume.is_limited().then(|| self.measured_at + BUSY_INTERVAL)
    }

    pub(super) fn update(&mut self, env: &Env, files: &mut Files, now: Duration) {
        if now < self.measured_at + MIN_INTERVAL {
            return;
        }
        let before = std::mem::replace(&mut self.volume, Volume::of(self.disk.as_ref(), &self.data));
        self.measured_at = now;
        if !before.is_low() || (self.volume.is_full() && !before.is_full()) {
            self.clean_up_at = now;
        }
        if self.volume.is_low()
            && now >= self.clean_up_at
            && let Ok(permit) = Arc::clone(&self.clean_up).try_acquire_owned()
        {
            self.clean_up_at = now + CLEAN_UP_INTERVAL;
            let (cache, environments) = (files.free_space(), self.remove_environments(env.clone()));
            env.spawn(async move {
                cache.await;
                environments.await;
                drop(permit);
            });
        }
    }

    /// Environments cost more to replace than the cache, so they are removed only if space is still low.
    fn remove_environments(&self, env: Env) -> impl Future<Output = ()> + use<> {
        let (disk, dir) = (Arc::clone(&self.disk), self.data.join(INSTALL_DIR));
        let now = SystemTime::UNIX_EPOCH + Duration::from_millis(env.wall_ms());
        let remove = move || {
            if disk.exists(&dir).unwrap_or(false)
                && Volume::of(disk.as_ref(), &dir).is_low()
                && let Err(error) = installed::remove_unused(&dir, now)
            {
                tracing::warn!(path = %dir.display(), %error, "cannot remove the unused environments");
            }
        };
        async move { env.blocking(remove).await }
    }
}
