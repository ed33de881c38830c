//! Writes the canonical archive. Its bytes must not change, because its digest is part of a graph's identity.

use antfarm_model::FilePath;
use tar::{EntryType, Header};

use super::{Bundle, bundle_digest};
use crate::{Entry, EntryKind};

/// The size of a tar header, and the unit to which content is padded.
pub(super) const BLOCK_BYTES: usize = 512;

/// The size of the zeros that end an archive.
pub(super) const END_BYTES: usize = 2 * BLOCK_BYTES;

/// The size of a header's fields for the name and the link's target. Longer text goes into a GNU extension entry.
const NAME_BYTES: usize = 100;

/// The entries of a canonical archive.
pub(super) struct Layout(Vec<Entry>);

impl Layout {
    /// Reduces the modes of checked and sorted entries to 755 and 644, and drops the directories that others imply.
    pub(super) fn new(mut entries: Vec<Entry>) -> Self {
        let has_children = |entry: &Entry| {
            let prefix = format!("{}/", entry.path);
            let next = entries.partition_point(|other| other.path.as_str() < prefix.as_str());
            entries.get(next).is_some_and(|other| other.path.as_str().starts_with(&prefix))
        };
        let mut is_implied = entries.iter().map(has_children).collect::<Vec<_>>().into_iter();
        entries.retain(|_| is_implied.next() == Some(false));
        for entry in &mut entries {
            match &mut entry.kind {
                EntryKind::Directory { mode } => *mode = 0o755,
                EntryKind::File { mode, .. } => *mode = if *mode & 0o100 == 0 { 0o644 } else { 0o755 },
                EntryKind::Link { .. } => {}
            }
        }
        Self(entries)
    }

    pub(super) fn entries(&self) -> &[Entry] {
        &self.0
    }

    /// The exact size of the archive.
    pub(super) fn bytes(&self) -> u64 {
        self.0.iter().map(entry_bytes).fold(END_BYTES as u64, u64::saturating_add)
    }

    /// Writes the archive. `append` must append exactly the given number of bytes of the file, or fail.
    pub(super) fn write<E>(
        self,
        mut append: impl FnMut(&FilePath, u64, &mut Vec<u8>) -> Result<(), E>,
    ) -> Result<Bundle, E> {
        let bytes = self.bytes();
        let mut archive = Vec::with_capacity(usize::try_from(bytes).unwrap_or_default());
        let mut entries = Vec::with_capacity(self.0.len());
        for entry in self.0 {
            write_headers(&entry, &mut archive);
            let start = archive.len();
            if let EntryKind::File { size, .. } = entry.kind {
                append(&entry.path, size, &mut archive)?;
            }
            entries.push((entry, start..archive.len()));
            pad(&mut archive);
        }
        archive.extend([0; END_BYTES]);
        assert_eq!(archive.len() as u64, bytes, "the archive must have the size that was checked against the limit");
        Ok(Bundle { digest: bundle_digest(&archive), archive, entries })
    }
}

/// The size of an entry in the archive, with its headers and padding.
pub(super) fn entry_bytes(entry: &Entry) -> u64 {
    let extension = |text: &str| {
        if text.len() > NAME_BYTES { BLOCK_BYTES + (text.len() + 1).next_multiple_of(BLOCK_BYTES) } else { 0 }
    };
    let (_, _, size, target) = fields(entry);
    let headers = BLOCK_BYTES + extension(entry.path.as_str()) + extension(target);
    size.checked_next_multiple_of(BLOCK_BYTES as u64).unwrap_or(u64::MAX).saturating_add(headers as u64)
}

/// The type, mode, size and link target in an entry's header.
fn fields(entry: &Entry) -> (EntryType, u32, u64, &str) {
    match &entry.kind {
        EntryKind::Directory { mode } => (EntryType::Directory, *mode, 0, ""),
        EntryKind::File { mode, size } => (EntryType::Regular, *mode, *size, ""),
        EntryKind::Link { target } => (EntryType::Symlink, 0o777, 0, target),
    }
}

fn write_headers(entry: &Entry, archive: &mut Vec<u8>) {
    let (name, (entry_type, mode, size, target)) = (entry.path.as_str(), fields(entry));
    for (extension, text) in [(EntryType::GNULongLink, target), (EntryType::GNULongName, name)] {
        if text.len() > NAME_BYTES {
            archive.extend(header("././@LongLink", extension, 0o644, text.len() as u64 + 1, "").as_bytes());
            archive.extend(text.bytes().chain([0]));
            pad(archive);
        }
    }
    archive.extend(header(name, entry_type, mode, size, target).as_bytes());
}

fn header(name: &str, entry_type: EntryType, mode: u32, size: u64, target: &str) -> Header {
    let mut header = Header::new_gnu();
    // The crate's setters would rewrite the text.
    let old = header.as_old_mut();
    for (field, text) in [(&mut old.name, name), (&mut old.linkname, target)] {
        let length = text.len().min(NAME_BYTES);
        field[..length].copy_from_slice(&text.as_bytes()[..length]);
    }
    header.set_entry_type(entry_type);
    header.set_mode(mode);
    header.set_size(size);
    header.set_uid(0);
    header.set_gid(0);
    header.set_mtime(0);
    header.set_cksum();
    header
}

fn pad(archive: &mut Vec<u8>) {
    archive.resize(archive.len().next_multiple_of(BLOCK_BYTES), 0);
}
