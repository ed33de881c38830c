//! `antfarm node download`: saves a node's outputs in a directory.

use std::path::PathBuf;

use antfarm_client::Client;
use antfarm_model::FilePath;
use clap::Args;
use serde_json::json;

use super::NodePath;
use crate::console::Console;
use crate::download;
use crate::exit::Exit;
use crate::interrupts::Interrupts;
use crate::output::words;

/// Download the outputs of a node
///
/// Each output keeps its path and mode below DIR, and replaces a file of the same name once it is complete and verified.
/// The outputs of a whole array node arrive under INDEX/. Any queen can send them; the store's credentials are not needed.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../../help/node-download.txt"))]
pub(super) struct Download {
    /// The node, or one instance of an array node
    #[arg(value_name = "GRAPH/NODE")]
    node: NodePath,
    /// Files or directories as `antfarm node files` lists them [default: all]
    #[arg(value_name = "PATH", value_parser = FilePath::new)]
    paths: Vec<FilePath>,
    /// Directory to write to; it is created if necessary
    #[arg(long, value_name = "DIR")]
    to: PathBuf,
    #[command(flatten)]
    attempt: super::files::FailedAttempt,
}

impl Download {
    pub(super) async fn run(&self, client: &Client, console: &Console) -> anyhow::Result<Exit> {
        let (NodePath { graph, node }, interrupts) = (&self.node, &Interrupts::listen()?);
        let written = download::Download { client, console, interrupts, graph, node: &self.attempt.of(node) }
            .run(&self.paths, &self.to)
            .await?;
        let dir = self.to.display().to_string();
        let document =
            json!({"graph": graph, "node": node, "dir": dir, "files": written.files, "bytes": written.bytes});
        console.result(&document, || format!("downloaded {} to {dir}\n", words::files(written)))?;
        Ok(Exit::Done)
    }
}
