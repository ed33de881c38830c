//! A backup file inside gzip, as automatic backups are stored.

use std::io::{BufRead, BufReader, ErrorKind, Read as _, Seek, Write as _};

use antfarm_model::{Name, WallTime};
use antfarm_scheduler::{Snapshot, State};
use flate2::Compression;
use flate2::bufread::MultiGzDecoder;
use flate2::write::GzEncoder;

use super::{BackupError, MAGIC, Verified, encode, load, read_state, verify};

const GZIP_MAGIC: [u8; 2] = [0x1f, 0x8b];

/// Encodes and compresses a backup in memory. Returns `None` as soon as it exceeds `max_bytes`.
#[doc(hidden)]
pub fn compress(cluster: Name, taken_at: WallTime, state: &Snapshot, max_bytes: u64) -> Option<Vec<u8>> {
    let mut gzip = GzEncoder::new(Vec::new(), Compression::fast());
    for chunk in encode(cluster, taken_at, state) {
        gzip.write_all(&chunk).expect("writing to memory cannot fail");
        if gzip.get_ref().len() as u64 > max_bytes {
            return None;
        }
    }
    let mut packed = gzip.finish().expect("writing to memory cannot fail");
    packed.shrink_to_fit();
    Some(packed)
}

/// Like [`load`], for a backup that may be compressed. The size in the result is the uncompressed one.
#[doc(hidden)]
pub fn unpack_and_load(mut file: impl BufRead + Seek) -> Result<(Verified, State), BackupError> {
    if !file.fill_buf()?.starts_with(&GZIP_MAGIC) {
        return load(file);
    }
    // Otherwise a stream that breaks off at its start would be reported as another kind of file.
    MultiGzDecoder::new(&mut file).read_exact(&mut [0; MAGIC.len()]).or(Err(BackupError::Checksum))?;
    file.rewind()?;
    let verified = verify(BufReader::new(MultiGzDecoder::new(&mut file))).map_err(|error| {
        let is_damage = matches!(&error, BackupError::Io(cause) if cause.kind() == ErrorKind::InvalidInput);
        if is_damage { BackupError::Checksum } else { error }
    })?;
    file.rewind()?;
    Ok((verified, read_state(BufReader::new(MultiGzDecoder::new(file)))?))
}
