//! Reads the value of a secret from its file.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use antfarm_model::{InvalidSecretName, SecretNames};
use rustix::fs::{Mode, OFlags};
use serde::{Deserialize, Serialize};

/// The minimum length of a secret. Masking a shorter value would garble ordinary output.
const MIN_BYTES: usize = 4;

const MAX_BYTES: usize = 64 << 10;

/// A forager's `[secrets]`: the file of each secret that a node can ask for.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "BTreeMap<String, PathBuf>")]
pub struct Secrets(BTreeMap<String, PathBuf>);

impl TryFrom<BTreeMap<String, PathBuf>> for Secrets {
    type Error = InvalidSecretName;

    fn try_from(files: BTreeMap<String, PathBuf>) -> Result<Self, InvalidSecretName> {
        SecretNames::new(files.keys()).map(|_| Self(files))
    }
}

impl Secrets {
    /// The names, which are all that a queen learns.
    pub fn names(&self) -> SecretNames {
        SecretNames::new(self.0.keys()).expect("they were checked")
    }

    /// Each secret that cannot be read now, with the reason.
    pub fn unreadable(&self) -> impl Iterator<Item = (&str, String)> {
        self.0.iter().filter_map(|(name, file)| Some((name.as_str(), read(file).err()?.to_string())))
    }

    pub(super) fn errors(&self) -> impl Iterator<Item = String> {
        self.0.keys().filter_map(|name| Some(self.read(name).err()?.to_string()))
    }

    pub(crate) fn has(&self, name: &str) -> bool {
        self.0.contains_key(name)
    }

    pub(crate) fn read(&self, name: &str) -> Result<String, SecretError> {
        let value = self.0.get(name).map_or_else(|| Err(Cause::Io(io::ErrorKind::NotFound.into())), |file| read(file));
        // The message omits the path, because it reaches the queens, and someone may have written the value there.
        value.map_err(|cause| SecretError { place: format!("secrets.{name}: cannot use its file"), cause })
    }

    pub(crate) fn resolve(&mut self, directory: &Path) {
        for file in self.0.values_mut() {
            *file = directory.join(&file);
        }
    }
}

/// Why a secret cannot be used. It never holds any of the file's contents.
#[derive(Debug, thiserror::Error)]
#[error("{place}: {cause}")]
pub(crate) struct SecretError {
    place: String,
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
    read(file).map_err(|cause| SecretError { place: format!("secret_env.{name}: {}", file.display()), cause })
}

/// Describes a syntax error in a forager's configuration. It quotes the line, unless that may hold a secret's value.
pub(super) fn syntax_error(text: &str, error: &toml::de::Error) -> String {
    let before = error.span().and_then(|span| text.get(..span.start)).unwrap_or_default();
    let mut lines = before.rsplit('\n').map(str::trim_start);
    let (line, header) = (lines.clone().next(), lines.find(|line| line.starts_with('[')));
    if !line.into_iter().chain(header).any(|it| it.contains("secret")) {
        return error.to_string();
    }
    let (number, why) = (before.matches('\n').count() + 1, error.message());
    format!("line {number}: {why}; a secret is written as NAME = \"/path/of/its/file\"")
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
