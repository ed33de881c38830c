//! Sets a queen's data aside for the drill `lose-disk`, and deletes it once the queen votes again.
//!
//! ```text
//! losing/ is created ──▶ restart ──▶ log/ and snapshots/ move into it ──▶ renamed to set-aside/ ──▶ deleted
//! ```

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use antfarm_queen::QueenHandle;
use antfarm_storage::{Disk, SystemDisk};
use anyhow::ensure;

use super::data_dir::move_requested;

const LOSING: &str = "losing";
const SET_ASIDE: &str = "set-aside";

/// Interval between two checks of whether the repair has succeeded.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Makes the next process that locks the directory set the data aside. This one still has the log open.
pub(crate) fn request(data_dir: &Path) -> anyhow::Result<()> {
    let kept = data_dir.join(SET_ASIDE);
    ensure!(!kept.exists(), "{} is left from an earlier drill", kept.display());
    Ok(SystemDisk.create_folders(&data_dir.join(LOSING))?)
}

/// Carries out a request, if there is one. The directory must be locked.
pub(super) fn set_aside(data_dir: &Path) -> anyhow::Result<()> {
    if move_requested(data_dir, LOSING, SET_ASIDE)? {
        tracing::warn!(path = %data_dir.join(SET_ASIDE).display(), "set this queen's data aside for a drill");
    }
    Ok(())
}

/// Deletes the data that was set aside, once this queen has applied its own promotion. Never returns.
pub(crate) async fn delete_after_repair(data_dir: PathBuf, queen: &QueenHandle) {
    let kept = data_dir.join(SET_ASIDE);
    if kept.exists() {
        while !is_repaired(queen) {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        tokio::task::spawn_blocking(move || match fs::remove_dir_all(&kept) {
            Ok(()) => tracing::info!("the repair has succeeded; deleted the data that was set aside"),
            Err(error) => tracing::warn!(path = %kept.display(), %error, "cannot delete the data that was set aside"),
        });
    }
    std::future::pending::<()>().await;
}

fn is_repaired(queen: &QueenHandle) -> bool {
    // While the queen replays the log, its member id still names the old voter, so the generations come first.
    let (roles, status) = (queen.redundancy(), queen.status());
    let own = roles.members.get(&status.member).filter(|own| own.generation == roles.generation);
    own.is_some_and(|own| own.generation > 0 && own.replaces.is_none())
        && status.applied_index >= status.configuration_index
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::daemon::data_dir::{LOG, SNAPSHOTS};

    #[test]
    fn setting_data_aside_can_be_completed_after_a_crash_and_never_overwrites_earlier_data() {
        for moved in 0..=2 {
            let dir = tempfile::tempdir().expect("a temporary directory");
            let at = |path: &str| dir.path().join(path);
            request(dir.path()).expect("it is writable");
            for (step, part) in [LOG, SNAPSHOTS].iter().enumerate() {
                fs::create_dir_all(at(if step < moved { LOSING } else { "" }).join(part).join("old"))
                    .expect("it is writable");
            }
            set_aside(dir.path()).expect("it completes");
            assert_eq!(SystemDisk.list(dir.path()).expect("it is readable"), [SET_ASIDE]);
            assert!(at("set-aside/log/old").exists() && at("set-aside/snapshots/old").exists());
            assert!(request(dir.path()).is_err());
        }
    }
}
