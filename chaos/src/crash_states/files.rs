//! An in-memory file system: directories, file names and contents.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

use crate::crash_states::operation::{FileNo, Operation};

/// A whole file system below `/`. Clones share contents.
#[derive(Debug, Clone, Default)]
pub(crate) struct Files {
    pub(crate) folders: BTreeSet<PathBuf>,
    pub(crate) names: BTreeMap<PathBuf, FileNo>,
    contents: Vec<Arc<Content>>,
}

#[derive(Debug, Clone, Default)]
struct Content {
    bytes: Vec<u8>,
    /// A hash of the bytes, computed on first use.
    fingerprint: OnceLock<u64>,
}

impl Content {
    fn fingerprint(&self) -> u64 {
        *self.fingerprint.get_or_init(|| {
            let mut mix = Mix::new();
            mix.bytes(&self.bytes);
            mix.0
        })
    }
}

impl Files {
    /// The number that the next new file gets.
    pub(crate) fn next_file(&self) -> FileNo {
        self.contents.len()
    }

    /// The bytes of a file.
    pub(crate) fn content(&self, file: FileNo) -> &[u8] {
        &self.contents[file].bytes
    }

    /// The bytes of the file at `path`, if it exists.
    pub(crate) fn content_of(&self, path: &Path) -> Option<&[u8]> {
        self.names.get(path).map(|file| self.content(*file))
    }

    /// The total length of the files that have a name.
    pub(crate) fn used_bytes(&self) -> u64 {
        self.names.values().map(|file| self.content(*file).len() as u64).sum()
    }

    /// Replaces a file's content.
    pub(crate) fn replace(&mut self, file: FileNo, content: Vec<u8>) {
        *self.change(file) = content;
    }

    /// Allocates an empty file that has no name yet.
    pub(crate) fn make(&mut self) -> FileNo {
        self.contents.push(Arc::default());
        self.contents.len() - 1
    }

    /// Applies an operation in full, whether or not it is ever synced.
    pub(crate) fn apply(&mut self, operation: &Operation) {
        match operation {
            Operation::CreateFolder { path } => drop(self.folders.insert(path.clone())),
            Operation::Create { path, file } => {
                let made = self.make();
                assert_eq!(made, *file, "files are numbered in the order in which they are made");
                self.names.insert(path.clone(), made);
            }
            Operation::Write { file, offset, bytes } => self.write(*file, *offset, bytes),
            Operation::SetLength { file, length } => self.set_length(*file, *length),
            Operation::Rename { from, to } => {
                if let Some(file) = self.names.remove(from) {
                    self.names.insert(to.clone(), file);
                }
            }
            Operation::Remove { path } => drop(self.names.remove(path)),
            Operation::SyncFile { .. }
            | Operation::SyncFolder { .. }
            | Operation::Began(_)
            | Operation::Acknowledged(_) => {}
        }
    }

    /// Writes bytes at an offset, and fills any gap before it with zeros.
    pub(crate) fn write(&mut self, file: FileNo, offset: u64, bytes: &[u8]) {
        let content = self.change(file);
        let (from, to) = (position(offset), position(offset) + bytes.len());
        content.resize(content.len().max(to), 0);
        content[from..to].copy_from_slice(bytes);
    }

    /// Truncates a file, or extends it with zeros.
    pub(crate) fn set_length(&mut self, file: FileNo, length: u64) {
        self.change(file).resize(position(length), 0);
    }

    /// A hash of all directories, names and contents, used to skip duplicate states.
    pub(crate) fn fingerprint(&self) -> u64 {
        let mut mix = Mix::new();
        for folder in &self.folders {
            mix.bytes(folder.as_os_str().as_encoded_bytes());
        }
        for (path, file) in &self.names {
            mix.bytes(path.as_os_str().as_encoded_bytes());
            mix.word(self.contents[*file].fingerprint());
        }
        mix.0
    }

    fn change(&mut self, file: FileNo) -> &mut Vec<u8> {
        let content = Arc::make_mut(&mut self.contents[file]);
        content.fingerprint = OnceLock::new();
        &mut content.bytes
    }
}

/// Converts a file offset to an index. The offset always fits, because the files are held in memory.
pub(crate) fn position(offset: u64) -> usize {
    usize::try_from(offset).expect("files are held in memory")
}

/// A hasher that mixes 64-bit words as SplitMix64 does (Steele, Lea, Flood, 2014).
struct Mix(u64);

impl Mix {
    fn new() -> Self {
        Self(0x6a09_e667_f3bc_c908)
    }

    fn word(&mut self, word: u64) {
        let mixed = (self.0 ^ word).wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        self.0 = mixed ^ (mixed >> 29);
    }

    fn bytes(&mut self, bytes: &[u8]) {
        self.word(bytes.len() as u64);
        let (words, rest) = bytes.as_chunks();
        for word in words {
            self.word(u64::from_le_bytes(*word));
        }
        let mut last = [0; 8];
        last[..rest.len()].copy_from_slice(rest);
        self.word(u64::from_le_bytes(last));
    }
}
