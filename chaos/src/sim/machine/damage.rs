//! Changes a queen's stored data behind its back.

use antfarm_storage::{Disk, LogEngine, Record, write_atomically};

use super::{Daemon, Machine};
use crate::sim::disk::SNAPSHOTS;

impl Machine {
    /// Flips a bit in the newest snapshot. `None` if there is no snapshot.
    pub(in crate::sim) fn damage_snapshot(&self) -> Option<()> {
        let Daemon::Queen(config, _) = &self.daemon else { return None };
        let (folder, files) = (config.data_dir.join(SNAPSHOTS), self.disk.files());
        let path = folder.join(files.list(&folder).ok()?.pop()?);
        let mut bytes = files.read(&path).ok()?;
        let middle = bytes.len() / 2;
        bytes[middle] ^= 1;
        write_atomically(files, &path, &bytes).ok()
    }

    /// Replaces `text` in a stopped queen's log, as a bug might. No checksum notices. Returns whether it occurred.
    pub(in crate::sim) fn rewrite_log(&self, text: &[u8], replacement: &[u8]) -> bool {
        let log = &self.state().durable;
        let before = log.read(0, u64::MAX, usize::MAX).expect("memory does not fail");
        let rewrite = |record: &Record| {
            let mut payload = record.payload.to_vec();
            if let Some(at) = payload.windows(text.len()).position(|window| window == text) {
                payload[at..at + text.len()].copy_from_slice(replacement);
            }
            Record { index: record.index, payload: payload.into() }
        };
        let after: Vec<Record> = before.iter().map(rewrite).collect();
        log.truncate_after(None, Box::new(drop));
        log.append(after.clone(), Box::new(drop));
        log.release(log.waiting());
        before != after
    }
}
