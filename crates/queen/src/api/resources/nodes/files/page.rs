//! Builds one page of a list of files, reading only the listings that the page needs.

use std::fmt;
use std::str::FromStr;

use antfarm_api::FileKind;
use antfarm_api::views::{FilePage, FileView};
use antfarm_files::EntryKind;
use antfarm_model::{Fence, Outputs};
use antfarm_store::ListedFile;
use futures_util::{StreamExt, TryStreamExt, stream};

use super::selection::Selection;
use crate::api::http::problem::Problem;

/// Maximum number of instances on one page.
const MAX_INSTANCES: usize = 256;

/// Number of short listings read concurrently for one page.
const CONCURRENT_LISTINGS: usize = 32;

/// The first entry of a page, written as `INDEX-FENCE-POSITION`. The fence detects that the instance ran again.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Cursor {
    index: u32,
    fence: Fence,
    position: usize,
}

pub(super) async fn read(selection: &Selection, after: Option<Cursor>, limit: usize) -> Result<FilePage, Problem> {
    let (first, mut skipped) = after.map_or((0, 0), |after| (after.index, after.position));
    let mut candidates = selection.outputs_from(first).peekable();
    if after.is_some_and(|after| {
        candidates.peek().is_none_or(|(index, outputs)| Cursor::at(*index, outputs, skipped) != after)
    }) {
        return Err(Problem::conflict(
            "the node ran again after the previous page was read: list its files from the start",
        ));
    }
    // The state counts only regular files, so these instances have at least that many entries.
    let (mut batch, mut entries) = (Vec::new(), 0);
    while let Some((index, outputs)) =
        candidates.next_if(|_| batch.len() < MAX_INSTANCES && entries < skipped.saturating_add(limit))
    {
        entries += outputs.files as usize;
        batch.push((index, outputs));
    }
    let mut next = candidates.next().map(|(index, outputs)| Cursor::at(index, &outputs, 0));
    // A long listing is read only when its turn comes, which bounds the memory.
    let is_single = batch.len() == 1;
    let read_ahead = |(index, outputs): (u32, Outputs)| async move {
        Ok::<_, Problem>((
            index,
            outputs,
            if is_single { None } else { selection.store()?.short_listing(&outputs).await },
        ))
    };
    let (mut listings, mut files) = (stream::iter(batch).map(read_ahead).buffered(CONCURRENT_LISTINGS), Vec::new());
    while let Some((index, outputs, short)) = selection.unless_store_hangs(listings.try_next()).await? {
        let listing = if let Some(short) = short { short.into() } else { selection.listing(outputs).await? };
        let (start, prefix) = (std::mem::take(&mut skipped).min(listing.entries.len()), selection.prefix(index));
        let end = listing.entries.len().min(start + limit - files.len());
        files.extend(listing.entries[start..end].iter().map(|file| view(&prefix, file)));
        if end < listing.entries.len() {
            next = Some(Cursor::at(index, &outputs, end));
            break;
        }
    }
    Ok(FilePage {
        files,
        total_files: selection.total.files,
        total_bytes: selection.total.bytes,
        instances_without_files: selection.without_files,
        next: next.map(|next| next.to_string()),
    })
}

fn view(prefix: &str, ListedFile { entry, digest, .. }: &ListedFile) -> FileView {
    let (kind, mode, bytes, target) = match &entry.kind {
        EntryKind::Directory { mode } => (FileKind::Directory, *mode, 0, None),
        EntryKind::File { mode, size } => (FileKind::File, *mode, *size, None),
        EntryKind::Link { target } => (FileKind::Link, 0o777, 0, Some(target.clone())),
    };
    let digest = digest.map(|digest| digest.to_string());
    FileView { path: format!("{prefix}{}", entry.path), kind: kind.into(), mode, bytes, digest, target }
}

impl Cursor {
    const fn at(index: u32, outputs: &Outputs, position: usize) -> Self {
        Self { index, fence: outputs.key.fence, position }
    }
}

impl fmt::Display for Cursor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}-{}", self.index, self.fence.0, self.position)
    }
}

impl FromStr for Cursor {
    type Err = Problem;

    fn from_str(text: &str) -> Result<Self, Problem> {
        let cursor = text.split_once('-').and_then(|(index, rest)| {
            let (fence, position) = rest.split_once('-')?;
            Some(Self {
                index: index.parse().ok()?,
                fence: Fence(fence.parse().ok()?),
                position: position.parse().ok()?,
            })
        });
        cursor.ok_or_else(|| Problem::bad_request("after must be the `next` value of the previous page"))
    }
}
