//! `antfarm cluster inspect`: verifies and describes a backup or a data directory.

use std::path::PathBuf;

use antfarm_model::LogIndex;
use antfarm_queen::EngineKind;
use antfarm_replication::offline::OfflineError;
use clap::Args;
use serde::Serialize;

use super::offline::{self, Summary};
use super::replay::{Dropped, replay};
use crate::console::Console;
use crate::daemon::data_dir::DataDir;
use crate::exit::{Exit, Stop};
use crate::table::{self, Table};

/// Verify and describe a backup file or a stopped queen's data directory
///
/// It checks all checksums and loads the whole state, as a restore or a recovery would. No cluster is needed.
/// If a log entry cannot be applied, it describes the state before that entry, and exits with status 1.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../../help/cluster-inspect.txt"))]
pub(super) struct Inspect {
    /// A backup file, or a queen's `data_dir`
    #[arg(value_name = "FILE|DIR")]
    path: PathBuf,
    /// Apply only the log entries before INDEX, and list the others, as `cluster recover --until` would
    #[arg(long, value_name = "INDEX")]
    until: Option<u64>,
}

#[derive(Serialize)]
struct Inspected {
    cluster_id: String,
    #[serde(flatten)]
    source: Source,
    #[serde(flatten)]
    summary: Summary,
    /// Why a queen cannot use this data.
    #[serde(skip_serializing_if = "Option::is_none")]
    problem: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    dropped: Option<Dropped>,
}

#[derive(Serialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
enum Source {
    Backup { bytes: u64, taken_at: String },
    DataDir { member: u64, engine: EngineKind, commit_index: u64, members: Vec<StoredMember> },
}

#[derive(Serialize)]
struct StoredMember {
    id: u64,
    voter: bool,
    http: String,
    raft: String,
}

impl Inspect {
    pub(super) fn run(&self, console: &Console) -> anyhow::Result<Exit> {
        let inspected = if self.path.is_dir() { self.data_dir()? } else { self.backup()? };
        console.result(&inspected, || inspected.render())?;
        inspected.problem.map_or(Ok(Exit::Done), |problem| Err(anyhow::Error::msg(problem)))
    }

    fn backup(&self) -> anyhow::Result<Inspected> {
        if self.until.is_some() {
            return Err(Stop::usage("--until needs a data directory, because a backup has no log"));
        }
        let (file, state) = offline::load_backup(&self.path)?;
        let source = Source::Backup { bytes: file.bytes, taken_at: file.header.taken_at.to_string() };
        Ok(Inspected {
            cluster_id: file.header.cluster.to_string(),
            source,
            summary: Summary::of(&state),
            problem: None,
            dropped: None,
        })
    }

    fn data_dir(&self) -> anyhow::Result<Inspected> {
        let dir = DataDir::lock_existing(&self.path)?;
        let (store, engine) = dir.open()?;
        let (mut until, mut problem) = (self.until.map(LogIndex), offline::divergence(&store));
        let mut stored = replay(&store, until);
        if let Err(OfflineError::BadEntry(bad)) = stored {
            (until, problem, stored) = (Some(bad.index), Some(bad.advice()), store.read_until(bad.index));
        }
        let stored = stored.map_err(|error| offline::unreadable(&dir, error))?;
        let dropped = until.map(|until| Dropped::after(&stored.state, &store, until)).transpose()?;
        let members = stored.members.iter().map(|(id, at)| StoredMember {
            id: id.0,
            voter: stored.voters.contains(id),
            http: at.http.clone(),
            raft: at.raft.clone(),
        });
        let (member, commit_index) = (stored.member().0, stored.committed.0);
        let source = Source::DataDir { member, engine, commit_index, members: members.collect() };
        Ok(Inspected {
            cluster_id: stored.cluster().to_string(),
            source,
            summary: Summary::of(&stored.state),
            problem,
            dropped,
        })
    }
}

impl Inspected {
    fn render(&self) -> String {
        let (source, listing) = match &self.source {
            Source::Backup { bytes, taken_at } => {
                (("backup", format!("intact, {bytes} bytes, taken at {taken_at}")), String::new())
            }
            Source::DataDir { member, engine, commit_index, members } => {
                let mut table = Table::new(&["member", "role", "http", "raft"]);
                for StoredMember { id, voter, http, raft } in members {
                    let role = if *voter { "voter" } else { "learner" };
                    table.row([id.to_string(), role.to_owned(), http.clone(), raft.clone()]);
                }
                let engine = format!("{engine:?}").to_lowercase();
                let text = format!("queen {member}, {engine} engine, committed at least to index {commit_index}");
                (("data", text), format!("\n{}", table.render()))
            }
        };
        let fields = [vec![source, ("cluster", self.cluster_id.clone())], self.summary.fields()].concat();
        table::fields(&fields) + &listing + &self.dropped.as_ref().map_or_default(Dropped::render)
    }
}
