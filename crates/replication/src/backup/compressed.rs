//! A backup file inside gzip, as automatic backups are stored.

use std::io::{BufRead, BufReader, ErrorKind, Seek, Write as _};

use antfarm_model::{Name, WallTime};
use antfarm_scheduler::{Snapshot, State};
use flate2::Compression;
use flate2::bufread::MultiGzDecoder;
use flate2::write::GzEncoder;

use super::{BackupError, Verified, encode, load, read_state, verify};

const GZIP_MAGIC: [u8; 2] = [0x1f, 0x8b];

/// Encodes and compresses a backup in memory.
#[doc(hidden)]
pub fn compress(cluster: Name, taken_at: WallTime, state: &Snapshot) -> Vec<u8> {
    let mut gzip = GzEncoder::new(Vec::new(), Compression::fast());
    let written = encode(cluster, taken_at, state).try_for_each(|chunk| gzip.write_all(&chunk));
    written.and_then(|()| gzip.finish()).expect("writing to memory cannot fail")
}

/// Like [`load`], for a backup that may be compressed. The size in the result is the uncompressed one.
#[doc(hidden)]
pub fn unpack_and_load(mut file: impl BufRead + Seek) -> Result<(Verified, State), BackupError> {
    if !file.fill_buf()?.starts_with(&GZIP_MAGIC) {
        return load(file);
    }
    let verified = verify(BufReader::new(MultiGzDecoder::new(&mut file))).map_err(|error| {
        let is_damage = matches!(&error, BackupError::Io(cause) if cause.kind() == ErrorKind::InvalidInput);
        if is_damage { BackupError::Checksum } else { error }
    })?;
    file.rewind()?;
    Ok((verified, read_state(BufReader::new(MultiGzDecoder::new(file)))?))
}

#[cfg(test)]
mod tests {
    use std::io::Cursor;

    use antfarm_fuzzing::Target;

    use super::*;
    use crate::backup::tests::FIXTURE;
    use crate::fuzz::FOLDER;

    #[test]
    fn fuzzed_compressed_backups_are_rejected_as_damaged_or_hold_the_original_state() {
        let (original, state) = unpack_and_load(Cursor::new(FIXTURE)).expect("it is intact");
        let packed = compress(original.header.cluster.clone(), original.header.taken_at, &state.snapshot());
        assert!(packed.len() < FIXTURE.len());
        Target::new(FOLDER, "compressed_backups").samples([packed]).takes(256).beside(2 << 20).run(
            |bytes| {
                let loaded = unpack_and_load(Cursor::new(bytes));
                assert!(!matches!(loaded, Err(BackupError::Io(_))));
                loaded.ok()
            },
            |_, (verified, loaded)| {
                assert_eq!((&verified, loaded.snapshot().digest()), (&original, state.snapshot().digest()));
            },
        );
    }
}
