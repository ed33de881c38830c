//! Reads input files, where `-` means standard input.

use std::fs::File;
use std::io::Read;
use std::path::Path;

use crate::exit::Stop;

/// The largest file that is read, in bytes; far more than a cluster accepts.
const MAX_FILE_BYTES: u64 = 256 << 20;

/// The name of standard input in messages.
pub(crate) const STANDARD_INPUT: &str = "standard input";

/// A file that was read.
pub(crate) struct Source {
    /// The file's name in messages.
    pub(crate) name: String,
    /// The file's content.
    pub(crate) bytes: Vec<u8>,
}

impl Source {
    /// Reads a file, or standard input for `-`.
    pub(crate) fn read(path: &Path) -> anyhow::Result<Self> {
        let is_stdin = path.as_os_str() == "-";
        let name = if is_stdin { STANDARD_INPUT.to_owned() } else { path.display().to_string() };
        let mut bytes = Vec::new();
        let read = if is_stdin {
            std::io::stdin().lock().take(MAX_FILE_BYTES + 1).read_to_end(&mut bytes)
        } else {
            File::open(path).and_then(|file| file.take(MAX_FILE_BYTES + 1).read_to_end(&mut bytes))
        };
        read.map_err(|error| Stop::usage(format!("{name} cannot be read: {error}; is the path right?")))?;
        if bytes.len() as u64 > MAX_FILE_BYTES {
            return Err(Stop::usage(format!("{name} is larger than {} MiB; split it", MAX_FILE_BYTES >> 20)));
        }
        Ok(Self { name, bytes })
    }

    /// Reads a text file, and returns its name and content.
    pub(crate) fn read_text(path: &Path) -> anyhow::Result<(String, String)> {
        let Self { name, bytes } = Self::read(path)?;
        match String::from_utf8(bytes) {
            Ok(text) => Ok((name, text)),
            Err(error) => Err(Stop::usage(format!("{name} is not text: {error}"))),
        }
    }
}

/// Reads the files of sub-graphs, relative to the graph in `file`.
pub(crate) fn beside(file: &Path) -> impl FnMut(&str) -> Result<Vec<u8>, String> {
    let directory = file.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."));
    move |relative| Source::read(&directory.join(relative)).map(|source| source.bytes).map_err(|why| why.to_string())
}
