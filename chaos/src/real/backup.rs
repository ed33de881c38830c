//! An in-memory copy of a data directory, which can be written back.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::path::{Path, PathBuf};

use anyhow::Context;

/// File contents by path relative to the directory.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Backup(pub(super) BTreeMap<PathBuf, Vec<u8>>);

impl Backup {
    /// Copies a directory that no process is changing.
    pub(super) fn read(directory: &Path) -> anyhow::Result<Self> {
        let (mut files, mut unvisited) = (BTreeMap::new(), vec![directory.to_owned()]);
        while let Some(folder) = unvisited.pop() {
            for entry in fs::read_dir(&folder).with_context(|| format!("cannot list {}", folder.display()))? {
                let path = entry?.path();
                if path.is_dir() {
                    unvisited.push(path);
                } else {
                    files.insert(path.strip_prefix(directory)?.to_owned(), fs::read(&path)?);
                }
            }
        }
        Ok(Self(files))
    }

    /// Makes the directory hold exactly these files, durably. Returns how many files differed.
    pub(super) fn restore(&self, directory: &Path) -> anyhow::Result<usize> {
        let Self(present) = Self::read(directory)?;
        let mut changed = 0;
        for name in present.keys().filter(|name| !self.0.contains_key(*name)) {
            fs::remove_file(directory.join(name))?;
            changed += 1;
        }
        for (name, content) in &self.0 {
            let path = directory.join(name);
            if present.get(name) != Some(content) {
                fs::create_dir_all(path.parent().unwrap_or(directory))?;
                fs::write(&path, content)?;
                changed += 1;
            }
            File::open(&path)?.sync_all()?;
        }
        for folder in present.keys().chain(self.0.keys()).flat_map(|name| name.ancestors().skip(1)) {
            File::open(directory.join(folder))?.sync_all()?;
        }
        Ok(changed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn restoring_a_backup_undoes_changed_added_and_removed_files() -> anyhow::Result<()> {
        let directory = tempfile::tempdir()?;
        let path = |name| directory.path().join(name);
        fs::create_dir(path("log"))?;
        ["same", "log/changed", "log/removed"].into_iter().try_for_each(|name| fs::write(path(name), "old"))?;
        let backup = Backup::read(directory.path())?;
        ["log/changed", "log/added"].into_iter().try_for_each(|name| fs::write(path(name), "newer"))?;
        fs::remove_file(path("log/removed"))?;
        assert_eq!(backup.restore(directory.path())?, 3);
        assert_eq!(Backup::read(directory.path())?, backup);
        Ok(())
    }
}
