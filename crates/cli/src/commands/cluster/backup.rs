//! `antfarm cluster backup`: saves the replicated state of a running cluster to a file.

use std::io::{BufReader, Seek, Write};
use std::path::{Path, PathBuf};

use antfarm_client::Client;
use antfarm_replication::backup::{self, Verified};
use antfarm_storage::{Disk, SystemDisk};
use anyhow::Context;
use clap::Args;
use serde_json::json;

use crate::console::Console;
use crate::exit::{Exit, Stop};
use crate::interrupts::Interrupts;

/// Save the state of a running cluster to a file
///
/// The backup holds every write that was acknowledged before the command started. It is verified, and then replaces
/// FILE atomically. Only its owner can read it, because it contains all arguments and results. It also holds the `files` of
/// graphs, but not outputs and logs, which are in the object store.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../../help/cluster-backup.txt"))]
pub(super) struct Backup {
    /// The file to write
    file: PathBuf,
    /// Save the state of the first queen that responds, even without a quorum; it may lack recent writes
    #[arg(long)]
    stale: bool,
}

impl Backup {
    pub(super) async fn run(&self, client: &Client, console: &Console) -> anyhow::Result<Exit> {
        let name = self.file.display();
        if self.file == Path::new("-") || self.file.metadata().is_ok_and(|found| !found.is_file()) {
            return Err(Stop::usage(format!("{name} is not a regular file: give the name of the backup file")));
        }
        let dir = self.file.parent().filter(|dir| !dir.as_os_str().is_empty()).unwrap_or(Path::new("."));
        // Handle signals, so that an interrupt removes the temporary file. That file is created with mode 0600.
        let interrupts = Interrupts::listen()?;
        let file = tempfile::Builder::new().prefix(".antfarm-backup-").tempfile_in(dir);
        let mut file =
            file.map_err(|error| Stop::usage(format!("cannot write in {}: {}", dir.display(), error.kind())))?;
        let cannot_write = || format!("cannot write {name}");

        let download = async {
            let mut stream = client.backup(self.stale).await?;
            while let Some(chunk) = stream.next_chunk().await? {
                file.write_all(&chunk).with_context(cannot_write)?;
            }
            anyhow::Ok(())
        };
        tokio::select! {
            downloaded = download => downloaded?,
            () = interrupts.reach(1) => anyhow::bail!("interrupted; {name} is unchanged"),
        }
        file.as_file().sync_all().and_then(|()| file.rewind()).with_context(cannot_write)?;
        let Verified { header, bytes, .. } = backup::verify(BufReader::new(&file))
            .map_err(|error| Stop::unknown(format!("the download failed, and {name} is unchanged: {error}")))?;
        file.persist(&self.file).with_context(cannot_write)?;
        SystemDisk.sync_folder(dir)?;

        let (cluster, index) = (header.cluster, header.index);
        let document = json!({"file": name.to_string(), "bytes": bytes, "cluster_id": cluster, "index": index});
        console.result(&document, || {
            format!("saved cluster {cluster} at log index {index} to {name} ({bytes} bytes)\n")
        })?;
        Ok(Exit::Done)
    }
}
