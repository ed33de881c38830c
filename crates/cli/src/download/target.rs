//! Writes downloaded entries below one directory, each file under its name only once it is complete.

use std::fs;
use std::io::{Read, Write};
use std::path::{Path, PathBuf};

use antfarm_files::Placer;
use antfarm_model::{ContentDigest, FilePath};
use anyhow::{Context, ensure};
use tempfile::TempPath;

use crate::exit::Stop;

/// The maximum size of one write.
pub(crate) const BUFFER_BYTES: usize = 256 << 10;

/// The bits of a mode that are kept. A program must not make a file on this machine writable by other users.
const KEPT_MODE: u32 = 0o755;

/// The directory that receives a download. No link in it is ever followed.
pub(crate) struct Target {
    root: PathBuf,
    placer: Placer,
}

/// What is known about a file before its content arrives.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Expected {
    pub(crate) mode: u32,
    pub(crate) bytes: u64,
    pub(crate) digest: Option<ContentDigest>,
}

impl Target {
    /// Opens `root`, and creates it if necessary.
    pub(crate) fn create(root: &Path) -> anyhow::Result<Self> {
        let open = || {
            fs::create_dir_all(root)?;
            let root = root.canonicalize()?;
            std::io::Result::Ok(Self { placer: Placer::new(&root)?, root })
        };
        open().map_err(|why| Stop::usage(format!("cannot use the directory {}: {why}", root.display())))
    }

    pub(crate) fn directory(&mut self, path: &FilePath, mode: u32) -> anyhow::Result<()> {
        self.placer.directory(path, mode & KEPT_MODE).with_context(|| cannot_write(path))
    }

    pub(super) fn link(&mut self, path: &FilePath, target: &str) -> anyhow::Result<()> {
        self.placer.link(path, target).with_context(|| cannot_write(path))
    }

    /// Writes a file beside its final place, checks it, and renames it. After an error, the final place is unchanged.
    pub(super) fn file(&mut self, path: &FilePath, expected: Expected, content: impl Read) -> anyhow::Result<()> {
        self.write_file(path, expected, content).with_context(|| cannot_write(path))
    }

    fn write_file(&mut self, path: &FilePath, expected: Expected, content: impl Read) -> anyhow::Result<()> {
        let parent = path.as_str().rsplit_once('/').map_or(".", |(parent, _)| parent);
        let partial = FilePath::new(&format!("{parent}/.antfarm-{:016x}.part", rand::random::<u64>()))?;
        let mut file = self.placer.file(&partial, expected.mode & KEPT_MODE)?;
        // The placer has just made sure that no parent is a link, and a rename does not follow the last name.
        let partial = TempPath::try_from_path(self.root.join(partial.as_str()))?;
        let (mut content, mut hasher, mut bytes) = (content.take(expected.bytes), blake3::Hasher::new(), 0);
        let mut buffer = vec![0; usize::try_from(expected.bytes).unwrap_or(usize::MAX).min(BUFFER_BYTES)];
        while let read @ 1.. = content.read(&mut buffer)? {
            file.write_all(&buffer[..read])?;
            if expected.digest.is_some() {
                hasher.update(&buffer[..read]);
            }
            bytes += read as u64;
        }
        ensure!(bytes == expected.bytes, "only {bytes} of its {} bytes arrived", expected.bytes);
        ensure!(
            expected.digest.is_none_or(|digest| digest.0 == *hasher.finalize().as_bytes()),
            "its content does not match the listed digest; the node may have run again, so repeat the download"
        );
        Ok(partial.persist(self.root.join(path.as_str())).map_err(|error| error.error)?)
    }
}

/// Checks a path that a queen sent.
pub(super) fn safe_path(name: &[u8]) -> anyhow::Result<FilePath> {
    let refused = || format!("the output {:?} is refused", String::from_utf8_lossy(name));
    FilePath::new(&String::from_utf8(name.to_vec()).with_context(refused)?).with_context(refused)
}

fn cannot_write(path: &FilePath) -> String {
    format!("cannot write {:?}", path.as_str())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_replaces_an_existing_one_only_if_its_size_and_digest_match() {
        let dir = tempfile::tempdir().expect("a directory");
        let (mut target, path) = (Target::create(dir.path()).expect("it exists"), safe_path(b"a").expect("a path"));
        fs::write(dir.path().join("a"), "old").expect("a file");
        let expected =
            Expected { mode: 0o644, bytes: 3, digest: Some(ContentDigest(*blake3::hash(b"new").as_bytes())) };
        for (content, is_written, after) in [("ne", false, "old"), ("now", false, "old"), ("new", true, "new")] {
            assert_eq!(target.file(&path, expected, content.as_bytes()).is_ok(), is_written, "{content}");
            assert_eq!(fs::read_to_string(dir.path().join("a")).expect("it exists"), after);
            assert_eq!(fs::read_dir(dir.path()).expect("it exists").count(), 1, "a partial file remains");
        }
    }
}
