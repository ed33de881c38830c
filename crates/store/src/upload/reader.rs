//! Reads an attempt's files as blocks, and computes their digests on the way.

use std::io::{self, Read as _, Seek as _, SeekFrom};
use std::path::PathBuf;

use antfarm_files::{Entry, EntryKind, Filter, check_entries, open_file, select};
use antfarm_model::{ContentDigest, FilePattern, ObjectKey, Outputs};
use bytes::Bytes;

use super::UploadError;
use crate::listing::{BLOCK_BYTES, Contents, MAX_ENTRIES, MAX_LISTING_BYTES, block_span, digest, overlap};
use crate::pool::{Pool, Pooled};
use crate::{ListedFile, Listing};

pub(crate) struct Reader {
    root: PathBuf,
    /// Has the digests of the blocks that have been read, and of the files that end in them.
    contents: Contents,
    /// Has hashed the beginning of the file that continues in the next new block.
    hasher: blake3::Hasher,
    finished: Option<(Outputs, Bytes)>,
}

impl Reader {
    pub(crate) fn new(root: PathBuf, patterns: &[FilePattern]) -> Result<Self, UploadError> {
        let entries = select(&root, patterns, Filter::Everything, MAX_ENTRIES)?;
        Self::of_entries(root, entries)
    }

    pub(crate) fn of_entries(root: PathBuf, mut entries: Vec<Entry>) -> Result<Self, UploadError> {
        entries.sort_by(|a, b| a.path.cmp(&b.path));
        check_entries(&entries)?;
        let with_digest = |entry: Entry| {
            let digest = matches!(entry.kind, EntryKind::File { size: 0, .. }).then(|| digest(b""));
            (entry, digest)
        };
        let listing = Listing::new(entries.into_iter().map(with_digest)).ok_or(UploadError::TooLarge)?;
        Ok(Self {
            root,
            contents: Contents { listing, blocks: Vec::new() },
            hasher: blake3::Hasher::new(),
            finished: None,
        })
    }

    pub(crate) fn bytes(&self) -> u64 {
        self.contents.listing.bytes()
    }

    /// Reads the next new block, or an earlier one again, which must not have changed.
    pub(crate) fn read(&mut self, number: u64, pool: &Pool) -> Result<Pooled, UploadError> {
        let window = block_span(number, self.bytes());
        let Contents { listing: Listing { entries }, blocks } = &mut self.contents;
        let first = entries.partition_point(|file| file.span().end <= window.start);
        let last = entries.partition_point(|file| file.offset < window.end);
        let mut buffer = pool.take(window.end - window.start);
        let block = &mut buffer.bytes;
        for file in entries[first..last].iter().filter(|file| file.size() > 0) {
            let (skipped, part) = (window.start.saturating_sub(file.offset), overlap(&file.span(), &window));
            let append = |mut opened: std::fs::File| {
                opened.seek(SeekFrom::Start(skipped))?;
                opened.take(part.len() as u64).read_to_end(block)
            };
            open_file(&self.root, &file.entry.path).and_then(append).map_err(|cause| unreadable(file, cause))?;
            if block.len() != part.end {
                return Err(UploadError::Changed);
            }
        }
        let block_digest = digest(block);
        if number != blocks.len() as u64 {
            let earlier = usize::try_from(number).ok().and_then(|number| blocks.get(number));
            return if earlier == Some(&block_digest) { Ok(buffer) } else { Err(UploadError::Changed) };
        }
        blocks.push(block_digest);
        for file in entries[first..last].iter_mut().filter(|file| file.size() > 0) {
            if file.span() == window {
                file.digest = Some(block_digest);
                continue;
            }
            self.hasher.update(&block[overlap(&file.span(), &window)]);
            if file.span().end <= window.end {
                file.digest = Some(ContentDigest(self.hasher.finalize().into()));
                self.hasher.reset();
            }
        }
        Ok(buffer)
    }

    /// Encodes the listing. Fails unless all blocks have been read.
    pub(crate) fn listing(&self) -> Result<Vec<u8>, UploadError> {
        if (self.contents.blocks.len() as u64) < self.bytes().div_ceil(BLOCK_BYTES) {
            return Err(UploadError::Changed);
        }
        let json = self.contents.encode();
        if json.len() > MAX_LISTING_BYTES {
            return Err(UploadError::TooLarge);
        }
        Ok(json)
    }

    /// Encodes the listing once, and describes the stored files.
    pub(crate) fn finish(&mut self, key: ObjectKey) -> Result<(Outputs, Bytes), UploadError> {
        if let Some(finished) = &self.finished {
            return Ok(finished.clone());
        }
        let json = self.listing()?;
        let outputs =
            Outputs { key, listing: digest(&json), files: self.contents.listing.files(), bytes: self.bytes() };
        Ok(self.finished.insert((outputs, json.into())).clone())
    }
}

fn unreadable(file: &ListedFile, cause: io::Error) -> UploadError {
    UploadError::Read { path: file.entry.path.clone(), cause }
}
