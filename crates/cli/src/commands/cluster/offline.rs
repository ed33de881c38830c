//! Helpers for the commands that work without a running cluster: reads configurations, backups and data directories,
//! and summarizes a stored state.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::BufReader;
use std::path::{Path, PathBuf};

use antfarm_model::{LogIndex, MemberId};
use antfarm_queen::{QueenConfig, QueenOptions};
use antfarm_replication::Member;
use antfarm_replication::backup::{self, BackupError, Verified};
use antfarm_replication::offline::{OfflineError, Store, Stored};
use antfarm_scheduler::{InstanceState, State};
use clap::Args;
use serde::Serialize;

use super::replay::replay;
use crate::daemon::data_dir::DataDir;
use crate::daemon::{ConfigText, key_and_value};
use crate::exit::Stop;
use crate::output::words::or_dash;

/// The configuration of the queen whose data a command changes.
#[derive(Debug, Args)]
pub(super) struct QueenFile {
    /// The queen's configuration file
    #[arg(long, value_name = "FILE")]
    config: PathBuf,
    /// Override a configuration key, such as `storage.engine=sled`; repeatable
    #[arg(long, value_name = "KEY=VALUE", value_parser = key_and_value)]
    set: Vec<(String, String)>,
}

impl QueenFile {
    pub(super) fn read(&self) -> anyhow::Result<(QueenConfig, QueenOptions)> {
        read_config(&self.config, &self.set)
    }
}

/// Reads a queen's configuration. Accepts one that would need `queen run --insecure`, because offline commands listen
/// on no port.
pub(super) fn read_config(path: &Path, overrides: &[(String, String)]) -> anyhow::Result<(QueenConfig, QueenOptions)> {
    let mut text = ConfigText::read(path, overrides)?;
    text.queen().or_else(|error| {
        text.overrides.push(("insecure".to_owned(), "true".to_owned()));
        text.queen().map_err(|_| error)
    })
}

/// A membership that contains only the configured queen, at its advertised addresses.
pub(super) fn only_member(config: &QueenConfig) -> BTreeMap<MemberId, Member> {
    let member = Member { http: config.advertised_http().to_owned(), raft: config.advertised_raft().to_owned() };
    [(config.id, member)].into()
}

/// The `initial_members` of a configuration, and the queen itself.
pub(super) fn configured_members(config: &QueenConfig) -> BTreeMap<MemberId, Member> {
    only_member(config).into_iter().chain(config.replica().initial_members).collect()
}

pub(super) fn load_backup(path: &Path) -> anyhow::Result<(Verified, State)> {
    let name = path.display();
    let unreadable = |error| Stop::usage(format!("cannot read {name}: {error}"));
    backup::unpack_and_load(BufReader::new(File::open(path).map_err(unreadable)?)).map_err(|error| {
        if let BackupError::Io(error) = error { unreadable(error) } else { Stop::refused(format!("{name}: {error}")) }
    })
}

/// The error for data that cannot be replayed.
pub(super) fn unreadable(dir: &DataDir, error: OfflineError) -> anyhow::Error {
    let error = if let OfflineError::BadEntry(bad) = &error {
        anyhow::Error::msg(bad.advice())
    } else if let OfflineError::InSnapshot(_) = &error {
        return Stop::refused(error.to_string());
    } else {
        error.into()
    };
    error.context(format!("cannot read {}", dir.path().display()))
}

/// Replays the entries before `until`, or all. Fails if the data belongs to another queen or cluster than `config`.
pub(super) fn read_own_data(
    dir: &DataDir,
    config: &QueenConfig,
    until: Option<LogIndex>,
) -> anyhow::Result<(Store, Stored)> {
    let (store, _) = dir.open()?;
    let stored = replay(&store, until).map_err(|error| unreadable(dir, error))?;
    let (cluster, member) = (stored.cluster(), stored.member());
    if (cluster, member) != (&config.cluster_id, config.id) {
        return Err(Stop::refused(format!(
            "{} belongs to queen {member} of cluster {cluster}, but the configuration is for queen {} of cluster {}",
            dir.path().display(),
            config.id,
            config.cluster_id
        )));
    }
    Ok((store, stored))
}

/// Describes the divergence for which a queen was fenced, if it was.
pub(super) fn divergence(store: &Store) -> Option<String> {
    store.diverged_at().map(|index| format!("this queen's state differed from the majority's at log index {index}"))
}

pub(super) fn member_ids<'a>(ids: impl IntoIterator<Item = &'a MemberId>) -> String {
    ids.into_iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
}

/// A summary of a stored scheduler state.
#[derive(Debug, Serialize)]
pub(super) struct Summary {
    cluster_uid: Option<String>,
    /// The number of restores and recoveries.
    generation: u16,
    feature_level: u16,
    pub(super) index: u64,
    term: u64,
    /// The cluster's wall-clock time at the last applied log entry.
    pub(super) last_write: String,
    graphs: usize,
    pub(super) open_graphs: usize,
    pub(super) open_instances: u64,
    pub(super) needs_decision: u64,
    open_attempts: usize,
    foragers: usize,
    tools: usize,
    schedules: usize,
}

impl Summary {
    pub(super) fn of(state: &State) -> Self {
        let open = || state.graphs_from(antfarm_model::GraphNo(0)).filter(|graph| graph.finished_at.is_none());
        let count = |wanted| open().map(|graph| u64::from(graph.counts().of(wanted))).sum::<u64>();
        Self {
            cluster_uid: state.cluster_uid().map(|uid| uid.to_string()),
            generation: state.generation(),
            feature_level: state.feature_level().0,
            index: state.applied().index.0,
            term: state.applied().term,
            last_write: state.wall().to_string(),
            graphs: state.graph_count(),
            open_graphs: open().count(),
            open_instances: InstanceState::ALL.into_iter().filter(|state| !state.is_final()).map(count).sum(),
            needs_decision: count(InstanceState::NeedsDecision),
            open_attempts: state.open_count(),
            foragers: state.foragers().count(),
            tools: state.manifests().count(),
            schedules: state.schedule_count(),
        }
    }

    pub(super) fn fields(&self) -> Vec<(&'static str, String)> {
        vec![
            ("uid", or_dash(self.cluster_uid.as_ref())),
            ("restores", self.generation.to_string()),
            ("level", self.feature_level.to_string()),
            ("last entry", format!("index {} in term {}, at {}", self.index, self.term, self.last_write)),
            ("graphs", format!("{}, of which {} open", self.graphs, self.open_graphs)),
            ("open instances", self.open_instances.to_string()),
            (
                "need a decision",
                format!(
                    "{}, before a restore or recovery adds the unfinished irrevocable instances",
                    self.needs_decision
                ),
            ),
            ("open attempts", self.open_attempts.to_string()),
            ("foragers", self.foragers.to_string()),
            ("tools", self.tools.to_string()),
            ("schedules", self.schedules.to_string()),
        ]
    }
}
