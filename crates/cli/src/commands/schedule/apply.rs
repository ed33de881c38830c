//! `antfarm schedule apply`: creates or changes schedules from files.

use std::path::PathBuf;

use antfarm_client::views::AppliedSchedule;
use antfarm_client::{Client, ClientError};
use antfarm_model::Schedule;
use clap::Args;
use serde_json::json;

use super::show::next_run;
use crate::commands::check::now;
use crate::console::Console;
use crate::exit::Stop;
use crate::input::run_args::ParamArgs;
use crate::input::schedule_file::{self, FileError, ScheduleSource};
use crate::input::source::Source;

/// Create or change schedules
///
/// Each file (YAML or JSON) has one schedule. Its graph is inline or a path relative to the file; the cluster stores a
/// copy, so apply the schedule again after editing the graph. A paused schedule stays paused.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../../help/schedule-apply.txt"))]
pub(super) struct Apply {
    /// Schedule files; `-` is standard input
    #[arg(required = true, value_name = "FILE")]
    files: Vec<PathBuf>,
    #[command(flatten)]
    params: ParamArgs,
}

impl Apply {
    pub(super) async fn run(&self, client: &Client, console: &Console) -> anyhow::Result<()> {
        let mut applied = Vec::new();
        for (source, schedule) in self.read()? {
            let sent = client.apply_schedule(schedule.id.as_str(), schedule_file::body(&schedule), "application/json");
            let answer = sent.await.map_err(|error| refused(&source, error))?;
            if !console.json() {
                console.print(&summary(&answer))?;
            }
            for warning in &answer.warnings {
                let (file, warning) = source.locate(warning.path.clone(), warning.message.clone());
                console.notice(&format!("antfarm: warning: {file}:{warning}"));
            }
            applied.push(answer);
        }
        console.result(&json!({"schedules": applied}), String::new)
    }

    /// Reads and validates all files, before any schedule is sent.
    fn read(&self) -> anyhow::Result<Vec<(ScheduleSource, Schedule)>> {
        let mut all: Vec<(ScheduleSource, Schedule)> = Vec::new();
        for path in &self.files {
            let source = ScheduleSource::new(path, Source::read(path)?, self.params.options(path)?);
            let (schedule, _) = source.check(now()).map_err(|faults| invalid(&source, &faults))?;
            if let Some((earlier, _)) = all.iter().find(|(_, earlier)| earlier.id == schedule.id) {
                let (first, second, id) = (earlier.name(), source.name(), schedule.id);
                return Err(Stop::usage(format!("{first} and {second} both have the id {id}")));
            }
            all.push((source, schedule));
        }
        Ok(all)
    }
}

fn summary(AppliedSchedule { schedule, created, changed, .. }: &AppliedSchedule) -> String {
    let change = match (created, changed) {
        (true, _) => "created",
        (false, true) => "updated",
        (false, false) => "unchanged",
    };
    format!("{} {change}; {}\n", schedule.id, next_run(schedule))
}

/// Converts a refusal into an error with positions in the user's files. The positions that the cluster returns are not
/// used, because they refer to the request body.
fn refused(source: &ScheduleSource, error: ClientError) -> anyhow::Error {
    let ClientError::Refused(problem) = &error else { return error.into() };
    let faults = problem.faults.iter().map(|fault| source.locate(fault.path.clone(), fault.message.clone()));
    if problem.faults.is_empty() { error.into() } else { invalid(source, &faults.collect::<Vec<_>>()) }
}

fn invalid(source: &ScheduleSource, faults: &[FileError]) -> anyhow::Error {
    let lines: Vec<String> = faults.iter().map(|(file, fault)| format!("  {file}:{fault}")).collect();
    Stop::refused(format!("{} was not applied: it is not a valid schedule\n{}", source.name(), lines.join("\n")))
}
