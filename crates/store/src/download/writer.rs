//! Writes a download's plan into its directory, on blocking threads.

use std::fs::File;
use std::io::{self, Write as _};
use std::path::Path;
use std::sync::{Arc, Mutex, Weak};

use antfarm_env::Env;
use antfarm_files::{Entry, EntryKind, Placer};
use bytes::Bytes;

use super::DownloadError;
use super::plan::{Plan, Step};
use crate::{Access, lock};

/// Dropping the writer stops its blocking work before the next file.
pub(super) struct Writer {
    directory: Arc<Mutex<Directory>>,
    plan: Arc<Plan>,
    env: Env,
    _alive: Arc<()>,
}

struct Directory {
    placer: Placer,
    access: Access,
    /// The latest file, which the next block may continue.
    file: Option<File>,
    writer: Weak<()>,
}

impl Writer {
    /// Creates the entries that need no block.
    pub(super) async fn start(root: &Path, plan: Arc<Plan>, access: Access, env: Env) -> Result<Self, DownloadError> {
        let alive = Arc::new(());
        let (root, writer, shared) = (root.to_owned(), Arc::downgrade(&alive), Arc::clone(&plan));
        let start = move || {
            let mut directory = Directory { placer: Placer::new(&root)?, access, file: None, writer };
            shared.without_content.iter().try_for_each(|entry| directory.create(entry)).map(|()| directory)
        };
        let directory = Arc::new(Mutex::new(env.blocking(start).await?));
        Ok(Self { directory, plan, env, _alive: alive })
    }

    /// Writes the pieces of the next step, and returns their size.
    pub(super) async fn write(&self, step: usize, block: Bytes) -> Result<u64, DownloadError> {
        let (directory, plan) = (Arc::clone(&self.directory), Arc::clone(&self.plan));
        self.env.blocking(move || lock(&directory).write(&plan.steps[step], &block)).await
    }
}

impl Directory {
    fn create(&mut self, Entry { path, kind }: &Entry) -> Result<(), DownloadError> {
        self.check_cancelled()?;
        match kind {
            EntryKind::Directory { mode } => self.placer.directory(path, *mode)?,
            EntryKind::File { mode, .. } => drop(self.placer.file(path, self.access.mode(*mode))?),
            EntryKind::Link { target } => self.placer.link(path, target)?,
        }
        Ok(())
    }

    fn write(&mut self, step: &Step, block: &[u8]) -> Result<u64, DownloadError> {
        let mut written = 0;
        for piece in &step.pieces {
            self.check_cancelled()?;
            if let Some((path, mode)) = &piece.starts {
                self.file = Some(self.placer.file(path, self.access.mode(*mode))?);
            }
            self.file.as_mut().expect("a file's first piece starts it").write_all(&block[piece.range.clone()])?;
            written += piece.range.len() as u64;
        }
        Ok(written)
    }

    fn check_cancelled(&self) -> io::Result<()> {
        if self.writer.strong_count() == 0 { Err(io::ErrorKind::Interrupted.into()) } else { Ok(()) }
    }
}
