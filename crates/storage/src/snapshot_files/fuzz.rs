//! Fuzzes the snapshot file reader.

use std::path::Path;
use std::sync::Arc;

use antfarm_fuzzing::Target;

use super::format::{self, CHUNK_BYTES, MAX_META_BYTES, Totals};
use super::{SnapshotFile, SnapshotReader};
use crate::disk::{Disk, MemoryDisk, write_atomically};

const INDEX: u64 = 7;

fn snapshot(meta: &[u8], chunks: &[&[u8]]) -> Vec<u8> {
    let mut bytes = format::head(INDEX, meta);
    let mut totals = Totals::default();
    for chunk in chunks {
        bytes.extend_from_slice(&format::chunk_head(totals.chunks, chunk));
        bytes.extend_from_slice(chunk);
        totals.add(chunk);
    }
    bytes.extend_from_slice(&[0; 4]);
    bytes.extend_from_slice(&totals.end());
    bytes
}

/// Reads `bytes` as a snapshot file, and returns its metadata and content.
fn read(bytes: &[u8]) -> Option<(Vec<u8>, Vec<u8>)> {
    let (disk, path) = (MemoryDisk::new(), Path::new("/s/snapshot"));
    disk.create_folders(Path::new("/s")).ok()?;
    write_atomically(&disk, path, bytes).ok()?;
    let disk: Arc<dyn Disk> = Arc::new(disk);
    let mut reader = SnapshotReader::open(disk.as_ref(), &SnapshotFile { index: INDEX, path: path.to_owned() }).ok()?;
    let content = reader.read_to_end().ok()?;
    Some((reader.meta().to_vec(), content))
}

#[test]
fn fuzzed_snapshot_files_never_decode_to_more_bytes_than_the_input() {
    Target::new(env!("CARGO_MANIFEST_DIR"), "snapshot_files")
        .sample(snapshot(b"meta", &[b"one", b"two"]))
        .sample(snapshot(b"", &[]))
        // The input is first copied to an in-memory disk, and the decoded content is then collected in a buffer.
        .takes(8)
        // The buffers for the metadata and for a chunk are allocated whole before they are read.
        .beside(CHUNK_BYTES.max(MAX_META_BYTES))
        .dense(|elements| snapshot(&vec![7; elements], &[]))
        .dense(|elements| snapshot(b"", &[&vec![7; elements.min(CHUNK_BYTES)][..]]))
        .dense(|_| {
            let mut oversized = format::head(INDEX, b"");
            oversized[18..22].copy_from_slice(&(1_u32 << 20).to_le_bytes());
            oversized
        })
        .run(read, |bytes, (meta, content)| {
            let rest = meta.len() + content.len();
            assert!(rest < bytes.len());
        });
}
