//! `antfarm graph`: inspects and controls submitted graphs.

mod change;
mod list;
mod logs;
mod results;
mod resume;
pub(super) mod retry;
mod show;
mod wait;

use clap::{Args, Subcommand};

use crate::cli::Global;
use crate::connection;
use crate::console::Console;
use crate::exit::Exit;

/// Inspect, wait for and control graphs
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../help/graph.txt"))]
pub(crate) struct Graph {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    List(list::List),
    Show(show::Show),
    Wait(wait::Wait),
    Cancel(change::Cancel),
    Pause(change::Pause),
    Resume(resume::Resume),
    Retry(retry::Retry),
    Delete(change::Delete),
    Results(results::Results),
    Logs(logs::Logs),
}

impl Graph {
    pub(crate) fn run(&self, global: &Global, console: &Console) -> anyhow::Result<Exit> {
        connection::with(global, async |client| match &self.command {
            Command::List(list) => list.run(&client, console).await,
            Command::Show(show) => show.run(&client, console).await,
            Command::Wait(wait) => wait.run(&client, console).await,
            Command::Cancel(cancel) => cancel.run(&client, console).await,
            Command::Pause(pause) => pause.run(&client, console).await,
            Command::Resume(resume) => resume.run(&client, console).await,
            Command::Retry(retry) => retry.run(&client, console).await,
            Command::Delete(delete) => delete.run(&client, console).await,
            Command::Results(results) => results.run(&client, console).await,
            Command::Logs(logs) => logs.run(&client, console).await,
        })
    }
}
