//! `antfarm cluster restore`: writes a queen's data directory from a backup.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use antfarm_drill::OutputSample;
use antfarm_env::{Env, SystemEnvironment};
use antfarm_model::{MemberId, Span, WallTime};
use antfarm_queen::QueenConfig;
use antfarm_replication::Member;
use antfarm_replication::backup::{Header, Verified};
use antfarm_replication::offline::{NewCluster, Store};
use antfarm_scheduler::{RestorePlan, State};
use clap::Args;
use serde::Serialize;

use super::offline::{self, Summary};
use super::{backup_source, sample};
use crate::console::Console;
use crate::daemon::data_dir::DataDir;
use crate::exit::{Exit, Stop};
use crate::table;

/// How far this host's clock may be behind the data that it restores.
const CLOCK_TOLERANCE: Span = Span::from_secs(60);

/// Write a queen's data directory from a backup
///
/// The new cluster has the `initial_members` and the storage engine of the configuration. Stop the old queens first.
/// Then run this on every new queen, or on one if the others have empty data directories.
///
/// The old cluster may have run work after the backup, so schedules and open graphs come back paused, and unfinished
/// irrevocable nodes need a decision. Epochs and fences continue above all earlier ones, and foragers move over by
/// themselves.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../../help/cluster-restore.txt"))]
pub(super) struct Restore {
    /// The backup: a file, a URL that `antfarm cluster backups` lists, or `latest` for the newest in the configured store
    #[arg(value_name = "FILE|URL|latest")]
    file: PathBuf,
    #[command(flatten)]
    queen: offline::QueenFile,
    /// Replace existing data, which is kept in `replaced-N` in the data directory
    #[arg(long)]
    force: bool,
    /// Add a sample of the backup's outputs to --json, for the restore drill
    #[arg(long, hide = true)]
    sample_outputs: bool,
    #[command(flatten)]
    fences: Fences,
}

#[derive(Debug, Clone, Copy, Default, Args)]
pub(super) struct Fences {
    /// Start epochs and fences above N, even if the clocks give a lower number; needed only after a wrong clock
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(..=RestorePlan::MAX_FENCE_ABOVE))]
    fence_above: Option<u64>,
    /// The longest `lease.ttl` that the old cluster may have had, if that exceeds both the data's and the configuration's;
    /// give the same value on every queen
    #[arg(long, value_name = "DURATION")]
    previous_lease: Option<Span>,
}

/// A backup that was verified and loaded.
pub(crate) struct LoadedBackup {
    header: Header,
    state: State,
}

/// The result of a restore or a recovery.
#[derive(Debug, Serialize)]
pub(super) struct Restored {
    /// The path or URL of the backup; absent after a recovery.
    #[serde(skip_serializing_if = "Option::is_none")]
    backup: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    sample: Option<OutputSample>,
    cluster_id: String,
    member: MemberId,
    voters: Vec<MemberId>,
    data_dir: String,
    /// Where the previous data was moved.
    replaced: Option<String>,
    /// The index of the last log entry that is kept from the previous cluster.
    index: u64,
    last_write: String,
    paused_graphs: usize,
    paused_schedules: usize,
    open_instances: u64,
    needs_decision: u64,
    /// The longest lease that the previous cluster is assumed to have granted.
    previous_lease: String,
}

impl Restore {
    pub(super) async fn run(&self, console: &Console) -> anyhow::Result<Exit> {
        let (config, options) = self.queen.read()?;
        if config.initial_members.is_empty() {
            return Err(Stop::refused(
                "this configuration has `join`, so the queen would start a cluster of its own beside the restored one. \
                 Replace `join` with the same `initial_members` on every queen, or start this one empty and add it",
            ));
        }
        let (source, (Verified { header, .. }, state)) =
            backup_source::load(&self.file, &options, &config.data_dir, console).await?;
        self.fences.check_clock(header.taken_at)?;
        let dir = DataDir::lock(&config.data_dir)?;
        if dir.has_data() && !self.force {
            return Err(Stop::refused(format!(
                "{} already holds data; --force replaces it and keeps a copy. If `antfarm cluster inspect` shows \
                 the backup's uid and a later entry there, `antfarm cluster recover` loses less",
                dir.path().display()
            )));
        }
        let sample = self.sample_outputs.then(|| sample::of(&state));
        let restored =
            Restored::write(&dir, state, &config, offline::configured_members(&config), &self.fences).await?;
        let restored = Restored { backup: Some(source), sample, ..restored };
        console.result(&restored, || restored.render())?;
        if header.cluster != config.cluster_id {
            console.info(&format!(
                "the backup is of cluster {}, but `cluster_id` is {}: the old cluster's foragers will not move to this one",
                header.cluster, config.cluster_id
            ));
        }
        restored.advise(&dir, true, console);
        Ok(Exit::Done)
    }
}

impl Fences {
    /// Raises both values to cover log entries that are left out.
    pub(super) fn at_least(self, fence: u64, lease: Span) -> Self {
        Self { fence_above: self.fence_above.max(Some(fence)), previous_lease: self.previous_lease.max(Some(lease)) }
    }

    /// Refuses a restore if this host's clock is behind `known`, the time recorded in the restored data. New fences
    /// derive from the clock, so a slow clock could repeat old fences.
    pub(super) fn check_clock(&self, known: WallTime) -> anyhow::Result<()> {
        let now = WallTime(Env::new(SystemEnvironment::current()).wall_ms());
        if self.fence_above.is_none() && now.plus(CLOCK_TOLERANCE) < known {
            return Err(Stop::refused(format!(
                "this host's clock reads {now}, but the data is from {known}, so new fences could be lower than old \
                 ones: correct the clock, or give the highest fence so far with --fence-above"
            )));
        }
        Ok(())
    }
}

impl LoadedBackup {
    pub(crate) fn read(path: &Path) -> anyhow::Result<Self> {
        offline::load_backup(path).map(|(file, state)| Self { header: file.header, state })
    }

    /// Restores the first queen of a development cluster. The other queens then replicate its state.
    pub(crate) async fn restore_local(self, config: &Path, console: &Console) -> anyhow::Result<()> {
        let (config, _) = offline::read_config(config, &[])?;
        let dir = DataDir::lock(&config.data_dir)?;
        if dir.has_data() {
            return Err(Stop::usage("--dir already holds a cluster: omit --restore to run it, or use another --dir"));
        }
        let (voters, had_store) = (offline::configured_members(&config), self.state.store_marker().is_some());
        let Restored { index, paused_graphs, paused_schedules, needs_decision, .. } =
            Restored::write(&dir, self.state, &config, voters, &Fences::default()).await?;
        console.info(&format!(
            "restored cluster {} at log index {index}; paused graphs: {paused_graphs}, instances that need a decision: \
             {needs_decision}, paused schedules: {paused_schedules}",
            self.header.cluster
        ));
        if had_store {
            console.hint("outputs are not in a backup; `antfarm graph retry GRAPH --from NODE` produces them again");
        }
        Ok(())
    }
}

impl Restored {
    /// Replaces the directory's data with a new cluster of `voters` that continues from `state`.
    pub(super) async fn write(
        dir: &DataDir,
        state: State,
        config: &QueenConfig,
        voters: BTreeMap<MemberId, Member>,
        fences: &Fences,
    ) -> anyhow::Result<Self> {
        let (name, fence_above) = (config.cluster_id.clone(), fences.fence_above.unwrap_or(0));
        let cluster = NewCluster { name, member: config.id, voters, fence_above };
        let (index, env) = (state.applied().index.0, Env::new(SystemEnvironment::current()));
        let lease = fences.previous_lease.unwrap_or_default();
        let write = async |store: &Store| Ok(store.restore_assuming(state, &cluster, lease, &env).await?);
        let (state, replaced) = Box::pin(dir.replace(config.storage.engine, write)).await?;
        let Summary { last_write, open_instances, needs_decision, .. } = Summary::of(&state);
        let previous_lease = state.predecessor().map_or(lease, |old| old.lease).max(config.policy().lease_ttl);
        let graphs = state.graphs_from(antfarm_model::GraphNo(0));
        Ok(Self {
            backup: None,
            sample: None,
            cluster_id: cluster.name.to_string(),
            member: cluster.member,
            voters: cluster.voters.into_keys().collect(),
            data_dir: dir.path().display().to_string(),
            replaced: replaced.map(|path| path.display().to_string()),
            index,
            last_write,
            paused_graphs: graphs.filter(|graph| graph.phase == antfarm_scheduler::GraphPhase::Paused).count(),
            paused_schedules: state.schedule_count(),
            open_instances,
            needs_decision,
            previous_lease: previous_lease.to_string(),
        })
    }

    pub(super) fn render(&self) -> String {
        let mut fields = vec![
            ("written", format!("queen {} of cluster {}, in {}", self.member, self.cluster_id, self.data_dir)),
            ("voters", offline::member_ids(&self.voters)),
            ("kept", format!("everything up to log index {}, written at {}", self.index, self.last_write)),
            ("may be lost", "later submissions, results, decisions and other changes".to_owned()),
            ("paused graphs", self.paused_graphs.to_string()),
            ("need a decision", format!("{} of {} open instances", self.needs_decision, self.open_instances)),
            (
                "assumed",
                format!(
                    "the old cluster's lease.ttl was at most {}; guarded work waits that long",
                    self.previous_lease
                ),
            ),
        ];
        fields.extend((self.paused_schedules > 0).then(|| ("paused schedules", self.paused_schedules.to_string())));
        fields.extend(self.backup.clone().map(|source| ("backup", source)));
        fields.extend(self.replaced.clone().map(|path| ("previous data", path)));
        table::fields(&fields)
    }

    pub(super) fn advise(&self, dir: &DataDir, has_backup: bool, console: &Console) {
        if dir.belongs_to_root() {
            console
                .info(&format!("{} belongs to root; if the queen runs as another user, `chown -R` it", self.data_dir));
        }
        let source = if has_backup { "the backup" } else { "the last kept entry" };
        let start = if self.voters.len() > 1 && !has_backup {
            "empty the data directories of the other queens; then start all queens"
        } else if self.voters.len() > 1 {
            "restore the same backup on the other queens, or leave their data directories empty; then start all queens"
        } else {
            "start this queen, and add others with `antfarm cluster add`"
        };
        let flags = if has_backup { "--force --previous-lease" } else { "--previous-lease" };
        console.hint(&format!(
            "if lease.ttl or a disconnect_grace was raised after {source}, repeat this with {flags}\n{start}\n\
             `antfarm cluster review` then shows what happened since {source}"
        ));
        if self.paused_schedules > 0 {
            console.hint("`antfarm schedule resume --restored` resumes the schedules that were running before");
        }
    }
}
