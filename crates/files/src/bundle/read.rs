//! Checks an archive from any tar program and converts it to a bundle.

use std::collections::BTreeMap;
use std::io::{self, Read};
use std::rc::Rc;

use antfarm_model::FilePath;
use tar::{Archive, EntryType};

use super::Bundle;
use super::canonical::{BLOCK_BYTES, END_BYTES, Layout, entry_bytes};
use super::stream::{Meter, Stream, is_gzip};
use crate::entry::{link_of, path_of, shown};
use crate::{Entry, EntryKind, UnsafeEntry, check_entries};

/// The maximum size of the headers of one entry, with its long names and extended attributes.
const MAX_HEADER_BYTES: u64 = 256 << 10;

/// How many times larger than the limit an archive may be before its conversion. PAX headers triple an empty file.
const MAX_OVERHEAD_FACTOR: u64 = 4;

/// The first bytes of formats that users may send by mistake.
const OTHER_FORMATS: [(&[u8], &str); 4] =
    [(b"PK\x03\x04", "zip"), (b"BZh", "bzip2"), (b"\xfd7zXZ\0", "xz"), (b"\x28\xb5\x2f\xfd", "zstd")];

/// Why an archive is refused.
#[derive(Debug, thiserror::Error)]
pub enum BundleError {
    /// The input does not start with a tar header.
    #[error("it is not a tar or tar.gz archive")]
    NotTar,
    /// The input has the named format.
    #[error("it is a {0} file, not a tar or tar.gz archive")]
    OtherFormat(&'static str),
    /// The input ends before the archive's end marker.
    #[error("the archive is truncated")]
    Truncated,
    /// More than padding follows the archive's end marker.
    #[error("the archive has data after its end marker")]
    TrailingData,
    /// A header or the compressed stream is not valid.
    #[error("the archive is damaged: {}", shown(.0.to_string().as_bytes()).escape_debug())]
    Damaged(io::Error),
    /// The headers of one entry exceed their limit.
    #[error("the headers of an entry have more than {MAX_HEADER_BYTES} bytes")]
    LongHeader,
    /// The file is stored in one of the sparse formats.
    #[error("{:?} is stored as a sparse file; create the archive without that option", .0.as_str())]
    Sparse(FilePath),
    /// The hard link does not name an earlier file in the archive.
    #[error("the hard link {:?} to {:?} is refused: its target is not an earlier file in the archive", .0.as_str(), .1)]
    HardLink(FilePath, String),
    /// An entry is not allowed.
    #[error(transparent)]
    Unsafe(#[from] UnsafeEntry),
    /// The archive expands to more than this limit.
    #[error("the archive expands to more than the limit of {0} bytes")]
    TooLarge(u64),
}

impl BundleError {
    /// Whether the archive was refused for its size.
    pub fn is_too_large(&self) -> bool {
        matches!(self, Self::TooLarge(_))
    }
}

impl Bundle {
    /// Checks a tar or tar.gz archive, and converts it to a canonical one of at most `max_bytes`.
    ///
    /// Time and memory are linear in `max_bytes` and the input's size, whatever the input expands to. A hard link to
    /// an earlier file becomes a copy.
    pub fn read(archive: &[u8], max_bytes: u64) -> Result<Self, BundleError> {
        let meter = Meter::default();
        let mut reader = Reader { meter: &meter, max_bytes, bytes: END_BYTES as u64, members: BTreeMap::new() };
        reader.read_all(archive).map_err(|error| reader.explain(error, archive))?;
        let entry = |(path, member): (&FilePath, &Member)| Entry { path: path.clone(), kind: member.kind.clone() };
        let entries: Vec<Entry> = reader.members.iter().map(entry).collect();
        check_entries(&entries)?;
        let layout = Layout::new(entries);
        if layout.bytes() > max_bytes {
            return Err(BundleError::TooLarge(max_bytes));
        }
        layout.write(|path, _, archive| {
            archive.extend_from_slice(&reader.members[path].content);
            Ok(())
        })
    }
}

struct Reader<'a> {
    meter: &'a Meter,
    max_bytes: u64,
    /// The canonical size of the files and links so far. Directories count at the end, because most are dropped.
    bytes: u64,
    members: BTreeMap<FilePath, Member>,
}

#[derive(Clone, PartialEq)]
struct Member {
    kind: EntryKind,
    content: Rc<Vec<u8>>,
}

impl Reader<'_> {
    fn read_all(&mut self, input: &[u8]) -> Result<(), BundleError> {
        let mut archive = Archive::new(Stream::new(input, self.meter));
        self.allow(MAX_HEADER_BYTES);
        for entry in archive.entries().map_err(BundleError::Damaged)? {
            self.add(&mut entry.map_err(BundleError::Damaged)?)?;
            self.allow(MAX_HEADER_BYTES);
        }
        if self.meter.is_at_end.get() {
            return Err(BundleError::Truncated);
        }
        // Reading to the end also verifies gzip's checksum.
        self.allow(u64::MAX);
        let (mut rest, mut block) = (archive.into_inner(), [0; BLOCK_BYTES]);
        while let read @ 1.. = rest.read(&mut block).map_err(BundleError::Damaged)? {
            if block[..read].iter().any(|byte| *byte != 0) {
                return Err(BundleError::TrailingData);
            }
        }
        Ok(())
    }

    fn add(&mut self, source: &mut tar::Entry<'_, Stream<'_>>) -> Result<(), BundleError> {
        let (entry_type, name) = (source.header().entry_type(), source.path_bytes().into_owned());
        let is_directory = entry_type.is_dir() || (entry_type.is_file() && name.ends_with(b"/"));
        if entry_type.is_pax_global_extensions() || (is_directory && matches!(&*name, b"." | b"./" | b"./." | b"././"))
        {
            return Ok(());
        }
        let path = path_of(&name)?;
        if is_sparse(source).map_err(BundleError::Damaged)? {
            return Err(BundleError::Sparse(path));
        }
        let target = source.link_name_bytes().unwrap_or_default().into_owned();
        let member = if is_directory {
            Member { kind: EntryKind::Directory { mode: 0 }, content: Rc::default() }
        } else if entry_type.is_symlink() {
            Member { kind: self.count(&path, link_of(&path, &target)?)?, content: Rc::default() }
        } else if entry_type.is_hard_link() {
            let earlier = path_of(&target).ok().and_then(|target| self.members.get(&target)).cloned();
            let file = earlier.filter(|member| matches!(member.kind, EntryKind::File { .. }));
            let file = file.ok_or_else(|| BundleError::HardLink(path.clone(), shown(&target)))?;
            Member { kind: self.count(&path, file.kind)?, content: file.content }
        } else if entry_type.is_file() || entry_type.is_contiguous() {
            self.file(&path, source)?
        } else {
            return Err(UnsafeEntry::Special(path, describe(entry_type)).into());
        };
        // `tar c lib lib/a` stores the same entry twice.
        match self.members.insert(path.clone(), member.clone()) {
            Some(earlier) if earlier != member => Err(UnsafeEntry::Duplicate(path).into()),
            Some(_) | None => Ok(()),
        }
    }

    fn file(&mut self, path: &FilePath, source: &mut tar::Entry<'_, Stream<'_>>) -> Result<Member, BundleError> {
        let (mode, size) = (source.header().mode().map_err(BundleError::Damaged)?, source.size());
        let kind = self.count(path, EntryKind::File { mode, size })?;
        self.allow(size);
        let mut content = vec![0; usize::try_from(size).map_err(|_| BundleError::TooLarge(self.max_bytes))?];
        source.read_exact(&mut content).map_err(BundleError::Damaged)?;
        Ok(Member { kind, content: Rc::new(content) })
    }

    /// Adds an entry to the size, before its content is read.
    fn count(&mut self, path: &FilePath, kind: EntryKind) -> Result<EntryKind, BundleError> {
        let entry = Entry { path: path.clone(), kind };
        self.bytes = self.bytes.saturating_add(entry_bytes(&entry));
        if self.bytes > self.max_bytes { Err(BundleError::TooLarge(self.max_bytes)) } else { Ok(entry.kind) }
    }

    /// Lets the parser read this many more bytes, within the limit for the whole stream.
    fn allow(&self, bytes: u64) {
        self.meter.limit.set(self.meter.position.get().saturating_add(bytes).min(self.max_stream_bytes()));
    }

    fn max_stream_bytes(&self) -> u64 {
        self.max_bytes.saturating_mul(MAX_OVERHEAD_FACTOR).saturating_add(2 * MAX_HEADER_BYTES)
    }

    /// Replaces an error of the tar parser with its cause, if that is known.
    fn explain(&self, error: BundleError, input: &[u8]) -> BundleError {
        let (meter, position) = (self.meter, self.meter.position.get());
        let is_cut = if let BundleError::Damaged(cause) = &error {
            meter.is_at_end.get() || cause.kind() == io::ErrorKind::UnexpectedEof
        } else if matches!(error, BundleError::Truncated) {
            true
        } else {
            return error;
        };
        let is_first_header = position <= BLOCK_BYTES as u64 && self.members.is_empty();
        if meter.is_exceeded.get() {
            if position > self.max_stream_bytes() {
                BundleError::TooLarge(self.max_bytes)
            } else {
                BundleError::LongHeader
            }
        } else if is_first_header && (position > 0 || !is_gzip(input)) && (position < BLOCK_BYTES as u64 || !is_cut) {
            let format = OTHER_FORMATS.iter().find(|(magic, _)| input.starts_with(magic));
            format.map_or(BundleError::NotTar, |(_, name)| BundleError::OtherFormat(name))
        } else if is_cut {
            BundleError::Truncated
        } else {
            error
        }
    }
}

/// Whether the entry is sparse. The tar crate would return the map of a sparse PAX entry as part of its content.
///
/// Fails on a malformed PAX record, which that crate skips, so that the entry would get a shortened name.
fn is_sparse(entry: &mut tar::Entry<'_, Stream<'_>>) -> io::Result<bool> {
    let mut is_sparse = entry.header().entry_type().is_gnu_sparse();
    for record in entry.pax_extensions()?.into_iter().flatten() {
        let key = record?.key_bytes();
        is_sparse |= key.starts_with(b"GNU.sparse.");
        // bsdtar writes extended attributes last. The tar crate cannot parse those whose values contain a newline.
        if key.starts_with(b"LIBARCHIVE.xattr.") {
            break;
        }
    }
    Ok(is_sparse)
}

fn describe(entry_type: EntryType) -> &'static str {
    if entry_type.is_character_special() || entry_type.is_block_special() {
        "a device"
    } else if entry_type.is_fifo() {
        "a named pipe"
    } else {
        "of an unknown type"
    }
}
