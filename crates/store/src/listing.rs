//! The listing of an attempt's files, and its stored form as JSON.

use std::ops::Range;

use antfarm_files::{Entry, EntryKind, check_entries};
use antfarm_model::{ContentDigest, FilePath, Outputs};
use serde::{Deserialize, Serialize};

/// An attempt's files are concatenated and cut into objects of this size. It is part of the format.
pub(crate) const BLOCK_BYTES: u64 = 8 << 20;

/// The maximum number of files, directories and links in one attempt's outputs.
pub(crate) const MAX_ENTRIES: usize = 500_000;

pub(crate) const MAX_LISTING_BYTES: usize = 128 << 20;

const VERSION: u32 = 1;

/// The files, directories and links of one attempt.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Listing {
    /// The entries, sorted by the bytes of their paths.
    pub entries: Vec<ListedFile>,
}

/// One entry of a [`Listing`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListedFile {
    /// The path, kind, mode and size.
    pub entry: Entry,
    /// The total size of the files before this entry.
    pub offset: u64,
    /// The BLAKE3 digest of a regular file.
    pub digest: Option<ContentDigest>,
}

/// A listing with the BLAKE3 digests of its blocks.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Contents {
    pub(crate) listing: Listing,
    pub(crate) blocks: Vec<ContentDigest>,
}

#[derive(Serialize, Deserialize)]
struct Document {
    version: u32,
    blocks: Vec<ContentDigest>,
    entries: Vec<Record>,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Record {
    Directory { path: FilePath, mode: u32 },
    File { path: FilePath, mode: u32, size: u64, digest: ContentDigest },
    Link { path: FilePath, target: String },
}

impl Listing {
    /// Computes the offsets. `None` if the total size overflows.
    pub(crate) fn new(entries: impl Iterator<Item = (Entry, Option<ContentDigest>)>) -> Option<Self> {
        let (mut files, mut end) = (Vec::with_capacity(entries.size_hint().0), 0_u64);
        for (entry, digest) in entries {
            let file = ListedFile { entry, offset: end, digest };
            end = end.checked_add(file.size())?;
            files.push(file);
        }
        Some(Self { entries: files })
    }

    pub(crate) fn bytes(&self) -> u64 {
        self.entries.last().map_or(0, |last| last.span().end)
    }

    /// The entry at `path` and those below it, or all. Finding them takes logarithmic time.
    pub(crate) fn at_or_below(&self, path: Option<&FilePath>) -> impl Iterator<Item = &ListedFile> {
        let position = |text: &str| self.entries.partition_point(|file| file.entry.path.as_str() < text);
        // Names such as `a.txt` lie between `a` and `a/b`, and `0` is the character after `/`.
        let ranges = path.map_or([0..0, 0..self.entries.len()], |path| {
            let at = position(path.as_str());
            let is_listed = self.entries.get(at).is_some_and(|file| file.entry.path == *path);
            [at..at + usize::from(is_listed), position(&format!("{path}/"))..position(&format!("{path}0"))]
        });
        ranges.into_iter().flat_map(|range| &self.entries[range])
    }

    pub(crate) fn files(&self) -> u32 {
        let files = self.entries.iter().filter(|file| matches!(file.entry.kind, EntryKind::File { .. }));
        u32::try_from(files.count()).unwrap_or(u32::MAX)
    }
}

impl ListedFile {
    pub(crate) fn size(&self) -> u64 {
        if let EntryKind::File { size, .. } = self.entry.kind { size } else { 0 }
    }

    /// Where the content is among the concatenated files.
    pub(crate) fn span(&self) -> Range<u64> {
        self.offset..self.offset + self.size()
    }
}

impl Contents {
    pub(crate) fn encode(&self) -> Vec<u8> {
        let record = |ListedFile { entry, digest, .. }: &ListedFile| {
            let path = entry.path.clone();
            match entry.kind.clone() {
                EntryKind::Directory { mode } => Record::Directory { path, mode },
                EntryKind::File { mode, size } => {
                    Record::File { path, mode, size, digest: digest.expect("a file has a digest") }
                }
                EntryKind::Link { target } => Record::Link { path, target },
            }
        };
        let entries = self.listing.entries.iter().map(record).collect();
        let document = Document { version: VERSION, blocks: self.blocks.clone(), entries };
        serde_json::to_vec(&document).expect("a listing has no map")
    }

    /// Decodes a listing whose digest has been verified, if it is safe and has the committed totals.
    pub(crate) fn decode_for(outputs: &Outputs, json: &[u8]) -> Option<Self> {
        Self::decode(json).filter(|it| (it.listing.files(), it.listing.bytes()) == (outputs.files, outputs.bytes))
    }

    pub(crate) fn decode(json: &[u8]) -> Option<Self> {
        let Document { version, blocks, entries } = serde_json::from_slice(json).ok()?;
        if version != VERSION || entries.len() > MAX_ENTRIES {
            return None;
        }
        let split = |record| match record {
            Record::Directory { path, mode } => {
                (Entry { path, kind: EntryKind::Directory { mode: mode & 0o777 } }, None)
            }
            Record::File { path, mode, size, digest } => {
                (Entry { path, kind: EntryKind::File { mode: mode & 0o777, size } }, Some(digest))
            }
            Record::Link { path, target } => (Entry { path, kind: EntryKind::Link { target } }, None),
        };
        let (entries, digests): (Vec<Entry>, Vec<_>) = entries.into_iter().map(split).unzip();
        if !entries.is_sorted_by(|a, b| a.path < b.path) || check_entries(&entries).is_err() {
            return None;
        }
        let listing = Listing::new(entries.into_iter().zip(digests))?;
        (listing.bytes().div_ceil(BLOCK_BYTES) == blocks.len() as u64).then_some(Self { listing, blocks })
    }
}

pub(crate) fn digest(bytes: &[u8]) -> ContentDigest {
    ContentDigest(blake3::hash(bytes).into())
}

/// Where a block is among files of `total` bytes.
pub(crate) fn block_span(number: u64, total: u64) -> Range<u64> {
    number * BLOCK_BYTES..total.min((number + 1) * BLOCK_BYTES)
}

/// The part of `span` that is inside `window`, relative to the window's start. A window is at most a block.
pub(crate) fn overlap(span: &Range<u64>, window: &Range<u64>) -> Range<usize> {
    let relative =
        |at: u64| usize::try_from(at.clamp(window.start, window.end) - window.start).expect("within a block");
    relative(span.start)..relative(span.end)
}
