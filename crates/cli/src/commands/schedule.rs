//! `antfarm schedule`: graphs that the cluster submits at fixed times.

mod apply;
mod rerun;
mod runs;
mod show;

use antfarm_client::Client;
use antfarm_client::views;
use anyhow::Context as _;
use clap::{Args, Subcommand};
use serde_json::json;

use crate::cli::Global;
use crate::connection;
use crate::console::Console;
use crate::exit::Exit;

/// Run graphs at fixed times
///
/// A schedule is stored in the cluster and submits its graph at the times of a cron expression or an interval. Each
/// time creates at most one graph, through any failover. Schedules need feature level 2.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../help/schedule.txt"))]
pub(crate) struct Schedule {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    Apply(apply::Apply),
    List(show::List),
    Show(show::Show),
    Pause(Pause),
    Resume(Resume),
    Trigger(runs::Trigger),
    Backfill(runs::Backfill),
    Rerun(rerun::Rerun),
    Delete(Delete),
}

/// Stop scheduled runs
///
/// Queued runs are skipped, and graphs that have started continue. Triggers and backfills still work.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../help/schedule-pause.txt"))]
struct Pause {
    /// The schedule
    id: String,
}

/// Resume a paused schedule
///
/// The times that passed during the pause are recorded as skipped. Use `antfarm schedule backfill` to run them.
/// The previous cluster may have run those that are marked `restored`, so check before you backfill them.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../help/schedule-resume.txt"))]
#[group(required = true, multiple = false)]
struct Resume {
    /// The schedule
    id: Option<String>,
    /// Resume all schedules that were paused by a restore or a recovery
    #[arg(long)]
    restored: bool,
}

/// Delete a schedule
///
/// Removes the schedule, its queued runs and its history. Graphs that have started continue.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../help/schedule-delete.txt"))]
struct Delete {
    /// The schedule
    id: String,
}

impl Schedule {
    pub(crate) fn run(&self, global: &Global, console: &Console) -> anyhow::Result<Exit> {
        connection::with(global, async |client| {
            match &self.command {
                Command::Apply(apply) => apply.run(&client, console).await?,
                Command::List(list) => list.run(&client, console).await?,
                Command::Show(show) => show.run(&client, console).await?,
                Command::Pause(Pause { id }) => {
                    let schedule = client.set_schedule_paused(id, true).await?;
                    console.result(&schedule, || format!("{id} paused\n"))?;
                }
                Command::Resume(resume) => resume.run(&client, console).await?,
                Command::Trigger(trigger) => trigger.run(&client, console).await?,
                Command::Backfill(backfill) => backfill.run(&client, console).await?,
                Command::Rerun(rerun) => return rerun.run(&client, console).await,
                Command::Delete(Delete { id }) => {
                    client.delete_schedule(id).await?;
                    console.result(&json!({"deleted": id}), || format!("{id} deleted\n"))?;
                }
            }
            Ok(Exit::Done)
        })
    }
}

impl Resume {
    async fn run(&self, client: &Client, console: &Console) -> anyhow::Result<()> {
        let line = |schedule: &views::Schedule| format!("{} resumed; {}\n", schedule.id, show::next_run(schedule));
        if let Some(id) = &self.id {
            let schedule = client.set_schedule_paused(id, false).await?;
            console.result(&schedule, || line(&schedule))?;
            return Ok(());
        }
        let mut resumed = Vec::new();
        for paused in show::all(client, Some("paused".to_owned())).await? {
            if !paused.paused_by_restore {
                console.info(&format!("{} stays paused, because it was paused on request", paused.id));
                continue;
            }
            match client.set_schedule_paused(&paused.id, false).await {
                Err(error) if error.is_not_found() => {} // deleted since the listing
                schedule => resumed.push(schedule.with_context(|| {
                    format!("cannot resume {} (resumed so far: {}; repeat the command)", paused.id, resumed.len())
                })?),
            }
        }
        console.result(&json!({"schedules": resumed}), || resumed.iter().map(line).collect())?;
        if resumed.is_empty() {
            console.info("no schedule is paused by a restore");
        }
        Ok(())
    }
}
