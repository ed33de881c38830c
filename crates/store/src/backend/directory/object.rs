//! Reads or writes one object of a directory store. Both functions block.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Read as _, Seek as _, SeekFrom, Write as _};
use std::ops::Range;
use std::path::{Path, PathBuf};

use bytes::Bytes;
use rustix::fs::{Advice, fadvise};

use super::{Durable, FILE_BITS, create_parents, mode, set_mode, sync_parents};
use crate::keys;
use crate::pool::Pool;

/// The most unfinished files of one key. Each belongs to a concurrent writer, or to one that was killed.
const MAX_UNFINISHED: u32 = 100_000;

/// What happens to an object's pages in the page cache once they are on the disk.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Pages {
    Keep,
    Release,
}

/// Reads the part of `range` that the file has. `None` if there is no such file.
pub(super) fn read(path: &Path, range: Range<u64>, pool: &Pool) -> io::Result<Option<Bytes>> {
    let mut file = match File::open(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        opened => opened?,
    };
    let found = file.metadata()?;
    if found.is_dir() {
        return Ok(None);
    }
    let start = range.start.min(found.len());
    let length = range.end.min(found.len()).saturating_sub(start);
    let mut buffer = pool.take(length);
    file.seek(SeekFrom::Start(start))?;
    if (file.take(length).read_to_end(&mut buffer.bytes)? as u64) < length {
        return Err(ErrorKind::UnexpectedEof.into());
    }
    Ok(Some(Bytes::from_owner(buffer)))
}

/// Creates or replaces an object atomically, and syncs it if it must be durable.
pub(super) fn write(root: &Path, key: &str, bytes: &[u8], pages: Pages, durable: &Durable) -> io::Result<()> {
    create_parents(root, key)?;
    let (mut file, unfinished) = create_unfinished(root, key)?;
    let finish = || {
        set_mode(&unfinished, mode(root)? & FILE_BITS)?;
        file.write_all(bytes)?;
        if keys::must_be_durable(key) {
            file.sync_all()?;
        }
        if pages == Pages::Release {
            let _ = fadvise(&file, 0, None, Advice::DontNeed); // only saves memory
        }
        // NFS may report a failed write only now, and dropping the file would ignore that.
        nix::unistd::close(file)?;
        fs::rename(&unfinished, root.join(key))
    };
    // The first error is the one to report.
    finish().inspect_err(|_| drop(fs::remove_file(&unfinished)))?;
    if keys::must_be_durable(key) { sync_parents(root, key, durable) } else { Ok(()) }
}

/// Creates `KEY#N`, a form of name that `object_store` leaves out of its listings.
fn create_unfinished(root: &Path, key: &str) -> io::Result<(File, PathBuf)> {
    for number in 1..=MAX_UNFINISHED {
        let path = root.join(format!("{key}#{number}"));
        match File::create_new(&path) {
            Err(error) if error.kind() == ErrorKind::AlreadyExists => {}
            created => return Ok((created?, path)),
        }
    }
    Err(io::Error::other(format!("{key} has {MAX_UNFINISHED} unfinished files")))
}
