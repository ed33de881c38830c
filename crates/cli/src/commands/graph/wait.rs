//! `antfarm graph wait`: waits until graphs end.

use antfarm_client::Client;
use clap::Args;
use serde_json::json;

use crate::console::Console;
use crate::exit::Exit;
use crate::interrupts::unless_interrupted;
use crate::output::{hints, outcome, watch};

/// Wait for graphs to finish; the exit status reports the outcome
///
/// Keeps waiting through failovers. A graph that is paused or needs a decision has not finished. The id
/// may be that of a queued run of a schedule.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../../help/graph-wait.txt"))]
pub(super) struct Wait {
    /// Graph ids
    #[arg(required = true, value_name = "ID")]
    ids: Vec<String>,
}

impl Wait {
    pub(super) async fn run(&self, client: &Client, console: &Console) -> anyhow::Result<Exit> {
        until_finished(&self.ids, client, console).await
    }
}

pub(super) async fn until_finished(ids: &[String], client: &Client, console: &Console) -> anyhow::Result<Exit> {
    let mut graphs = Vec::new();
    for id in ids {
        let message = format!("{id} continues; wait for it again with `antfarm graph wait {id}`");
        let ended =
            async { watch::until_ended(watch::once_submitted(id, client, console).await?, client, console).await };
        graphs.push(unless_interrupted(console, &message, ended).await?);
    }
    console.result(&json!({"graphs": graphs}), || graphs.iter().map(outcome::summary).collect())?;
    for (id, finished) in ids.iter().zip(&graphs) {
        console.hint(&hints::of(id, finished));
    }
    Ok(outcome::worst(&graphs))
}
