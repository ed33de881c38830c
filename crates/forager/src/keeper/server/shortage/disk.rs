//! Kills the program that has filled the disk of the data directory.

use std::collections::BTreeSet;
use std::fs::{self, Metadata};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use antfarm_storage::SystemDisk;
use antfarm_store::Space;

use super::{KillCause, Program, Programs};
use crate::attempt::Shortage;
use crate::disk_space::Volume;
use crate::files::FILES_DIR;
use crate::keeper::WORK_DIR;
use crate::keeper::server::supervisor::on_thread;
use crate::process::descendants;

const INTERVAL: Duration = Duration::from_millis(250);

/// The disk must be full in this many measurements in a row, which gives the forager time to free space.
const PATIENCE: u32 = 6;

/// While no program is to blame, the directories are measured again after this many.
const SEARCH_AGAIN_AFTER: u32 = 40;

/// How far the times of files may lag behind the wall clock.
const FILE_CLOCK_LAG_MS: u64 = 10;

/// What one program has written, and the most that was free during its life.
#[derive(Clone, Copy)]
struct Share {
    used: Space,
    most_free: Space,
}

pub(super) async fn watch(programs: Programs, data: PathBuf) {
    let mut full_for = 0;
    loop {
        let volume = Volume::of(&SystemDisk, &data);
        programs.record_free(volume.free);
        // The forager resumes work only above this level, so a program that leaves a little free must not stay.
        let is_full = if full_for > 0 { volume.is_nearly_full() } else { volume.is_full() };
        full_for = if is_full { full_for % SEARCH_AGAIN_AFTER + 1 } else { 0 };
        if full_for == PATIENCE && kill_culprit(&programs, &data).await {
            full_for = 0;
        }
        tokio::time::sleep(INTERVAL).await;
    }
}

/// Returns whether a program was to blame.
async fn kill_culprit(programs: &Programs, data: &Path) -> bool {
    let running = programs.running();
    let (measured, root) = (running.clone(), data.to_owned());
    let shares: Vec<_> =
        on_thread(move || measured.iter().map(|(sentry, program)| share(*sentry, program, &root)).collect()).await;
    // Space may have returned during the search.
    let Some(at) = culprit(&shares, Volume::of(&SystemDisk, data)) else { return false };
    let Space { bytes, files } = shares[at].used;
    running[at].1.request_kill(KillCause::Shortage(Shortage::Disk { bytes, files }));
    true
}

/// The program that took the largest part of the space that it found. None is to blame if its end would not free
/// enough, or if other writers than programs took most of that space.
fn culprit(shares: &[Share], volume: Volume) -> Option<usize> {
    let amount = |space| u128::from(scarce(volume, space));
    let total: u128 = shares.iter().map(|share| amount(share.used)).sum();
    let may_be_blamed = |share: &Share| {
        volume.is_nearly_full() && amount(share.used) >= amount(volume.floor()) && 2 * total >= amount(share.most_free)
    };
    let candidates = shares.iter().enumerate().filter(|(_, share)| may_be_blamed(share));
    candidates.max_by_key(|(_, share)| (amount(share.used) << 32) / amount(share.most_free).max(1)).map(|(at, _)| at)
}

/// The inodes of `space` if the volume is short of those, and otherwise its bytes.
fn scarce(volume: Volume, space: Space) -> u64 {
    if volume.free.files < 2 * volume.floor().files { space.files } else { space.bytes }
}

/// Counts the files that the program has written and that its end would free: those in its directories, and deleted
/// ones that it holds open. Omits what cannot be read. This blocks.
fn share(sentry: u32, program: &Program, data: &Path) -> Share {
    let (activity, device) = (program.activity(), fs::metadata(data).map(|dir| dir.dev()).ok());
    let (mut used, mut seen) = (Space::default(), BTreeSet::new());
    let mut count = |file: &Metadata| {
        let changed_ms = u64::try_from(file.ctime() * 1_000 + file.ctime_nsec() / 1_000_000).unwrap_or(0);
        let is_written = changed_ms + FILE_CLOCK_LAG_MS >= program.started_ms;
        if is_written && (file.is_dir() || file.nlink() == 1 || seen.insert(file.ino())) {
            used = Space { bytes: used.bytes + file.blocks() * 512, files: used.files + 1 };
        }
    };
    let entries = |dir: PathBuf| fs::read_dir(dir).into_iter().flatten().flatten();
    let is_on_disk = |file: &Metadata| Some(file.dev()) == device;
    // A tool's `cwd` is not removed with the attempt.
    let is_temporary = |dir: &PathBuf| [WORK_DIR, FILES_DIR].iter().any(|parent| dir.starts_with(data.join(parent)));
    let mut pending: Vec<_> = activity.dir.filter(is_temporary).into_iter().chain([program.work_dir.clone()]).collect();
    while let Some(dir) = pending.pop() {
        for entry in entries(dir) {
            if let Some(file) = entry.metadata().ok().filter(is_on_disk) {
                count(&file);
                pending.extend(file.is_dir().then(|| entry.path()));
            }
        }
    }
    let descriptors = descendants(sentry).into_keys().flat_map(|id| entries(format!("/proc/{id}/fd").into()));
    let open = descriptors.filter_map(|descriptor| fs::metadata(descriptor.path()).ok());
    open.filter(|file| is_on_disk(file) && file.nlink() == 0).for_each(|file| count(&file));
    Share { used, most_free: activity.most_free }
}

#[cfg(test)]
mod tests {
    use std::io::Read;
    use std::process::{Command, Stdio};

    use super::*;

    #[test]
    fn a_program_is_blamed_for_the_part_of_the_free_bytes_or_inodes_that_it_took() {
        let kinds: [fn(u64) -> Space; 2] = [|bytes| Space { bytes, files: 640 }, |files| Space { bytes: 640, files }];
        for space in kinds {
            let blamed = |free, shares: &[(u64, u64)]| {
                let shares = shares.iter().map(|(used, free)| Share { used: space(*used), most_free: space(*free) });
                culprit(&shares.collect::<Vec<_>>(), Volume { total: space(640), free: space(free) })
            };
            assert_eq!(blamed(0, &[(400, 600), (200, 200)]), Some(1), "the larger one left room");
            assert_eq!(blamed(0, &[(190, 600), (220, 600), (190, 600)]), Some(1), "they filled it together");
            assert_eq!(blamed(0, &[(600, 600), (3, 1)]), Some(0), "the late one is too small to matter");
            assert_eq!(blamed(0, &[(100, 600)]), None, "another writer filled it");
            assert_eq!(blamed(20, &[(580, 600)]), None, "space has returned");
        }
    }

    #[test]
    fn only_new_files_that_end_with_the_attempt_count() -> std::io::Result<()> {
        let data = tempfile::tempdir()?;
        let script = "mkdir -p work/1/a files/1 cwd; touch work/1/a/b files/1/c cwd/d; ln work/1/a/b work/1/hard
            ln -s ../../cwd work/1/link; (exec 3> deleted 4> kept; rm deleted; echo; read -r line); :";
        let mut command = Command::new("sh");
        command.args(["-c", script]).current_dir(&data).stderr(Stdio::null());
        let mut sentry = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;
        sentry.stdout.take().expect("it is piped").read_exact(&mut [0])?;
        let files = [("cwd", 0), ("files/1", 0), ("files/1", u64::MAX)].map(|(cwd, started_ms)| {
            let program = Program::new(None, &data.path().join("work/1"), Some(data.path().join(cwd)), started_ms);
            share(sentry.id(), &program, data.path()).used.files
        });
        sentry.wait()?;
        assert_eq!(files, [4, 5, 0]);
        Ok(())
    }
}
