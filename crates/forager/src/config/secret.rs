//! Reads the value of a `secret_env` variable from its file.

use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use rustix::fs::{Mode, OFlags};

/// The minimum length of a secret. Masking a shorter value would garble ordinary output.
const MIN_BYTES: usize = 4;

const MAX_BYTES: usize = 64 << 10;

/// Why a secret cannot be used. It never holds any of the file's contents.
#[derive(Debug, thiserror::Error)]
#[error("secret_env.{name}: {}: {cause}", file.display())]
pub(crate) struct SecretError {
    name: String,
    file: PathBuf,
    cause: Cause,
}

#[derive(Debug, thiserror::Error)]
enum Cause {
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error("not a regular file")]
    NotRegular,
    #[error("a secret must have {MIN_BYTES} to {MAX_BYTES} bytes")]
    Length,
    #[error("a secret must be UTF-8 without NUL characters")]
    NotText,
}

/// The contents of `file` without a byte order mark and trailing line endings.
pub(crate) fn read_secret(name: &str, file: &Path) -> Result<String, SecretError> {
    read(file).map_err(|cause| SecretError { name: name.to_owned(), file: file.to_owned(), cause })
}

fn read(path: &Path) -> Result<String, Cause> {
    // Without NONBLOCK, opening a FIFO would stall the forager.
    let opened = rustix::fs::open(path, OFlags::RDONLY | OFlags::NONBLOCK | OFlags::CLOEXEC, Mode::empty());
    let file = File::from(opened.map_err(io::Error::from)?);
    if !file.metadata()?.is_file() {
        return Err(Cause::NotRegular);
    }
    let mut bytes = Vec::new();
    if file.take(MAX_BYTES as u64 + 1).read_to_end(&mut bytes)? > MAX_BYTES {
        return Err(Cause::Length);
    }
    let text = String::from_utf8(bytes).ok().filter(|text| !text.contains('\0')).ok_or(Cause::NotText)?;
    let secret = text.trim_start_matches('\u{feff}').trim_end_matches(['\r', '\n']);
    if secret.trim().len() < MIN_BYTES { Err(Cause::Length) } else { Ok(secret.to_owned()) }
}
