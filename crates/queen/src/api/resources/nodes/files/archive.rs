//! Writes outputs as a GNU tar archive, holding one instance's listing at a time.

use std::io;
use std::pin::pin;
use std::sync::Arc;

use antfarm_files::{Entry, EntryKind};
use antfarm_model::Outputs;
use antfarm_store::ReadError;
use bytes::Bytes;
use futures_util::StreamExt;
use tar::{Builder, EntryType, Header};

use super::selection::Selection;
use crate::api::http::download::Sink;
use crate::api::http::problem::{Kind, Problem};

/// Tar pads each file to a multiple of this block, and ends with two of them.
const BLOCK: [u8; 512] = [0; 512];

pub(super) async fn write(selection: Selection, mut sink: Sink) -> Result<(), Problem> {
    for (index, outputs) in selection.outputs_from(0) {
        write_instance(&selection, index, outputs, &mut sink).await?;
    }
    sink.write(&BLOCK.repeat(2)).await?;
    sink.finish().await
}

async fn write_instance(selection: &Selection, index: u32, outputs: Outputs, sink: &mut Sink) -> Result<(), Problem> {
    let (listing, prefix) = (selection.listing(outputs).await?, selection.prefix(index));
    let modified_s = selection.submitted_at_s();
    let mut chunks = pin!(selection.store()?.read_all(&outputs, Arc::clone(&listing)));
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
