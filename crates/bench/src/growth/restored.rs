//! Fills a cluster with what a restore leaves behind.

use std::path::PathBuf;

use antfarm_client::Client;
use antfarm_model::Span;

use super::contents::{await_reason, for_each, run_graph, submit_graphs, submit_nodes};
use crate::cluster::Cluster;

/// Longer than any trial.
const PREVIOUS_LEASE: Span = Span::from_secs(3_600);
const FORAGERS: [&str; 2] = ["forager-1", "forager-2"];
const IRREVOCABLE: &str = r#""run":"true","effects":"irrevocable""#;
const GUARDED: &str = r#""tool":"append","args":{"path":"/dev/null"}"#;

#[derive(Clone, Copy)]
pub(super) enum Restored {
    /// Graphs that the restore has paused, each with an unknown outcome.
    Paused,
    /// The same graphs, resumed.
    UndecidedGraphs,
    /// Nodes of one graph with unknown outcomes.
    UndecidedNodes,
    /// Resumed graphs that wait for the leases of the previous cluster.
    OldLeases,
    /// Attempts that ran after the backup, which only the foragers have recorded.
    LostAttempts,
}

impl Restored {
    pub(super) async fn fill(self, cluster: &mut Cluster, size: u32) -> anyhow::Result<()> {
        let client = &cluster.client.clone();
        self.before_backup(client, size).await?;
        let backup = save_backup(cluster).await?;
        if matches!(self, Self::LostAttempts) {
            run_graph(client, "g0", [format!(r#""tool":"sleep","args":{{"ms":1}},"array":{{"count":{size}}}"#)])
                .await?;
        }
        cluster.restore(&backup, PREVIOUS_LEASE).await?;
        self.after_restore(client, size).await
    }

    async fn before_backup(self, client: &Client, size: u32) -> anyhow::Result<()> {
        match self {
            Self::Paused | Self::UndecidedGraphs => {
                submit_graphs(client, size, IRREVOCABLE, "no_forager_with_tool").await
            }
            Self::UndecidedNodes => submit_nodes(client, size, IRREVOCABLE, "no_forager_with_tool").await,
            Self::OldLeases => {
                for forager in FORAGERS {
                    client.drain_forager(forager).await?;
                }
                submit_graphs(client, size, GUARDED, "no_forager_available").await
            }
            Self::LostAttempts => Ok(()),
        }
    }

    async fn after_restore(self, client: &Client, size: u32) -> anyhow::Result<()> {
        match self {
            Self::Paused | Self::UndecidedNodes => await_reason(client, "g0", "n0", "needs_decision").await,
            Self::UndecidedGraphs => {
                await_reason(client, "g0", "n0", "needs_decision").await?;
                resume_all(client, size).await
            }
            Self::OldLeases => {
                await_reason(client, "g0", "n0", "paused").await?;
                for forager in FORAGERS {
                    client.undrain_forager(forager).await?;
                }
                resume_all(client, size).await?;
                await_reason(client, "g0", "n0", "previous_cluster").await
            }
            Self::LostAttempts => Ok(()),
        }
    }
}

async fn save_backup(cluster: &Cluster) -> anyhow::Result<PathBuf> {
    let (mut stream, mut bytes) = (cluster.client.backup(false).await?, Vec::new());
    while let Some(chunk) = stream.next_chunk().await? {
        bytes.extend_from_slice(&chunk);
    }
    let path = cluster.directory().join("growth.backup");
    tokio::fs::write(&path, bytes).await?;
    Ok(path)
}

async fn resume_all(client: &Client, size: u32) -> anyhow::Result<()> {
    for_each(client, size, |client, at| async move { Ok(client.resume_graph(&format!("g{at}"), None).await?) }).await
}
