//! `antfarm cluster release-files`: deletes the files of removed graphs that automatic backups still hold.

use antfarm_client::Client;
use clap::Args;
use serde_json::json;

use crate::console::Console;
use crate::exit::Exit;
use crate::output::words::{bytes, count, or_dash};

/// Keeps each request far below the limit of its body.
const GRAPHS_PER_REQUEST: usize = 1_000;

/// Free the space that automatic backups hold in the store
///
/// The outputs of a removed graph stay in the store while a kept backup has that graph open. This command shows them, and
/// with --yes deletes them. It works on a full store.
///
/// All backups stay. If you restore one that needed these files, `antfarm graph retry --from NODE` produces them again.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../../help/cluster-release-files.txt"))]
pub(super) struct ReleaseFiles {
    /// Delete the files; this cannot be undone
    #[arg(long)]
    yes: bool,
}

impl ReleaseFiles {
    pub(super) async fn run(&self, client: &Client, console: &Console) -> anyhow::Result<Exit> {
        let held = client.held_files().await?;
        for graphs in held.graphs.chunks(GRAPHS_PER_REQUEST).filter(|_| self.yes) {
            client.release_files(graphs).await?;
        }
        console.result(&json!({"deleted": self.yes, "held": held}), || {
            if held.graphs.is_empty() {
                return "backups hold no files of removed graphs\n".to_owned();
            }
            let (verb, lack) = if self.yes { ("deleted", "now lack") } else { ("backups hold", "would lack") };
            format!(
                "{verb} {} ({}) of {}\nbackups taken up to {} {lack} these files\n",
                count(held.objects, "object"),
                bytes(held.bytes),
                count(held.graphs.len() as u64, "removed graph"),
                or_dash(held.needed_until.as_ref()),
            )
        })?;
        if !self.yes && !held.graphs.is_empty() {
            console.hint("nothing was deleted; to delete: antfarm cluster release-files --yes");
        }
        Ok(Exit::Done)
    }
}
