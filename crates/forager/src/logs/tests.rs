//! Tests of log retention and disk failures.

use antfarm_model::{Fence, GraphNo, NodeNo};
use antfarm_storage::{MemoryDisk, SystemDisk};

use super::files::BLOCK_BYTES;
use super::*;

const RETENTION: Retention =
    Retention { max_bytes: 8 * BLOCK_BYTES, max_files: u64::MAX, max_age: Duration::from_secs(10) };

fn attempt(fence: u64) -> AttemptRef {
    AttemptRef { graph: GraphNo(1), node: NodeNo(2), index: 3, fence: Fence(fence) }
}

/// The log of the attempt with this fence. The fence is also its save time, in milliseconds.
fn entry(fence: u64, stage: Stage) -> Entry {
    let mut log = Log::default();
    log.push(fence.to_string().as_bytes());
    Entry { attempt: attempt(fence), log: Arc::new(log), stage, saved_ms: fence }
}

fn open(disk: &MemoryDisk, retention: Retention) -> Files {
    let mut files = Files::new(Arc::new(disk.clone()), "/f/logs".into(), retention);
    files.load().expect("memory can be listed");
    files
}

fn stored(files: &Files, now_ms: u64) -> Vec<u64> {
    (0..200).filter(|fence| files.read(&attempt(*fence), Some(0), now_ms).is_some()).collect()
}

#[test]
fn logs_of_successful_attempts_never_evict_logs_of_failed_attempts() {
    let disk = MemoryDisk::new();
    let mut files = open(&disk, RETENTION);
    for fence in 0..100 {
        let stage = if fence == 3 { Stage::Failed } else { Stage::Succeeded };
        files.write(&entry(fence, Stage::Running)).expect("it fits");
        files.write(&entry(fence, stage)).expect("it fits");
    }
    let mut files = open(&disk, RETENTION);
    assert_eq!(stored(&files, 100), [3, 94, 95, 96, 97, 98, 99]);
    for fence in 100..110 {
        files.write(&entry(fence, Stage::Failed)).expect("it fits");
    }
    files.write(&entry(110, Stage::Succeeded)).expect("failures leave room");
    assert_eq!(stored(&files, 110), [99, 104, 105, 106, 107, 108, 109, 110]);
    assert_eq!(disk.list(Path::new("/f/logs")).expect("it exists").len(), 8);
}

#[test]
fn logs_are_deleted_when_they_expire_or_exceed_a_lowered_size_limit_but_other_files_are_kept() {
    let (disk, dir) = (MemoryDisk::new(), Path::new("/f/logs"));
    let mut files = open(&disk, RETENTION);
    for (fence, stage) in [(1, Stage::Failed), (2, Stage::Failed), (3, Stage::Succeeded)] {
        files.write(&entry(fence, stage)).expect("it fits");
    }
    let names = ["1-2-3-1-1-1-1-0.failed", "1-2-3-2-2-1-1-0.failed", "1-2-3-3-3-1-1-0.succeeded"];
    assert_eq!(disk.list(dir).expect("it exists"), names, "later versions read these names");
    let others = ["1-2-3-4-5-6-7-8.bak", "notes"];
    for name in others {
        disk.create(&dir.join(name)).expect("a memory disk accepts writes");
    }
    assert_eq!(stored(&files, 10_002), [2, 3]);
    let mut files = open(&disk, Retention { max_bytes: BLOCK_BYTES, ..RETENTION });
    files.expire(10_002);
    assert_eq!(stored(&files, 0), [2]);
    files.expire(10_003);
    assert_eq!(disk.list(dir).expect("it exists"), others);
}

#[test]
fn the_number_of_logs_is_bounded_by_the_setting_and_by_the_inodes_that_stay_free() {
    for (max_files, inodes) in [(6, 1_000), (u64::MAX, 8)] {
        let disk = MemoryDisk::new();
        disk.report_inodes(inodes);
        let mut files = open(&disk, Retention { max_bytes: u64::MAX, max_files, ..RETENTION });
        for fence in 0..100 {
            files.write(&entry(fence, if fence == 3 { Stage::Failed } else { Stage::Succeeded })).expect("it fits");
        }
        assert_eq!(stored(&files, 100), [3, 95, 96, 97, 98, 99]);
        for fence in 100..110 {
            files.write(&entry(fence, Stage::Failed)).expect("it fits");
        }
        assert_eq!(stored(&files, 110), [99, 105, 106, 107, 108, 109]);
    }
}

#[test]
fn logs_are_deleted_at_startup_and_later_when_inodes_run_low() {
    let disk = MemoryDisk::new();
    let mut files = open(&disk, RETENTION);
    for fence in 0..8 {
        files.write(&entry(fence, if fence == 0 { Stage::Failed } else { Stage::Succeeded })).expect("it fits");
    }
    disk.report_inodes(8);
    free_inodes(&(Arc::new(disk.clone()) as Arc<dyn Disk>), Path::new("/f"), RETENTION);
    let mut files = open(&disk, RETENTION);
    assert_eq!(stored(&files, 8), [0, 3, 4, 5, 6, 7]);
    for name in ["/f/a", "/f/b"] {
        disk.create(Path::new(name)).expect("a memory disk accepts writes");
    }
    files.expire(8);
    assert_eq!(stored(&files, 8), [0, 5, 6, 7]);
}

#[test]
fn checkpoints_keep_the_name_that_0_1_1_reads_until_a_store_is_used() {
    let disk = MemoryDisk::new();
    let mut files = open(&disk, RETENTION);
    files.write(&entry(1, Stage::Running)).expect("it fits");
    files.mark_uploaded_before(0);
    files.mark_uploaded_before(2);
    open(&disk, RETENTION).write(&entry(2, Stage::Running)).expect("it fits");
    let names = ["1-2-3-1-1-1-1-0.failed", "1-2-3-2-2-1-1-0.running", "uploaded-before-2"];
    assert_eq!(disk.list(Path::new("/f/logs")).expect("it exists"), names);
}

#[test]
fn a_full_queue_of_unsaved_logs_drops_the_logs_of_successful_attempts_first() {
    let (mut unsaved, count) = (Unsaved::default(), unsaved::MAX_ENTRIES as u64);
    unsaved.push(entry(0, Stage::Failed));
    (1..=count).for_each(|fence| unsaved.push(entry(fence, Stage::Succeeded)));
    assert_eq!([0, 1, 2].map(|fence| unsaved.find(&attempt(fence)).is_some()), [true, false, true]);
    assert_eq!(unsaved.take_releasable(), []);
    (1..=count).for_each(|fence| unsaved.push(entry(count + fence, Stage::Failed)));
    assert_eq!(unsaved.take_releasable(), [attempt(0)], "the keeper may discard an evicted failure");
}

#[test]
fn deleted_log_directory_is_recreated_with_private_permissions() {
    use std::os::unix::fs::PermissionsExt as _;
    let data = tempfile::tempdir().expect("a temporary directory");
    let dir = data.path().join("logs");
    let mut files = Files::new(Arc::new(SystemDisk), dir.clone(), RETENTION);
    files.write(&entry(1, Stage::Failed)).expect("it fits");
    std::fs::remove_dir_all(&dir).expect("it exists");
    files.write(&entry(2, Stage::Failed)).expect("it fits");
    assert_eq!(stored(&files, 2), [2]);
    let mode = |path: &Path| std::fs::metadata(path).expect("it exists").permissions().mode() & 0o777;
    assert_eq!([mode(&dir), mode(&dir.join("1-2-3-2-2-1-1-0.failed"))], [0o700, 0o600]);
}
