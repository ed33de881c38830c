//! Unpacks a tar archive of outputs while it arrives, in bounded memory.

use std::cell::Cell;
use std::io::{self, Read};

use antfarm_client::views::OutputsView;
use antfarm_model::FilePath;
use anyhow::{Context, ensure};

use super::target::{Expected, Target, safe_path};

/// The most bytes between two entries' contents. The tar reader holds long names and extended headers in memory.
const MAX_HEADER_BYTES: u64 = 16 << 10;

const BLOCK_BYTES: usize = 512;

/// Writes the entries for which `is_wanted` holds. Returns the number and size of the regular files among them.
pub(crate) fn unpack(
    archive: impl Read,
    is_wanted: impl Fn(&FilePath) -> bool,
    target: &mut Target,
) -> anyhow::Result<OutputsView> {
    const INVALID: &str = "the queen sent an invalid archive";
    let allowed = Cell::new(MAX_HEADER_BYTES);
    let mut archive = tar::Archive::new(Bounded { inner: archive, allowed: &allowed });
    let mut written = OutputsView::default();
    for entry in archive.entries().context(INVALID)? {
        let mut entry = entry.context(INVALID)?;
        let (kind, bytes) = (entry.header().entry_type(), entry.size());
        let (path, mode) = (safe_path(&entry.path_bytes())?, entry.header().mode().context(INVALID)?);
        allowed.set(bytes);
        ensure!(
            kind.is_file() || kind.is_dir() || kind.is_symlink(),
            "the output {:?} is refused: it is not a file, a directory or a symbolic link",
            path.as_str()
        );
        if !is_wanted(&path) {
            io::copy(&mut entry, &mut io::sink()).context(INVALID)?;
        } else if kind.is_file() {
            target.file(&path, Expected { mode, bytes, digest: None }, &mut entry)?;
            (written.files, written.bytes) = (written.files + 1, written.bytes + bytes);
        } else if kind.is_dir() {
            target.directory(&path, mode)?;
        } else {
            let link = entry.link_name_bytes().context(INVALID)?;
            target.link(&path, &String::from_utf8(link.into_owned()).context(INVALID)?)?;
        }
        allowed.set(MAX_HEADER_BYTES);
    }
    // The tar reader also stops at the end of its input, so only the end marker's second block shows that all has arrived.
    let mut last = [1; BLOCK_BYTES];
    let has_end = archive.into_inner().read_exact(&mut last).is_ok() && last == [0; BLOCK_BYTES];
    ensure!(has_end, "the queen sent an incomplete archive");
    Ok(written)
}

/// A reader that fails once it has returned `allowed` bytes.
struct Bounded<'a, R> {
    inner: R,
    allowed: &'a Cell<u64>,
}

impl<R: Read> Read for Bounded<'_, R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.allowed.get() == 0 && !buffer.is_empty() {
            return Err(io::Error::other("an entry's header is too long"));
        }
        let read = (&mut self.inner).take(self.allowed.get()).read(buffer)?;
        self.allowed.set(self.allowed.get() - read as u64);
        Ok(read)
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use std::fs;
    use std::os::unix::fs::{PermissionsExt, symlink};
    use std::path::Path;

    use tar::EntryType::{self, Char, Directory, GNULongName, Link, Regular, Symlink};

    use super::*;

    /// An archive with unchecked names. The text is a file's content or a link's target.
    pub(crate) fn archive(entries: &[(EntryType, &str, &str)]) -> Vec<u8> {
        let mut builder = tar::Builder::new(Vec::new());
        for (kind, name, text) in entries {
            let mut header = tar::Header::new_gnu();
            let (content, link) = if matches!(kind, Symlink | Link) { ("", *text) } else { (*text, "") };
            header.as_old_mut().name[..name.len()].copy_from_slice(name.as_bytes());
            header.as_old_mut().linkname[..link.len()].copy_from_slice(link.as_bytes());
            header.set_entry_type(*kind);
            header.set_mode(0o4777);
            header.set_size(content.len() as u64);
            header.set_cksum();
            builder.append(&header, content.as_bytes()).expect("memory");
        }
        builder.into_inner().expect("memory")
    }

    fn unpack_in(dir: &Path, archive: &[u8]) -> anyhow::Result<OutputsView> {
        unpack(archive, |path| path.as_str() != "unwanted", &mut Target::create(dir)?)
    }

    fn names(dir: &Path) -> Vec<String> {
        let entries = fs::read_dir(dir).expect("a directory");
        let mut names: Vec<_> =
            entries.map(|entry| entry.expect("an entry").file_name().display().to_string()).collect();
        names.sort();
        names
    }

    #[test]
    fn the_wanted_files_directories_and_links_are_written_without_setuid_or_write_access_for_others() {
        let dir = tempfile::tempdir().expect("a directory");
        let large = "x".repeat(100_000);
        let entries = [
            (Directory, "empty/", ""),
            (Regular, "unwanted", &*large),
            (Regular, "a/b", &*large),
            (Regular, "zero", ""),
            (Symlink, "link", "a/b"),
        ];
        let written = unpack_in(dir.path(), &archive(&entries)).expect("it is valid");
        assert_eq!(written, OutputsView { files: 2, bytes: 100_000 });
        assert_eq!(names(dir.path()), ["a", "empty", "link", "zero"]);
        assert_eq!(fs::read_to_string(dir.path().join("link")).expect("it leads to a file"), large);
        assert_eq!(dir.path().join("a/b").metadata().expect("a file").permissions().mode() & 0o7777, 0o755);
    }

    #[test]
    fn an_archive_that_is_cut_anywhere_is_an_error_and_leaves_only_complete_files() {
        let content = "x".repeat(700);
        let whole = archive(&[(Regular, "a", &content), (Regular, "b", &content)]);
        for end in (0..whole.len()).step_by(128) {
            let dir = tempfile::tempdir().expect("a directory");
            assert!(unpack_in(dir.path(), &whole[..end]).is_err(), "{end}");
            for name in names(dir.path()) {
                assert_eq!(fs::read_to_string(dir.path().join(&name)).expect("a file"), content, "{end}: {name}");
            }
        }
    }

    #[test]
    fn an_unsafe_entry_is_refused_and_nothing_is_written_outside_the_directory() {
        let long = "n".repeat(20_000);
        let cases: [&[_]; 6] = [
            &[(Regular, "../outside", "x")],
            &[(Symlink, "up", ".."), (Regular, "up/outside", "x")],
            &[(Symlink, "root", "/")],
            &[(Regular, "a", "x"), (Link, "hard", "a")],
            &[(Char, "device", "")],
            &[(GNULongName, "././@LongLink", &*long), (Regular, "a", "x")],
        ];
        for entries in cases {
            let parent = tempfile::tempdir().expect("a directory");
            assert!(unpack_in(&parent.path().join("dir"), &archive(entries)).is_err(), "{}", entries[0].1);
            assert_eq!(names(parent.path()), ["dir"]);
        }
    }

    #[test]
    fn a_link_that_the_directory_already_has_is_never_followed() {
        let (dir, other) = (tempfile::tempdir().expect("a directory"), tempfile::tempdir().expect("a directory"));
        fs::write(other.path().join("kept"), "kept").expect("a file");
        symlink(other.path(), dir.path().join("sub")).expect("a link");
        symlink(other.path().join("kept"), dir.path().join("file")).expect("a link");
        unpack_in(dir.path(), &archive(&[(Regular, "file", "new")])).expect("the link is replaced");
        // The placer may refuse this entry or replace the link.
        drop(unpack_in(dir.path(), &archive(&[(Regular, "sub/kept", "new")])));
        assert_eq!(names(other.path()), ["kept"]);
        assert_eq!(fs::read_to_string(other.path().join("kept")).expect("a file"), "kept");
        assert_eq!(fs::read_to_string(dir.path().join("file")).expect("a file"), "new");
    }
}
