//! An in-memory file system that loses unsynced data in a simulated crash.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{Error, ErrorKind};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use crate::StorageError;
use crate::disk::atomic_write::folder_of;
use crate::disk::{Disk, DiskFile, DiskInodes, DiskLock, DiskReader, DiskSpace, DiskWriter};

/// An in-memory [`Disk`] for tests and simulation. Clones share the same files.
///
/// It tracks written and synced state separately, for both file contents and directory entries. Only directories
/// themselves are durable at once. Unlike on a real disk, a lock needs no directory and creates no file.
#[derive(Clone, Default)]
pub struct MemoryDisk(Arc<Mutex<Tree>>);

#[derive(Default)]
struct Tree {
    folders: BTreeSet<PathBuf>,
    names: BTreeMap<PathBuf, FileNo>,
    synced_names: BTreeMap<PathBuf, FileNo>,
    files: Vec<Content>,
    locks: BTreeSet<PathBuf>,
    /// The number of crashes so far. Open files and locks from before a crash are invalid.
    crashes: u64,
    space: Option<DiskSpace>,
    /// The total number of inodes to report.
    inodes: Option<u64>,
}

type FileNo = usize;

#[derive(Default)]
struct Content {
    written: Vec<u8>,
    synced: Vec<u8>,
    /// The byte range changed since the last sync. Outside this range, `written` and `synced` are equal up to the
    /// shorter length.
    unsynced: Range<usize>,
}

impl Content {
    fn empty(&mut self) {
        self.written.clear();
        self.unsynced = 0..0;
    }

    fn read_at(&self, offset: usize, buffer: &mut [u8]) -> usize {
        let rest = self.written.get(offset..).unwrap_or(&[]);
        let count = rest.len().min(buffer.len());
        buffer[..count].copy_from_slice(&rest[..count]);
        count
    }

    fn write_at(&mut self, offset: usize, bytes: &[u8]) {
        let (from, end) = (offset.min(self.written.len()), offset + bytes.len());
        if end > self.written.len() {
            self.written.resize(end, 0);
        }
        self.written[offset..end].copy_from_slice(bytes);
        let earlier = std::mem::take(&mut self.unsynced);
        self.unsynced = if earlier.is_empty() { from..end } else { earlier.start.min(from)..earlier.end.max(end) };
    }

    fn append(&mut self, bytes: &[u8]) {
        self.write_at(self.written.len(), bytes);
    }

    fn sync(&mut self) {
        let changed = std::mem::take(&mut self.unsynced);
        self.synced.resize(self.written.len(), 0);
        self.synced[changed.clone()].copy_from_slice(&self.written[changed]);
    }

    fn crash(&mut self) {
        self.written.clone_from(&self.synced);
        self.unsynced = 0..0;
    }
}

impl MemoryDisk {
    /// An empty disk.
    pub fn new() -> Self {
        Self::default()
    }

    /// Sets the value that [`Disk::space`] returns. Writes do not change that value and are not limited by it.
    pub fn report_space(&self, space: DiskSpace) {
        self.tree().space = Some(space);
    }

    /// Sets the total that [`Disk::inodes`] returns. Each file uses one of them, but files are not limited by it.
    #[doc(hidden)]
    pub fn report_inodes(&self, total: u64) {
        self.tree().inodes = Some(total);
    }

    /// Simulates a power loss: discards everything unsynced, releases locks and invalidates open files.
    pub fn crash(&self) {
        let mut tree = self.tree();
        tree.crashes += 1;
        tree.locks.clear();
        tree.names = tree.synced_names.clone();
        for file in &mut tree.files {
            file.crash();
        }
    }

    fn tree(&self) -> MutexGuard<'_, Tree> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn handle(&self, path: &Path, tree: &Tree, file: FileNo) -> MemoryFile {
        MemoryFile { disk: self.clone(), path: path.to_owned(), file, crashes: tree.crashes, position: 0 }
    }
}

impl Tree {
    fn find(&self, path: &Path, operation: &'static str) -> Result<FileNo, StorageError> {
        self.names.get(path).copied().ok_or_else(|| missing(path, operation))
    }

    fn find_or_create(&mut self, path: &Path) -> Result<FileNo, StorageError> {
        if let Some(file) = self.names.get(path) {
            return Ok(*file);
        }
        if !self.folders.contains(folder_of(path)) {
            return Err(missing(path, "creating"));
        }
        self.files.push(Content::default());
        self.names.insert(path.to_owned(), self.files.len() - 1);
        Ok(self.files.len() - 1)
    }
}

impl Disk for MemoryDisk {
    fn space(&self, _: &Path) -> Option<DiskSpace> {
        self.tree().space
    }

    fn inodes(&self, _: &Path) -> Option<DiskInodes> {
        let tree = self.tree();
        tree.inodes.map(|total| DiskInodes { total, free: total.saturating_sub(tree.names.len() as u64) })
    }

    fn read(&self, path: &Path) -> Result<Vec<u8>, StorageError> {
        let tree = self.tree();
        let file = tree.find(path, "reading")?;
        Ok(tree.files[file].written.clone())
    }

    fn open(&self, path: &Path) -> Result<Box<dyn DiskReader>, StorageError> {
        let tree = self.tree();
        let file = tree.find(path, "opening")?;
        Ok(Box::new(self.handle(path, &tree, file)))
    }

    fn create(&self, path: &Path) -> Result<Box<dyn DiskWriter>, StorageError> {
        let mut tree = self.tree();
        let file = tree.find_or_create(path)?;
        tree.files[file].empty();
        Ok(Box::new(self.handle(path, &tree, file)))
    }

    fn append(&self, path: &Path) -> Result<Box<dyn DiskWriter>, StorageError> {
        let mut tree = self.tree();
        let file = tree.find_or_create(path)?;
        Ok(Box::new(self.handle(path, &tree, file)))
    }

    fn open_file(&self, path: &Path) -> Result<Box<dyn DiskFile>, StorageError> {
        let mut tree = self.tree();
        let file = tree.find_or_create(path)?;
        Ok(Box::new(self.handle(path, &tree, file)))
    }

    fn exists(&self, path: &Path) -> Result<bool, StorageError> {
        let tree = self.tree();
        Ok(tree.names.contains_key(path) || tree.folders.contains(path))
    }

    fn rename(&self, from: &Path, to: &Path) -> Result<(), StorageError> {
        let mut tree = self.tree();
        let file = tree.names.remove(from).ok_or_else(|| missing(from, "renaming"))?;
        tree.names.insert(to.to_owned(), file);
        Ok(())
    }

    fn remove(&self, path: &Path) -> Result<(), StorageError> {
        self.tree().names.remove(path).map(|_| ()).ok_or_else(|| missing(path, "removing"))
    }

    fn list(&self, folder: &Path) -> Result<Vec<String>, StorageError> {
        let tree = self.tree();
        if !tree.folders.contains(folder) {
            return Err(missing(folder, "listing"));
        }
        let inside = tree.names.keys().chain(&tree.folders).filter(|path| path.parent() == Some(folder));
        let mut names: Vec<_> = inside.filter_map(|path| Some(path.file_name()?.to_str()?.to_owned())).collect();
        names.sort();
        Ok(names)
    }

    fn sync_folder(&self, folder: &Path) -> Result<(), StorageError> {
        let mut tree = self.tree();
        if !tree.folders.contains(folder) {
            return Err(missing(folder, "syncing"));
        }
        tree.synced_names.retain(|path, _| folder_of(path) != folder);
        let inside: Vec<_> =
            tree.names.iter().filter(|(path, _)| folder_of(path) == folder).map(|(p, f)| (p.clone(), *f)).collect();
        tree.synced_names.extend(inside);
        Ok(())
    }

    fn create_folders(&self, folder: &Path) -> Result<(), StorageError> {
        self.tree().folders.extend(folder.ancestors().map(Path::to_owned));
        Ok(())
    }

    fn lock(&self, path: &Path) -> Result<Box<dyn DiskLock>, StorageError> {
        let mut tree = self.tree();
        if !tree.locks.insert(path.to_owned()) {
            return Err(StorageError::Locked { path: path.to_owned() });
        }
        Ok(Box::new(MemoryLock { disk: self.clone(), path: path.to_owned(), crashes: tree.crashes }))
    }
}

struct MemoryFile {
    disk: MemoryDisk,
    path: PathBuf,
    file: FileNo,
    crashes: u64,
    position: usize,
}

impl MemoryFile {
    fn with<T>(&self, operation: &'static str, act: impl FnOnce(&mut Content) -> T) -> Result<T, StorageError> {
        let mut tree = self.disk.tree();
        if tree.crashes != self.crashes {
            return Err(StorageError::io(&self.path, operation, Error::from(ErrorKind::BrokenPipe)));
        }
        Ok(act(&mut tree.files[self.file]))
    }
}

impl DiskReader for MemoryFile {
    fn read(&mut self, buffer: &mut [u8]) -> Result<usize, StorageError> {
        let position = self.position;
        let count = self.with("reading", |content| content.read_at(position, buffer))?;
        self.position += count;
        Ok(count)
    }
}

impl DiskWriter for MemoryFile {
    fn write(&mut self, bytes: &[u8]) -> Result<(), StorageError> {
        self.with("writing", |content| content.append(bytes))
    }

    fn sync(&mut self) -> Result<(), StorageError> {
        self.with("syncing", Content::sync)
    }
}

impl DiskFile for MemoryFile {
    fn preallocate(&self, _offset: u64, bytes: u64) -> Result<(), StorageError> {
        if self.disk.tree().space.is_some_and(|space| space.free_bytes < bytes) {
            return Err(StorageError::io(&self.path, "allocating", Error::from(ErrorKind::StorageFull)));
        }
        Ok(())
    }

    fn read_at(&self, offset: u64, buffer: &mut [u8]) -> Result<usize, StorageError> {
        self.with("reading", |content| content.read_at(place(offset), buffer))
    }

    fn write_at(&self, offset: u64, bytes: &[u8]) -> Result<(), StorageError> {
        self.with("writing", |content| content.write_at(place(offset), bytes))
    }

    fn sync(&self) -> Result<(), StorageError> {
        self.with("syncing", Content::sync)
    }
}

fn place(offset: u64) -> usize {
    usize::try_from(offset).expect("an offset into a memory file fits in usize")
}

struct MemoryLock {
    disk: MemoryDisk,
    path: PathBuf,
    crashes: u64,
}

impl DiskLock for MemoryLock {}

impl Drop for MemoryLock {
    fn drop(&mut self) {
        let mut tree = self.disk.tree();
        if tree.crashes == self.crashes {
            tree.locks.remove(&self.path);
        }
    }
}

fn missing(path: &Path, operation: &'static str) -> StorageError {
    StorageError::io(path, operation, Error::from(ErrorKind::NotFound))
}

impl std::fmt::Debug for MemoryDisk {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("MemoryDisk")
    }
}
