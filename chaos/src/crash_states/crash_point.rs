//! Models a power loss after a given operation: which changes are durable, and which can be lost.

use std::fmt;
use std::path::{Path, PathBuf};

use bytes::Bytes;

use crate::crash_states::files::Files;
use crate::crash_states::operation::{FileNo, Operation};
use crate::crash_states::recorder::Recording;

/// The page size. A power loss keeps or loses each page of a write independently, so a longer write becomes several
/// changes.
const PAGE_BYTES: u64 = 4096;

/// The sector size. A disk writes each sector atomically.
pub(crate) const SECTOR_BYTES: u64 = 512;

/// The state of the disk after a prefix of the recorded operations, split into synced and unsynced changes.
#[derive(Debug, Clone, Default)]
pub(crate) struct CrashPoint {
    /// The number of operations before this point.
    pub(crate) operations: usize,
    /// The synced state, which survives any power loss.
    durable: Files,
    /// The unsynced changes, in order.
    pub(crate) pending: Vec<Change>,
    /// The number of workload steps that have started and may have taken effect.
    pub(crate) began: usize,
    /// The number of workload steps that were acknowledged as durable.
    pub(crate) acknowledged: usize,
    /// The files with every change applied, synced or not.
    whole: Files,
}

/// An unsynced change. It is kept or lost atomically, except that a write can be torn.
#[derive(Debug, Clone)]
pub(crate) enum Change {
    Folder { path: PathBuf },
    Name { path: PathBuf, file: FileNo },
    Rename { from: PathBuf, to: PathBuf, file: FileNo },
    Removal { path: PathBuf, file: FileNo },
    Length { file: FileNo, length: u64 },
    Write { file: FileNo, offset: u64, bytes: Bytes },
}

/// What a power loss does to an unsynced change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Persistence {
    Lost,
    Kept,
    /// Only this many leading bytes of a write reached the disk.
    Torn(usize),
    /// Only this many leading bytes of a write reached the disk, but the file was extended to the end of the write.
    ZeroFilled(usize),
}

impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Folder { path } => write!(f, "folder {}", path.display()),
            Self::Name { path, file } => write!(f, "name {} of file {file}", path.display()),
            Self::Rename { from, to, file } => {
                write!(f, "rename of file {file} from {} to {}", from.display(), to.display())
            }
            Self::Removal { path, .. } => write!(f, "removal of {}", path.display()),
            Self::Length { file, length } => write!(f, "length {length} of file {file}"),
            Self::Write { file, offset, bytes } => write!(f, "{} bytes at {offset} of file {file}", bytes.len()),
        }
    }
}

impl fmt::Display for Persistence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Lost => f.write_str("lost"),
            Self::Kept => f.write_str("kept"),
            Self::Torn(count) => write!(f, "torn after {count}"),
            Self::ZeroFilled(count) => write!(f, "zeros after {count}"),
        }
    }
}

impl Change {
    /// The file whose content this change affects.
    fn file(&self) -> Option<FileNo> {
        match self {
            Self::Length { file, .. } | Self::Write { file, .. } => Some(*file),
            Self::Folder { .. } | Self::Name { .. } | Self::Rename { .. } | Self::Removal { .. } => None,
        }
    }

    /// The directory whose entries this change affects.
    fn folder(&self) -> Option<&Path> {
        match self {
            Self::Folder { path } | Self::Name { path, .. } | Self::Removal { path, .. } => path.parent(),
            Self::Rename { to, .. } => to.parent(),
            Self::Length { .. } | Self::Write { .. } => None,
        }
    }

    /// Whether both changes write the same byte range of a file, so that the later write replaces the earlier.
    pub(crate) fn same_place(&self, other: &Self) -> bool {
        match (self, other) {
            (
                Self::Write { file, offset, bytes },
                Self::Write { file: other_file, offset: other_offset, bytes: others },
            ) => file == other_file && offset == other_offset && bytes.len() == others.len(),
            _ => false,
        }
    }

    fn apply(&self, files: &mut Files, persistence: Persistence) {
        match (self, persistence) {
            (_, Persistence::Lost) => {}
            (Self::Write { file, offset, bytes }, Persistence::Torn(count)) => {
                files.write(*file, *offset, &bytes[..count]);
            }
            (Self::Write { file, offset, bytes }, Persistence::ZeroFilled(count)) => {
                let end = offset + bytes.len() as u64;
                let length = end.max(files.content(*file).len() as u64);
                files.write(*file, *offset, &bytes[..count]);
                files.set_length(*file, length);
            }
            (Self::Write { file, offset, bytes }, Persistence::Kept) => files.write(*file, *offset, bytes),
            (Self::Length { file, length }, _) => files.set_length(*file, *length),
            (Self::Folder { path }, _) => drop(files.folders.insert(path.clone())),
            (Self::Name { path, file }, _) => drop(files.names.insert(path.clone(), *file)),
            (Self::Rename { from, to, file }, _) => {
                forget(files, from, *file);
                files.names.insert(to.clone(), *file);
            }
            (Self::Removal { path, file }, _) => forget(files, path, *file),
        }
    }
}

fn forget(files: &mut Files, path: &Path, file: FileNo) {
    if files.names.get(path) == Some(&file) {
        files.names.remove(path);
    }
}

impl CrashPoint {
    /// The crash point before the first operation.
    pub(crate) fn before(recording: &Recording) -> Self {
        Self { durable: recording.base.clone(), whole: recording.base.clone(), ..Self::default() }
    }

    /// Moves the crash point past the next operation.
    pub(crate) fn advance(&mut self, operation: &Operation) {
        self.operations += 1;
        match operation {
            Operation::CreateFolder { path } => self.pending.push(Change::Folder { path: path.clone() }),
            Operation::Create { path, file } => {
                self.durable.make();
                self.pending.push(Change::Name { path: path.clone(), file: *file });
            }
            Operation::Write { file, offset, bytes } => self.write(*file, *offset, bytes),
            Operation::SetLength { file, length } => {
                self.pending.push(Change::Length { file: *file, length: *length });
            }
            Operation::Rename { from, to } => {
                assert_eq!(from.parent(), to.parent(), "a rename between directories is not supported");
                let file = self.whole.names[from];
                self.pending.push(Change::Rename { from: from.clone(), to: to.clone(), file });
            }
            Operation::Remove { path } => {
                let file = self.whole.names[path];
                self.pending.push(Change::Removal { path: path.clone(), file });
            }
            Operation::SyncFile { file } => self.settle(|change| change.file() == Some(*file)),
            Operation::SyncFolder { path } => self.settle(|change| change.folder() == Some(path)),
            Operation::Began(steps) => self.began = *steps,
            Operation::Acknowledged(steps) => self.acknowledged = *steps,
        }
        self.whole.apply(operation);
    }

    /// The files on disk if all pending changes are lost.
    pub(crate) fn durable(&self) -> &Files {
        &self.durable
    }

    /// The files on disk after a power loss in which each pending change is kept, lost or torn according to `outcomes`.
    pub(crate) fn files(&self, outcomes: &[Persistence]) -> Files {
        let mut files = self.durable.clone();
        for (change, persistence) in self.pending.iter().zip(outcomes) {
            change.apply(&mut files, *persistence);
        }
        // A file is lost if its directory is lost.
        let Files { folders, names, .. } = &mut files;
        names.retain(|path, _| path.parent().is_none_or(|folder| folder == Path::new("/") || folders.contains(folder)));
        files
    }

    fn write(&mut self, file: FileNo, offset: u64, bytes: &Bytes) {
        let (mut offset, mut rest) = (offset, bytes.clone());
        while !rest.is_empty() {
            let in_page = usize::try_from(PAGE_BYTES - offset % PAGE_BYTES).expect("a page fits into memory");
            let now = rest.split_to(in_page.min(rest.len()));
            let end = offset + now.len() as u64;
            self.pending.push(Change::Write { file, offset, bytes: now });
            offset = end;
        }
    }

    fn settle(&mut self, synced: impl Fn(&Change) -> bool) {
        for change in self.pending.extract_if(.., |change| synced(change)) {
            change.apply(&mut self.durable, Persistence::Kept);
        }
    }
}
