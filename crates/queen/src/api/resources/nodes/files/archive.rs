//! Writes outputs as a GNU tar archive. Small instances are read ahead, many at a time.

use std::io;
use std::sync::Arc;

use antfarm_files::{Entry, EntryKind};
use antfarm_model::Outputs;
use antfarm_store::{Listing, ReadError};
use bytes::Bytes;
use futures_util::future::OptionFuture;
use futures_util::stream::{self, BoxStream};
use futures_util::{StreamExt, TryStreamExt};
use tar::{Builder, EntryType, Header};
use tokio::sync::Semaphore;

use super::selection::Selection;
use crate::api::http::download::Sink;
use crate::api::http::problem::{Kind, Problem};

/// Tar pads each file to a multiple of this block, and ends with two of them.
const BLOCK: [u8; 512] = [0; 512];

/// The memory for the instances that one download reads ahead.
const READ_AHEAD_BYTES: u32 = 8 << 20;

/// The largest instance that is read ahead. A larger one overlaps its own reads.
const MAX_SMALL_BYTES: u32 = 2 << 20;

const CONCURRENT_INSTANCES: usize = 32;

pub(super) async fn write(selection: Selection, mut sink: Sink) -> Result<(), Problem> {
    let (memory, selection) = (&Semaphore::new(READ_AHEAD_BYTES as usize), &selection);
    // Memory is reserved in order, so a later instance never takes the share that an earlier one waits for.
    let reserve = |(index, outputs): (u32, Outputs)| async move {
        let small = u32::try_from(outputs.bytes).ok().filter(|bytes| *bytes <= MAX_SMALL_BYTES);
        (index, outputs, OptionFuture::from(small.map(|bytes| memory.acquire_many(bytes))).await)
    };
    let read = |(index, outputs, share): (u32, Outputs, Option<_>)| async move {
        let small = if share.is_some() { selection.read_small(outputs).await? } else { None };
        Ok::<_, Problem>((index, outputs, small, share))
    };
    let mut instances =
        stream::iter(selection.outputs_from(0)).then(reserve).map(read).buffered(CONCURRENT_INSTANCES).boxed();
    while let Some((index, outputs, small, _share)) = selection.unless_store_hangs(instances.try_next()).await? {
        let (listing, chunks) = if let Some((listing, content)) = small {
            (listing, stream::iter([Ok(content)]).boxed())
        } else {
            let listing = selection.listing(outputs).await?;
            (Arc::clone(&listing), selection.store()?.read_all(&outputs, listing))
        };
        write_instance(selection, index, &listing, chunks, &mut sink).await?;
    }
    sink.write(&BLOCK.repeat(2)).await?;
    sink.finish().await
}

async fn write_instance(
    selection: &Selection,
    index: u32,
    listing: &Listing,
    mut chunks: BoxStream<'static, Result<Bytes, ReadError>>,
    sink: &mut Sink,
) -> Result<(), Problem> {
    let (prefix, modified_s) = (selection.prefix(index), selection.submitted_at_s());
    let mut chunk = Bytes::new();
    for file in &listing.entries {
        let headers = headers(&prefix, &file.entry, modified_s).map_err(|error| {
            Problem::new(Kind::Internal, format!("cannot put {:?} into an archive: {error}", file.entry.path.as_str()))
        })?;
        sink.write(&headers).await?;
        let EntryKind::File { size, .. } = file.entry.kind else { continue };
        let mut left = size;
        while left > 0 {
            if chunk.is_empty() {
                chunk = selection.checked(chunks.next().await.unwrap_or(Err(ReadError::Corrupt))).await?;
            }
            let piece = chunk.split_to(chunk.len().min(usize::try_from(left).unwrap_or(usize::MAX)));
            left -= piece.len() as u64;
            sink.write(&piece).await?;
        }
        let padding = size.next_multiple_of(BLOCK.len() as u64) - size;
        sink.write(&BLOCK[..usize::try_from(padding).expect("less than a block")]).await?;
    }
    Ok(())
}

/// The blocks that precede an entry's content: its header, after those for a long path or link target.
fn headers(prefix: &str, Entry { path, kind }: &Entry, modified_s: u64) -> io::Result<Vec<u8>> {
    let (entry_type, mode, size) = match *kind {
        EntryKind::Directory { mode } => (EntryType::Directory, mode, 0),
        EntryKind::File { mode, size } => (EntryType::Regular, mode, size),
        EntryKind::Link { .. } => (EntryType::Symlink, 0o777, 0),
    };
    let mut header = Header::new_gnu();
    header.set_entry_type(entry_type);
    header.set_mode(mode);
    header.set_size(size);
    header.set_uid(0);
    header.set_gid(0);
    header.set_mtime(modified_s);
    let (mut builder, path) = (Builder::new(Vec::new()), format!("{prefix}{path}"));
    match kind {
        EntryKind::Link { target } => builder.append_link(&mut header, path, target)?,
        EntryKind::Directory { .. } | EntryKind::File { .. } => builder.append_data(&mut header, path, io::empty())?,
    }
    Ok(std::mem::take(builder.get_mut()))
}
