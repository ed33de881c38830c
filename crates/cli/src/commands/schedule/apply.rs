//! `antfarm schedule apply`: creates or changes schedules from files.

use std::path::PathBuf;

use antfarm_client::views::{ScheduleChange, WarningView};
use antfarm_client::{Client, ClientError};
use antfarm_model::Fault;
use antfarm_model::document::ScheduleFile;
use clap::Args;
use serde_json::json;

use super::show::next_run;
use crate::commands::check::now;
use crate::console::Console;
use crate::exit::Stop;
use crate::input::bundle::Packed;
use crate::input::datasets;
use crate::input::graph_file::or_too_old;
use crate::input::run_args::ParamArgs;
use crate::input::schedule_file::{self, FileError, ScheduleSource, ValidSchedule};
use crate::input::source::Source;

/// Create or change schedules
///
/// Each file (YAML or JSON) has one schedule. Its graph is inline or a path relative to the file; the cluster stores a
/// copy of it, of its `files` and of its local inputs, so apply it again after an edit. A paused schedule stays paused.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../../help/schedule-apply.txt"))]
pub(super) struct Apply {
    /// Schedule files; `-` is standard input
    #[arg(required = true, value_name = "FILE")]
    files: Vec<PathBuf>,
    #[command(flatten)]
    params: ParamArgs,
}

/// A schedule that is ready to be sent.
struct Checked {
    source: ScheduleSource,
    valid: ValidSchedule,
    bundle: Option<Packed>,
}

impl Apply {
    pub(super) async fn run(&self, client: &Client, console: &Console) -> anyhow::Result<()> {
        let mut applied = Vec::new();
        for checked in self.read(client, console).await? {
            datasets::send(checked.bundle.as_ref().map_or(&[], |packed| &packed.datasets), client, console).await?;
            let (mut answer, source) = (checked.send(client).await?, &checked.source);
            let about_files = checked.bundle.iter().flat_map(|bundle| bundle.warnings(&checked.valid.graph));
            for Fault { path, message, .. } in about_files.map(ScheduleFile::in_graph) {
                answer.warnings.push(WarningView { path, message });
            }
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

    /// Reads and validates all files and packs their bundles, before any schedule is sent.
    async fn read(&self, client: &Client, console: &Console) -> anyhow::Result<Vec<Checked>> {
        let mut all: Vec<Checked> = Vec::new();
        for path in &self.files {
            let source = ScheduleSource::new(path, Source::read(path)?, self.params.options(path)?);
            let invalid = |faults: Vec<FileError>| invalid(&source, &faults);
            let valid = source.check(now()).map_err(invalid)?;
            let schedule = &valid.schedule;
            if let Some(earlier) = all.iter().find(|earlier| earlier.valid.schedule.id == schedule.id) {
                let (first, second, id) = (earlier.source.name(), source.name(), &schedule.id);
                return Err(Stop::usage(format!("{first} and {second} both have the id {id}")));
            }
            let bundle = match source.selection(schedule).map_err(invalid)? {
                Some(selection) => {
                    Some(source.pack(&selection, selection.limits(client).await?, console).map_err(invalid)?)
                }
                None => None,
            };
            all.push(Checked { source, valid, bundle });
        }
        Ok(all)
    }
}

impl Checked {
    async fn send(&self, client: &Client) -> anyhow::Result<ScheduleChange> {
        let (id, body, kind) = (
            self.valid.schedule.id.as_str(),
            schedule_file::body(&self.valid, self.bundle.as_ref()),
            "application/json",
        );
        let put = || client.put_schedule(id, body.clone(), kind, self.bundle.as_ref().map(|bundle| bundle.digest));
        let sent = match &self.bundle {
            None => put().await,
            Some(Packed { digest, archive, .. }) => client.with_bundle(*digest, archive.clone(), put).await,
        };
        match sent {
            Ok(applied) => Ok(applied),
            Err(error) => Err(refused(&self.source, or_too_old(error, &self.valid.graph, client).await)),
        }
    }
}

fn summary(ScheduleChange { schedule, created, changed, .. }: &ScheduleChange) -> String {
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
