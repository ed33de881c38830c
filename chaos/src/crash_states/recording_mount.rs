//! An in-memory FUSE file system that records operations, for code that does not use the `Disk` trait.
//!
//! There is no write-back cache, so each write is recorded as one operation, or several if the kernel splits it.
//! `sync_file_range` is not recorded, because it makes nothing durable.

use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, SystemTime};

use anyhow::Context;
use bytes::Bytes;
use fuser::{
    BackgroundSession, Errno, FallocateFlags, FileAttr, FileHandle, FileType, Filesystem, FopenFlags, Generation,
    INodeNo, LockOwner, Mode, MountOption, OpenFlags, Owner, RenameFlags, ReplyAttr, ReplyCreate, ReplyData,
    ReplyDirectory, ReplyEmpty, ReplyEntry, ReplyStatfs, ReplyWrite, Request, SecurityContext, SetAttr, WriteFlags,
};
use tempfile::TempDir;

use crate::crash_states::condition::{Health, TOTAL_BYTES};
use crate::crash_states::files::{Files, position};
use crate::crash_states::operation::{FileNo, Operation};
use crate::crash_states::recorder::{Recorded, Recorder};

/// How long the kernel may cache entries and attributes. This is safe because every change goes through the kernel.
const CACHE_TTL: Duration = Duration::from_hours(1);

/// The inode number of the first file. Files have even numbers and directories odd ones; 1 is the root.
const FIRST_FILE: u64 = 2;

const BLOCK_BYTES: u32 = 4096;

/// A recorder's files, mounted on a temporary directory. Dropping it unmounts them.
pub(crate) struct RecordingMount {
    session: Option<BackgroundSession>,
    folder: TempDir,
}

impl RecordingMount {
    /// Mounts the files. Fails if this machine cannot mount a FUSE file system.
    pub(crate) fn new(recorder: Recorder) -> anyhow::Result<Self> {
        let folder = tempfile::tempdir()?;
        let session = mount(recorder, Health::default(), folder.path(), "recording".to_owned())?;
        Ok(Self { session: Some(session), folder })
    }

    /// The mount point.
    pub(crate) fn folder(&self) -> &Path {
        self.folder.path()
    }
}

impl Drop for RecordingMount {
    fn drop(&mut self) {
        if let Some(Err(error)) = self.session.take().map(BackgroundSession::umount_and_join) {
            eprintln!("{} stays mounted: {error}", self.folder.path().display());
        }
    }
}

/// Mounts the recorder's files at `path`, under `name` in the mount table.
pub(super) fn mount(
    recorder: Recorder,
    health: Health,
    path: &Path,
    name: String,
) -> anyhow::Result<BackgroundSession> {
    let mut config = fuser::Config::default();
    config.mount_options = vec![MountOption::FSName(name)];
    let mounted = Mounted { recorder, health, folders: Mutex::new(vec![PathBuf::from("/")]) };
    fuser::spawn_mount(mounted, path, &config).context("cannot mount a FUSE file system: that needs /dev/fuse and root")
}

struct Mounted {
    recorder: Recorder,
    health: Health,
    /// The directory paths, indexed by half the inode number.
    folders: Mutex<Vec<PathBuf>>,
}

impl Mounted {
    fn recorded(&self) -> MutexGuard<'_, Recorded> {
        self.recorder.recorded()
    }

    /// Performs a write or sync that makes the files `growth` bytes longer, unless the disk's condition forbids it.
    fn attempt(&self, operation: Operation, growth: u64) -> Result<(), Errno> {
        let mut recorded = self.recorded();
        self.health.admit(&recorded.files, growth)?;
        recorded.perform(operation);
        Ok(())
    }

    fn growth(&self, file: FileNo, end: u64) -> u64 {
        end.saturating_sub(self.recorded().files.content(file).len() as u64)
    }

    fn folder(&self, inode: INodeNo) -> Result<PathBuf, Errno> {
        let folders = self.folders.lock().unwrap_or_else(PoisonError::into_inner);
        let folder = usize::try_from(inode.0 / 2).ok().filter(|_| inode.0 % 2 == 1);
        folder.and_then(|folder| folders.get(folder).cloned()).ok_or(Errno::ENOENT)
    }

    fn folder_inode(&self, path: &Path) -> INodeNo {
        let mut folders = self.folders.lock().unwrap_or_else(PoisonError::into_inner);
        let known = folders.iter().position(|folder| folder == path).unwrap_or_else(|| {
            folders.push(path.to_owned());
            folders.len() - 1
        });
        INodeNo(known as u64 * 2 + 1)
    }

    fn inside(&self, parent: INodeNo, name: &OsStr) -> Result<PathBuf, Errno> {
        Ok(self.folder(parent)?.join(name))
    }

    fn look_up(&self, files: &Files, path: &Path) -> Result<FileAttr, Errno> {
        if let Some(file) = files.names.get(path) {
            return Ok(file_attributes(files, *file));
        }
        let found = files.folders.contains(path) || path == Path::new("/");
        if found { Ok(folder_attributes(self.folder_inode(path))) } else { Err(Errno::ENOENT) }
    }

    fn attributes(&self, inode: INodeNo) -> Result<FileAttr, Errno> {
        match file_of(inode) {
            Some(file) => Ok(file_attributes(&self.recorded().files, file)),
            None => Ok(folder_attributes(self.folder_inode(&self.folder(inode)?))),
        }
    }

    fn create_file(&self, parent: INodeNo, name: &OsStr) -> Result<FileAttr, Errno> {
        let path = self.inside(parent, name)?;
        let mut recorded = self.recorded();
        let file = recorded.files.next_file();
        recorded.perform(Operation::Create { path, file });
        Ok(file_attributes(&recorded.files, file))
    }

    fn entries(&self, inode: INodeNo) -> Result<Vec<(INodeNo, FileType, PathBuf)>, Errno> {
        let folder = self.folder(inode)?;
        let files = &self.recorded().files;
        let inside = |path: &&PathBuf| path.parent() == Some(&folder);
        let folders = files.folders.iter().filter(inside);
        let folders = folders.map(|path| (self.folder_inode(path), FileType::Directory, path.clone()));
        let names = files.names.iter().filter(|(path, _)| inside(path));
        let names = names.map(|(path, file)| (inode_of(*file), FileType::RegularFile, path.clone()));
        Ok(folders.chain(names).collect())
    }
}

fn inode_of(file: FileNo) -> INodeNo {
    INodeNo(FIRST_FILE + 2 * file as u64)
}

fn file_of(inode: INodeNo) -> Option<FileNo> {
    if inode.0.is_multiple_of(2) { usize::try_from((inode.0 - FIRST_FILE) / 2).ok() } else { None }
}

fn file_attributes(files: &Files, file: FileNo) -> FileAttr {
    let size = files.content(file).len() as u64;
    FileAttr {
        size,
        blocks: size.div_ceil(512),
        kind: FileType::RegularFile,
        perm: 0o644,
        ..folder_attributes(inode_of(file))
    }
}

fn folder_attributes(ino: INodeNo) -> FileAttr {
    let time = SystemTime::UNIX_EPOCH;
    FileAttr {
        ino,
        size: 0,
        blocks: 0,
        atime: time,
        mtime: time,
        ctime: time,
        crtime: time,
        kind: FileType::Directory,
        perm: 0o755,
        nlink: 1,
        uid: 0,
        gid: 0,
        rdev: 0,
        blksize: BLOCK_BYTES,
        flags: 0,
    }
}

fn answer_entry(reply: ReplyEntry, answer: Result<FileAttr, Errno>) {
    match answer {
        Ok(attributes) => reply.entry(&CACHE_TTL, &attributes, Generation(0)),
        Err(error) => reply.error(error),
    }
}

fn answer_empty(reply: ReplyEmpty, answer: Result<(), Errno>) {
    match answer {
        Ok(()) => reply.ok(),
        Err(error) => reply.error(error),
    }
}

impl Filesystem for Mounted {
    fn lookup(&self, _: &Request, parent: INodeNo, name: &OsStr, reply: ReplyEntry) {
        let path = self.inside(parent, name);
        answer_entry(reply, path.and_then(|path| self.look_up(&self.recorded().files, &path)));
    }

    fn getattr(&self, _: &Request, inode: INodeNo, _: Option<FileHandle>, reply: ReplyAttr) {
        match self.attributes(inode) {
            Ok(attributes) => reply.attr(&CACHE_TTL, &attributes),
            Err(error) => reply.error(error),
        }
    }

    fn setattr(&self, _: &Request, inode: INodeNo, changes: SetAttr, _: Option<FileHandle>, _: bool, reply: ReplyAttr) {
        if let (Some(file), Some(length)) = (file_of(inode), changes.size) {
            self.recorded().perform(Operation::SetLength { file, length });
        }
        match self.attributes(inode) {
            Ok(attributes) => reply.attr(&CACHE_TTL, &attributes),
            Err(error) => reply.error(error),
        }
    }

    #[rustfmt::skip]
    fn mkdir(
        &self, _: &Request, parent: INodeNo, name: &OsStr, _: Mode, _: Mode, _: Owner, _: &[SecurityContext<'_>],
        reply: ReplyEntry,
    ) {
        let made = self.inside(parent, name).map(|path| {
            self.recorded().perform(Operation::CreateFolder { path: path.clone() });
            folder_attributes(self.folder_inode(&path))
        });
        answer_entry(reply, made);
    }

    fn unlink(&self, _: &Request, parent: INodeNo, name: &OsStr, reply: ReplyEmpty) {
        let removed = self.inside(parent, name).map(|path| self.recorded().perform(Operation::Remove { path }));
        answer_empty(reply, removed);
    }

    #[rustfmt::skip]
    fn rename(
        &self, _: &Request, parent: INodeNo, name: &OsStr, new_parent: INodeNo, new_name: &OsStr, _: RenameFlags,
        _: Option<Owner>, reply: ReplyEmpty,
    ) {
        let paths = self.inside(parent, name).and_then(|from| Ok((from, self.inside(new_parent, new_name)?)));
        let renamed = paths.and_then(|(from, to)| {
            let mut recorded = self.recorded();
            if recorded.files.folders.contains(&from) {
                return Err(Errno::EPERM);
            }
            recorded.perform(Operation::Rename { from, to });
            Ok(())
        });
        answer_empty(reply, renamed);
    }

    #[rustfmt::skip]
    fn create(
        &self, _: &Request, parent: INodeNo, name: &OsStr, _: Mode, _: Mode, _: OpenFlags, _: bool, _: Owner,
        _: &[SecurityContext<'_>], reply: ReplyCreate,
    ) {
        match self.create_file(parent, name) {
            Ok(attributes) => {
                reply.created(&CACHE_TTL, &attributes, Generation(0), FileHandle(0), FopenFlags::empty());
            }
            Err(error) => reply.error(error),
        }
    }

    #[rustfmt::skip]
    fn read(
        &self, _: &Request, inode: INodeNo, _: FileHandle, offset: u64, size: u32, _: OpenFlags,
        _: Option<LockOwner>, reply: ReplyData,
    ) {
        let Some(file) = file_of(inode) else { return reply.error(Errno::EISDIR) };
        let recorded = self.recorded();
        let rest = recorded.files.content(file).get(position(offset)..).unwrap_or(&[]);
        reply.data(&rest[..rest.len().min(size as usize)]);
    }

    #[rustfmt::skip]
    fn write(
        &self, _: &Request, inode: INodeNo, _: FileHandle, offset: u64, bytes: &[u8], _: WriteFlags, _: OpenFlags,
        _: Option<LockOwner>, reply: ReplyWrite,
    ) {
        let Some(file) = file_of(inode) else { return reply.error(Errno::EISDIR) };
        let growth = self.growth(file, offset + bytes.len() as u64);
        match self.attempt(Operation::Write { file, offset, bytes: Bytes::copy_from_slice(bytes) }, growth) {
            Ok(()) => reply.written(u32::try_from(bytes.len()).expect("the kernel writes less than 4 GiB at once")),
            Err(error) => reply.error(error),
        }
    }

    #[rustfmt::skip]
    fn fallocate(
        &self, _: &Request, inode: INodeNo, _: FileHandle, offset: u64, length: u64, mode: FallocateFlags,
        reply: ReplyEmpty,
    ) {
        let Some(file) = file_of(inode).filter(|_| mode.is_empty()) else { return reply.error(Errno::EOPNOTSUPP) };
        match self.growth(file, offset + length) {
            0 => reply.ok(),
            growth => answer_empty(reply, self.attempt(Operation::SetLength { file, length: offset + length }, growth)),
        }
    }

    fn statfs(&self, _: &Request, _: INodeNo, reply: ReplyStatfs) {
        let free = self.health.free_bytes(&self.recorded().files) / u64::from(BLOCK_BYTES);
        reply.statfs(TOTAL_BYTES / u64::from(BLOCK_BYTES), free, free, 0, 0, BLOCK_BYTES, 255, BLOCK_BYTES);
    }

    fn fsync(&self, _: &Request, inode: INodeNo, _: FileHandle, _: bool, reply: ReplyEmpty) {
        answer_empty(reply, file_of(inode).map_or(Ok(()), |file| self.attempt(Operation::SyncFile { file }, 0)));
    }

    fn fsyncdir(&self, _: &Request, inode: INodeNo, _: FileHandle, _: bool, reply: ReplyEmpty) {
        let synced = self.folder(inode).and_then(|path| self.attempt(Operation::SyncFolder { path }, 0));
        answer_empty(reply, synced);
    }

    fn readdir(&self, _: &Request, inode: INodeNo, _: FileHandle, offset: u64, mut reply: ReplyDirectory) {
        let entries = match self.entries(inode) {
            Ok(entries) => entries,
            Err(error) => return reply.error(error),
        };
        for (number, (inode, kind, path)) in (1..).zip(entries).skip(position(offset)) {
            if reply.add(inode, number, kind, path.file_name().unwrap_or_default()) {
                break;
            }
        }
        reply.ok();
    }

    fn flush(&self, _: &Request, _: INodeNo, _: FileHandle, _: LockOwner, reply: ReplyEmpty) {
        reply.ok();
    }
}
