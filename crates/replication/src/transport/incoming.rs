//! Receives a snapshot into a temporary file, and verifies it before openraft installs it.

use std::io;

use antfarm_storage::{SnapshotFiles, SnapshotWriter};

use crate::blocking::{SlowDrop, may_block};
use crate::snapshot::{self, RaftSnapshot, SnapshotContent};
use crate::transport::wire::SnapshotEndV1;
use crate::types::SnapshotMeta;

/// A partly received snapshot. Dropping it removes its temporary file.
pub(super) struct Incoming {
    meta: SnapshotMeta,
    writer: SlowDrop<SnapshotWriter>,
    bytes: u64,
    crc: u32,
}

impl Incoming {
    pub(super) fn begin(files: &SnapshotFiles, meta: SnapshotMeta) -> io::Result<Self> {
        let writer = SlowDrop::new(may_block(|| snapshot::begin(files, &meta))?);
        Ok(Self { meta, writer, bytes: 0, crc: 0 })
    }

    pub(super) fn chunk(&mut self, content: &[u8]) -> io::Result<()> {
        self.bytes += content.len() as u64;
        self.crc = crc32c::crc32c_append(self.crc, content);
        self.writer.get_mut().write(content).map_err(io::Error::other)
    }

    /// Checks the size and checksum against the sender's, and returns the snapshot.
    pub(super) fn end(self, end: SnapshotEndV1) -> io::Result<RaftSnapshot> {
        if (self.bytes, self.crc) != (end.bytes, end.crc) {
            return Err(io::Error::new(io::ErrorKind::InvalidData, "a snapshot arrived incomplete or altered"));
        }
        Ok(RaftSnapshot { meta: self.meta, snapshot: SnapshotContent::Received(self.writer) })
    }
}
