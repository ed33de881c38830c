//! `antfarm cluster`: status, leadership and membership of the queens.

mod backup;
mod backup_source;
mod backups;
mod decide;
mod health;
mod inspect;
mod members;
mod offline;
mod readdress;
mod recover;
mod release_files;
mod replay;
pub(crate) mod restore;
mod review;
mod sample;

use std::time::Duration;

use antfarm_client::Client;
use antfarm_client::api::AlarmName;
use antfarm_client::views::{self, Alarm, ClusterHealth, LeaderRecord, Redundancy};
use antfarm_model::{Span, WallTime};
use antfarm_replication::health::Flaw;
use clap::{Args, Subcommand};
use serde_json::json;

use crate::cli::Global;
use crate::connection;
use crate::console::Console;
use crate::daemon;
use crate::exit::Exit;
use crate::output::words::or_dash;
use crate::table::{self, Table};

/// How many times `status --all` polls before it reports lagging members.
const MAX_POLLS: usize = 10;

/// The interval between the polls of `status --all`.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Create, manage, back up and restore a cluster
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../help/cluster.txt"))]
pub(crate) struct Cluster {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    Init(crate::pki::Init),
    Status(Status),
    Add(members::Add),
    Promote(members::Promote),
    Spare(members::Spare),
    Remove(members::Remove),
    Move(members::Move),
    Transfer(Transfer),
    /// Raise the feature level after all queens run the new version
    ///
    /// Enables the new version's features and storage formats. Older queens cannot run in the cluster afterwards, so this
    /// rules out a rollback. Foragers and clients can be upgraded before or after.
    #[command(after_long_help = include_str!("../help/cluster-upgrade.txt"))]
    Upgrade,
    /// Verify the files of every queen now
    ///
    /// Queens also do this by themselves, slowly. Run it before you take a queen away, so that the others are known to
    /// be intact. A damaged snapshot is rewritten from memory.
    #[command(after_long_help = include_str!("../help/cluster-scrub.txt"))]
    Scrub,
    /// Keep a cluster that seems to have started empty by accident
    ///
    /// A new cluster takes no work once a forager of an earlier cluster with the same name has refused it. Accept it only
    /// if you do not want the earlier data back: the two cannot be merged.
    #[command(after_long_help = include_str!("../help/cluster-accept.txt"))]
    Accept,
    Backup(backup::Backup),
    Backups(backups::Backups),
    ReleaseFiles(release_files::ReleaseFiles),
    #[command(flatten)]
    Offline(Offline),
    Review(review::Review),
    Decide(decide::Decide),
}

/// The commands that work on files, without a running cluster.
#[derive(Debug, Subcommand)]
enum Offline {
    Inspect(inspect::Inspect),
    Restore(restore::Restore),
    Recover(recover::Recover),
    Readdress(readdress::Readdress),
}

/// Show the members, the leader and the alarms
///
/// Exits with status 3 if there is no leader. Use --all as a health check, or to wait between restarts of queens.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../help/cluster-status.txt"))]
struct Status {
    /// Also exit with status 3 if a member is unreachable or behind, or an alarm is critical
    #[arg(long)]
    all: bool,
}

/// Transfer leadership to another queen without downtime
///
/// Use it before maintenance on the leader's machine. Running attempts continue.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../help/cluster-transfer.txt"))]
struct Transfer {
    /// Member id of the new leader; defaults to the fittest voter with the longest log
    #[arg(long, value_name = "ID")]
    to: Option<u64>,
}

impl Cluster {
    pub(crate) fn run(&self, global: &Global, console: &Console) -> anyhow::Result<Exit> {
        if let Command::Init(init) = &self.command {
            return init.run(console);
        }
        if let Command::Backups(backups) = &self.command {
            return backups.run(global, console);
        }
        if let Command::Offline(command) = &self.command {
            return match command {
                Offline::Inspect(inspect) => inspect.run(console),
                Offline::Restore(restore) => daemon::block_on(restore.run(console)),
                Offline::Recover(recover) => daemon::block_on(recover.run(console)),
                Offline::Readdress(readdress) => daemon::block_on(readdress.run(console)),
            };
        }
        connection::with(global, async |client| match &self.command {
            Command::Init(_) | Command::Backups(_) | Command::Offline(_) => unreachable!("it needs no connection"),
            Command::Backup(backup) => backup.run(&client, console).await,
            Command::ReleaseFiles(release) => release.run(&client, console).await,
            Command::Review(review) => review.run(&client, console).await,
            Command::Decide(decide) => decide.run(&client, console).await,
            Command::Move(moved) => moved.run(&client, console).await,
            Command::Status(status) => status.run(&client, console).await,
            Command::Add(add) => add.run(&client, global.timeout.to_std(), console).await,
            Command::Promote(promote) => promote.run(&client, console).await,
            Command::Spare(spare) => spare.run(&client, console).await,
            Command::Remove(remove) => remove.run(&client, console).await,
            Command::Accept => health::accept(&client, console).await,
            Command::Scrub => health::scrub(&client, global, console).await,
            Command::Upgrade => {
                let upgraded = client.upgrade().await?;
                console.result(&upgraded, || match (upgraded.previous_feature_level, upgraded.feature_level) {
                    (from, to) if from == to => format!("the cluster is already at feature level {to}\n"),
                    (from, to) => format!("feature level raised from {from} to {to}\n"),
                })?;
                Ok(Exit::Done)
            }
            Command::Transfer(transfer) => {
                let leader = client.transfer(transfer.to).await?;
                console.result(&json!({"leader": leader}), || format!("queen {leader} is the leader\n"))?;
                Ok(Exit::Done)
            }
        })
    }
}

/// The result of `status --json`.
#[derive(serde::Serialize)]
struct Shown<'a> {
    #[serde(flatten)]
    cluster: &'a views::Cluster,
    health: Option<&'a ClusterHealth>,
}

impl Status {
    async fn run(&self, client: &Client, console: &Console) -> anyhow::Result<Exit> {
        let mut cluster = client.find_cluster().await?;
        let mut goal = end_of_leaders_log(&cluster);
        for _ in 1..MAX_POLLS {
            if !self.all || unready_members(&cluster, goal).is_empty() {
                break;
            }
            tokio::time::sleep(POLL_INTERVAL).await;
            cluster = client.find_cluster().await?;
            goal = goal.or(end_of_leaders_log(&cluster));
        }
        // The status is still worth showing if its queen has stopped responding since.
        let health = client.cluster_health().await.ok().flatten();
        let history =
            if cluster.leader.is_some() && !console.json() { client.cluster_history().await.ok() } else { None };
        let leaders = history.flatten().map_or_default(|it| it.leaders);
        console.result(&Shown { cluster: &cluster, health: health.as_ref() }, || {
            let links = health.as_ref().map_or_default(health::links);
            let summary = summary(&cluster, health.as_ref(), &leaders);
            format!("{summary}\n{}{links}{}", listing(&cluster), alarms(&cluster.alarms))
        })?;
        if cluster.leader.is_none() {
            let repair = cluster.alarms.iter().find(|alarm| alarm.name() == AlarmName::RepairPending);
            let mut flaws = health.iter().flat_map(|health| &health.members).flat_map(|member| &member.flaws);
            console.info(if flaws.any(|flaw| flaw == Flaw::LostFiles.as_str()) {
                "there is no leader, and a queen that has lost its files does not vote. If no majority has its files, \
                 restart nothing: save the state with `antfarm cluster backup --stale FILE`, and restore that"
            } else if let Some(alarm) = repair {
                &alarm.message
            } else if cluster.members.is_empty() {
                "there is no leader, because this queen has not joined a cluster: a new cluster bootstraps once all its \
                 `initial_members` are running and connected, and a queen with `join` needs `antfarm cluster add`"
            } else {
                "there is no leader: an election takes less than a second if a majority of the queens is running and \
                 connected; try again"
            });
            return Ok(Exit::Unknown);
        }
        if let Some(notice) = pending_replacement(&cluster) {
            console.notice(&notice);
        }
        let mut unready_members = unready_members(&cluster, goal);
        let repairing = cluster.redundancy.iter().flat_map(|all| &all.members).filter(|one| one.replaces.is_some());
        unready_members.extend(repairing.map(|member| format!("queen {} is being repaired", member.id)));
        if self.all && !unready_members.is_empty() {
            console.info(&format!("not all members are ready: {}", unready_members.join(", ")));
            return Ok(Exit::Unknown);
        }
        if let Some(alarm) = cluster.alarms.iter().find(|alarm| self.all && alarm.critical) {
            console.info(&format!("the cluster is unhealthy: {}", alarm.message));
            return Ok(Exit::Unknown);
        }
        Ok(Exit::Done)
    }
}

/// The highest log index known to be committed. The responding queen may lag after a restart, so this also considers
/// every member's applied index.
fn committed(cluster: &views::Cluster) -> u64 {
    let applied = cluster.members.iter().filter_map(|member| member.applied_index);
    applied.fold(cluster.commit_index, u64::max)
}

/// The leader's last log index, which a healthy member must reach. The commit index is not used, because it is too low
/// after an election, until the new leader commits its first entry.
fn end_of_leaders_log(cluster: &views::Cluster) -> Option<u64> {
    let leader = cluster.members.iter().find(|member| Some(member.id) == cluster.leader)?;
    Some(leader.last_log_index?.max(committed(cluster)))
}

/// Describes the members that do not respond over HTTP or Raft, or have not applied the log index `goal`. The caller
/// keeps `goal` fixed across polls, so that members can reach it while the log grows.
fn unready_members(cluster @ views::Cluster { redundancy, .. }: &views::Cluster, goal: Option<u64>) -> Vec<String> {
    let is_disconnected = |id| redundancy.iter().flat_map(|all| &all.members).any(|one| one.id == id && !one.connected);
    let unready = cluster.members.iter().filter_map(|member| {
        let why = match member.applied_index {
            _ if !member.reachable => "is unreachable",
            _ if is_disconnected(member.id) => {
                "has no Raft connection (check its log: it may be cut off, empty or in another cluster)"
            }
            Some(applied) if applied >= goal.unwrap_or(0) => return None,
            Some(_) | None => "is behind",
        };
        Some(format!("queen {} {why}", member.id))
    });
    unready.collect()
}

/// Announces that a spare is going to replace a voter, which cannot be undone.
fn pending_replacement(cluster @ views::Cluster { redundancy, .. }: &views::Cluster) -> Option<String> {
    let Redundancy { members, spare_after_ms, .. } = redundancy.as_ref()?;
    let is_voter = |id| cluster.members.iter().any(|member| member.id == id && member.voter);
    let dead = members.iter().find(|one| !one.connected && is_voter(one.id))?.id;
    let spare = members.iter().find(|one| one.connected && one.spare && one.replaces.is_none())?.id;
    Some(format!(
        "once queen {dead} has been down for {}, it is removed and spare {spare} takes its place; `antfarm cluster spare \
         {spare} --off` prevents that",
        Span(*spare_after_ms)
    ))
}

fn feature_level(cluster @ views::Cluster { feature_level, versions, .. }: &views::Cluster) -> String {
    // Suggest an upgrade only if all members support the same highest level; the cluster would refuse it otherwise.
    let all_support = |level| versions.iter().all(|member| member.max_feature_level == level);
    match versions.iter().map(|member| member.max_feature_level).max() {
        Some(highest)
            if highest > *feature_level && versions.len() == cluster.members.len() && all_support(highest) =>
        {
            format!("{feature_level} (`antfarm cluster upgrade` raises it to {highest})")
        }
        Some(_) | None => feature_level.to_string(),
    }
}

fn survives(Redundancy { failure_tolerance, spares, self_repair, .. }: &Redundancy) -> String {
    let failures = match failure_tolerance {
        None => "no failure: no majority of the voters responds".to_owned(),
        Some(1) => "1 more failure".to_owned(),
        Some(count) => format!("{count} more failures"),
    };
    format!("{failures} (spares: {spares}, self-repair: {})", if *self_repair { "on" } else { "off" })
}

fn summary(
    cluster @ views::Cluster { redundancy, .. }: &views::Cluster,
    health: Option<&ClusterHealth>,
    leaders: &[LeaderRecord],
) -> String {
    let ready = &cluster.ready;
    let epoch = cluster.restore_base.unwrap_or(0).saturating_add(cluster.term);
    let leader = cluster.leader.map(|leader| format!("queen {leader}, in term {} (epoch {epoch})", cluster.term));
    let first = leaders.iter().find(|it| it.epoch == epoch && Some(it.member) == cluster.leader);
    table::fields(&[
        ("cluster", cluster.cluster_id.clone()),
        ("uid", or_dash(cluster.cluster_uid.as_ref())),
        ("leader", leader.unwrap_or_else(|| "none".to_owned())),
        ("since", or_dash(first.map(|it| WallTime(it.since_ms)))),
        ("elected", or_dash(health.and_then(|it| it.leader_change.as_ref()).filter(|_| cluster.leader.is_some()))),
        ("applied", format!("{} of {} committed entries", cluster.applied_index, cluster.commit_index)),
        ("state", format!("{} (digest)", cluster.state_digest)),
        ("ready", format!("{} cpu, {} io, {} model", ready.cpu, ready.io, ready.model)),
        ("open", format!("{} attempts", cluster.open_attempts)),
        ("level", feature_level(cluster)),
        ("survives", or_dash(redundancy.as_ref().map(survives))),
        ("alarms", cluster.alarms.len().to_string()),
    ])
}

fn listing(cluster @ views::Cluster { versions, redundancy, .. }: &views::Cluster) -> String {
    let mut table = Table::new(&["member", "role", "http", "raft", "term", "log", "applied", "skew", "version"]);
    for member in &cluster.members {
        let role = match redundancy.iter().flat_map(|all| &all.members).find(|one| one.id == member.id) {
            _ if !member.reachable => "unreachable",
            Some(learner) if learner.replaces.is_some() => "repairing",
            _ if member.voter && member.term == Some(0) && cluster.applied_index > 0 => "empty",
            Some(peer) if !peer.connected => "disconnected",
            Some(learner) if learner.spare => "spare",
            Some(_) | None => &member.role,
        };
        let version = versions.iter().find(|version| version.id == member.id);
        table.row([
            member.id.to_string(),
            role.to_owned(),
            member.http.clone(),
            member.raft.clone(),
            or_dash(member.term),
            or_dash(member.last_log_index),
            or_dash(member.applied_index),
            member.clock_skew_ms.map_or_else(|| "-".to_owned(), |ms| format!("{ms} ms")),
            version.map_or_else(|| "-".to_owned(), |version| version.version.clone()),
        ]);
    }
    table.render()
}

fn alarms(alarms: &[Alarm]) -> String {
    if alarms.is_empty() {
        return String::new();
    }
    let mut table = Table::new(&["alarm", "severity", "message"]);
    for alarm in alarms {
        let severity = if alarm.critical { "critical" } else { "warning" };
        table.row([alarm.name.clone(), severity.to_owned(), alarm.message.clone()]);
    }
    format!("\n{}", table.render())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_restarted_cluster_is_not_ready_until_its_leader_has_applied_its_whole_log() {
        let missing_at = |applied: u64| {
            let member = |id| {
                json!({"id": id, "http": "", "raft": "", "role": "", "voter": true, "reachable": true, "last_log_index": 63,
                       "applied_index": applied})
            };
            let cluster = json!({
                "cluster_id": "c", "leader": 1, "term": 2, "members": [member(1), member(2)], "commit_index": applied,
                "applied_index": applied, "state_digest": "", "ready": {"cpu": 0, "io": 0, "model": 0}, "open_attempts": 0,
            });
            let cluster: views::Cluster = serde_json::from_value(cluster).expect("it is a cluster status");
            unready_members(&cluster, end_of_leaders_log(&cluster))
        };
        assert_eq!(missing_at(40), ["queen 1 is behind", "queen 2 is behind"]);
        assert_eq!(missing_at(63), [""; 0]);
    }

    #[test]
    fn a_replacement_is_announced_while_a_voter_is_down_and_a_spare_responds() {
        let notice = |down: &[u64]| {
            let member = |id| json!({"id": id, "http": "", "raft": "", "role": "", "voter": id < 4, "reachable": true});
            let role = |id| json!({"id": id, "generation": 0, "spare": id == 4, "connected": !down.contains(&id)});
            let (members, roles) = ([1, 2, 3, 4].map(member), [1, 2, 3, 4].map(role));
            let status = json!({
                "cluster_id": "c", "leader": 1, "term": 2, "members": members, "commit_index": 1, "applied_index": 1,
                "state_digest": "", "ready": {"cpu": 0, "io": 0, "model": 0}, "open_attempts": 0,
                "redundancy": {"spares": 1, "spare_after_ms": 600_000, "self_repair": true, "members": roles},
            });
            pending_replacement(&serde_json::from_value(status).expect("it is a cluster status"))
        };
        assert!(
            notice(&[3]).is_some_and(|text| text.contains("queen 3 has been down for 10m, it is removed and spare 4"))
        );
        assert_eq!([notice(&[]), notice(&[4]), notice(&[3, 4])], [None, None, None]);
    }

    #[test]
    fn an_upgrade_is_suggested_only_if_all_queens_support_the_same_higher_feature_level() {
        let line = |levels: [u16; 2]| {
            let member = json!({"id": 1, "http": "", "raft": "", "role": "", "voter": true, "reachable": true});
            let status = json!({
                "cluster_id": "c", "leader": 1, "term": 2, "members": [member, member], "commit_index": 1,
                "applied_index": 1, "state_digest": "", "ready": {"cpu": 0, "io": 0, "model": 0}, "open_attempts": 0,
                "feature_level": 1,
                "versions": levels.map(|level| json!({"id": 1, "version": "", "max_feature_level": level})),
            });
            feature_level(&serde_json::from_value(status).expect("it is a cluster status"))
        };
        assert_eq!(line([3, 3]), "1 (`antfarm cluster upgrade` raises it to 3)");
        assert_eq!([line([2, 3]), line([1, 1])], ["1", "1"]);
    }
}
