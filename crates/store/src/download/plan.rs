//! Decides which blocks a download needs and where their bytes go, before anything is written.

use std::collections::BTreeSet;
use std::ops::Range;

use antfarm_files::{Entry, EntryKind, check_entries};
use antfarm_model::{ContentDigest, FilePath};

use super::{DownloadError, Source};
use crate::cache::{MAX_WHOLE_FILES, MIN_FILE_BYTES, Space, WholeFile};
use crate::listing::{BLOCK_BYTES, Contents, block_span, overlap};

/// The maximum number of files, directories and links in all inputs of one attempt.
pub(super) const MAX_INPUT_ENTRIES: usize = 2_000_000;

/// The most entries of one source that are read as ranges. Their requests take one round trip together.
const MAX_RANGES: usize = 16;

/// A file is read as a range if that saves this much. Otherwise its block is, which other downloads may need too.
pub(super) const MIN_SAVED_BYTES: u64 = 64 << 10;

pub(super) struct Plan {
    /// The directories, links and empty files, sorted.
    pub(super) without_content: Vec<Entry>,
    /// The blocks in the order of writing. The pieces of one file are in consecutive steps.
    pub(super) steps: Vec<Step>,
    /// The total size of the selected files.
    pub(super) bytes: u64,
    /// What all entries occupy on the disk.
    pub(super) space: Space,
    /// The first files that the cache may have whole.
    pub(super) large: Vec<WholeFile>,
}

impl Plan {
    /// Whether all bytes belong to files that the cache may keep whole.
    pub(super) fn has_only_large_files(&self) -> bool {
        self.large.iter().map(|file| file.size).sum::<u64>() == self.bytes
    }

    /// Leaves out the large files that `place` has put into the directory, and returns their size.
    pub(super) fn omit(&mut self, mut place: impl FnMut(&WholeFile) -> bool) -> u64 {
        let (mut paths, mut space, mut bytes) = (BTreeSet::new(), Space::default(), 0);
        for file in self.large.extract_if(.., |file| place(file)) {
            space.add(file.size);
            bytes += file.size;
            paths.insert(file.path);
        }
        let mut is_omitted = false;
        self.steps.retain_mut(|step| {
            step.pieces.retain(|piece| {
                is_omitted = piece.starts.as_ref().map_or(is_omitted, |(path, _)| paths.contains(path));
                !is_omitted
            });
            !step.pieces.is_empty()
        });
        (self.bytes, self.space) = (self.bytes - bytes, self.space.minus(space));
        bytes
    }
}

/// One block, or one small file in it, and what is written from that.
pub(super) struct Step {
    /// The index among the download's sources.
    pub(super) source: usize,
    pub(super) block: u64,
    /// Where the bytes begin in the block.
    pub(super) start: u64,
    pub(super) length: u64,
    pub(super) digest: ContentDigest,
    pub(super) pieces: Vec<Piece>,
}

/// The part of a file that is in one block.
pub(super) struct Piece {
    /// The path and mode of the file to create, or `None` to continue the previous file.
    pub(super) starts: Option<(FilePath, u32)>,
    pub(super) range: Range<usize>,
}

/// What one source contributes, with its final paths.
#[derive(Default)]
pub(super) struct Selection {
    entries: Vec<Entry>,
    steps: Vec<Step>,
    large: Vec<WholeFile>,
}

/// Collects the selections in the order of the sources.
#[derive(Default)]
pub(super) struct Planner {
    entries: Vec<(Entry, usize)>,
    steps: Vec<Step>,
    large: Vec<WholeFile>,
    sources: usize,
}

pub(super) fn select(index: usize, source: &Source, contents: &Contents) -> Result<Selection, DownloadError> {
    let (mut selection, total) = (Selection::default(), contents.listing.bytes());
    let files = || contents.listing.at_or_below(source.path.as_ref());
    // Each file has a digest too, so a few of them can be read without their blocks.
    let is_sparse = source.path.is_some() && files().nth(MAX_RANGES).is_none();
    for file in files() {
        let Some(path) = new_path(source, &file.entry.path)? else { continue };
        if let EntryKind::File { mode, size: 1.. } = file.entry.kind {
            let (span, mut starts) = (file.span(), Some((path.clone(), mode)));
            for block in span.start / BLOCK_BYTES..span.end.div_ceil(BLOCK_BYTES) {
                let whole = block_span(block, total);
                let is_inside = whole.start <= span.start && span.end <= whole.end;
                let is_range = is_sparse && is_inside && file.size() + MIN_SAVED_BYTES <= whole.end - whole.start;
                let (window, digest) = match file.digest.filter(|_| is_range) {
                    Some(digest) => (span.clone(), digest),
                    None => (whole.clone(), contents.blocks[usize::try_from(block).expect("each block has a digest")]),
                };
                let piece = Piece { starts: starts.take(), range: overlap(&span, &window) };
                let (start, length) = (window.start - whole.start, window.end - window.start);
                match selection.steps.last_mut().filter(|it| (it.block, it.start, it.length) == (block, start, length))
                {
                    Some(step) => step.pieces.push(piece),
                    None => {
                        selection.steps.push(Step { source: index, block, start, length, digest, pieces: vec![piece] });
                    }
                }
            }
        }
        if let (&EntryKind::File { mode, size: size @ MIN_FILE_BYTES.. }, Some(digest)) =
            (&file.entry.kind, file.digest)
            && selection.large.len() < MAX_WHOLE_FILES
        {
            let (listing, listed_as) = (source.outputs.listing, file.entry.path.clone());
            selection.large.push(WholeFile { listing, listed_as, digest, size, path: path.clone(), mode });
        }
        selection.entries.push(Entry { path, kind: file.entry.kind.clone() });
    }
    match &source.path {
        Some(path) if selection.entries.is_empty() => {
            Err(DownloadError::Missing { producer: source.producer.clone(), path: path.clone() })
        }
        Some(_) | None => Ok(selection),
    }
}

/// Where an output goes, or `None` if the source does not select it.
fn new_path(source: &Source, path: &FilePath) -> Result<Option<FilePath>, DownloadError> {
    let rest = source.path.as_ref().map_or(Some(path.as_str()), |selected| path.below(selected));
    let placed = rest.map(|rest| match &source.place {
        None => Ok(path.clone()),
        Some(place) if rest.is_empty() => Ok(place.clone()),
        Some(place) => place.join(rest),
    });
    placed.transpose().map_err(|_| DownloadError::PathTooLong { producer: source.producer.clone() })
}

impl Planner {
    /// The number of sources that have been added.
    pub(super) fn sources(&self) -> usize {
        self.sources
    }

    pub(super) fn add(&mut self, selection: Selection) -> Result<(), DownloadError> {
        if self.entries.len() + selection.entries.len() > MAX_INPUT_ENTRIES {
            return Err(DownloadError::TooMany);
        }
        self.entries.extend(selection.entries.into_iter().map(|entry| (entry, self.sources)));
        self.steps.extend(selection.steps);
        self.large.extend(selection.large.into_iter().take(MAX_WHOLE_FILES - self.large.len()));
        self.sources += 1;
        Ok(())
    }

    /// Merges directories of the same name, and refuses every other overlap between the sources.
    pub(super) fn finish(self, producers: &[String]) -> Result<Plan, DownloadError> {
        let Self { mut entries, steps, large, .. } = self;
        let is_directory = |entry: &Entry| matches!(entry.kind, EntryKind::Directory { .. });
        entries.sort_by(|(a, _), (b, _)| a.path.cmp(&b.path));
        entries.dedup_by(|(a, _), (b, _)| a.path == b.path && is_directory(a) && is_directory(b));
        if let Some([(entry, first), (_, second)]) = entries.windows(2).find(|pair| pair[0].0.path == pair[1].0.path) {
            let producers = [producers[*first].clone(), producers[*second].clone()];
            return Err(DownloadError::Conflict { producers, path: entry.path.clone() });
        }
        let mut entries: Vec<Entry> = entries.into_iter().map(|(entry, _)| entry).collect();
        check_entries(&entries)?;
        let mut space = Space::default();
        for entry in &entries {
            space.add(if let EntryKind::File { size, .. } = entry.kind { size } else { 0 });
        }
        entries.retain(|entry| !matches!(entry.kind, EntryKind::File { size: 1.., .. }));
        entries.shrink_to_fit();
        let bytes = steps.iter().flat_map(|step| &step.pieces).map(|piece| piece.range.len() as u64).sum();
        Ok(Plan { without_content: entries, steps, bytes, space, large })
    }
}
