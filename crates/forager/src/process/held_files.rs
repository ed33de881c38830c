//! Finds the files that a persistent worker still holds after an attempt.

use std::collections::BTreeSet;
use std::fs;
use std::io::{self, ErrorKind};
use std::os::unix::fs::MetadataExt as _;

use crate::process::proc_files::status;
use crate::process::{ProcessMark, descendants};

/// The inode numbers of the files that a worker or another process below its sentry has open or mapped. `None` if the
/// worker is gone, or one of the processes cannot be inspected.
pub(crate) fn held_inodes(worker: ProcessMark) -> Option<BTreeSet<u64>> {
    let sentry = status(worker.id).ok()?.filter(|status| status.started_ticks == worker.started_ticks)?.parent;
    let (processes, mut inodes) = (descendants(sentry), BTreeSet::new());
    for id in processes.keys() {
        // Descriptors come first, because a process may map a file and then close it.
        add_descriptors(*id, &mut inodes).and_then(|()| add_mappings(*id, &mut inodes)).ok()?;
    }
    processes.contains_key(&worker.id).then_some(inodes)
}

fn add_descriptors(id: u32, inodes: &mut BTreeSet<u64>) -> io::Result<()> {
    for descriptor in fs::read_dir(format!("/proc/{id}/fd"))? {
        match fs::metadata(descriptor?.path()) {
            Ok(file) => inodes.extend(file.is_file().then(|| file.ino())),
            Err(error) if error.kind() == ErrorKind::NotFound => {}
            Err(error) => return Err(error),
        }
    }
    Ok(())
}

fn add_mappings(id: u32, inodes: &mut BTreeSet<u64>) -> io::Result<()> {
    let maps = fs::read(format!("/proc/{id}/maps"))?;
    // The list is empty once the main thread has exited, even if others run.
    if maps.is_empty() {
        return Err(ErrorKind::UnexpectedEof.into());
    }
    let inode = |line: &str| line.split_ascii_whitespace().nth(4)?.parse::<u64>().ok();
    inodes.extend(String::from_utf8_lossy(&maps).lines().filter_map(inode));
    Ok(())
}
