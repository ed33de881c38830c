//! `antfarm cluster add`, `promote`, `spare`, `remove` and `move`: change the cluster's membership, one queen at a time.

use std::time::Duration;

use antfarm_client::Client;
use antfarm_client::views::MemberView;
use clap::Args;
use serde_json::json;
use tokio::time::Instant;

use crate::console::Console;
use crate::exit::Exit;

/// The interval between polls of a learner that is catching up.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Add a queen as a learner, and watch it catch up
///
/// The new queen needs an empty data directory, an id that no member has ever used, and `join` instead of
/// `initial_members` in its configuration. Start it before or after this command. It replicates the log but does not
/// vote until it is promoted. A retry is safe.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../../help/cluster-add.txt"))]
pub(super) struct Add {
    /// Member id of the new queen; must never have been used
    #[arg(long)]
    id: u64,
    /// Address for clients and foragers (host:port)
    #[arg(long, value_name = "ADDR")]
    http: String,
    /// Address for the other queens (host:port)
    #[arg(long, value_name = "ADDR")]
    raft: String,
    /// Mark the learner as a spare, which takes the place of a dead voter
    #[arg(long)]
    spare: bool,
}

/// Mark a learner as a spare, which takes the place of a dead voter
///
/// A voter that has been dead for `repair.spare_after` is then removed permanently. A retry is safe.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../../help/cluster-spare.txt"))]
pub(super) struct Spare {
    /// The member id of the learner
    id: u64,
    /// Remove the mark, for example before long maintenance of a voter
    #[arg(long)]
    off: bool,
}

/// Promote a learner to voter after it has caught up
///
/// Refused while the learner lacks committed entries, because it could delay the quorum. A retry is safe.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../../help/cluster-promote.txt"))]
pub(super) struct Promote {
    /// The member id of the learner
    id: u64,
}

/// Remove a queen permanently
///
/// A leader transfers leadership first. A running queen stops itself, and foragers continue with the other queens. Its
/// id cannot be reused: to rejoin, it needs an empty data directory and a new id. A retry is safe.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../../help/cluster-remove.txt"))]
pub(super) struct Remove {
    /// The member id
    id: u64,
    /// Remove it even if no majority of the remaining voters is reachable; the cluster is unavailable until one is
    #[arg(long)]
    force: bool,
}

/// Change the addresses of a queen while the cluster runs
///
/// The queen keeps its id, its data and its vote. Restart it at the new addresses before or after this command. Move one
/// queen at a time. A retry is safe.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../../help/cluster-move.txt"))]
pub(super) struct Move {
    /// The member id
    id: u64,
    /// New address for clients and foragers (host:port)
    #[arg(long, value_name = "ADDR")]
    http: String,
    /// New address for the other queens (host:port)
    #[arg(long, value_name = "ADDR")]
    raft: String,
}

impl Move {
    pub(super) async fn run(&self, client: &Client, console: &Console) -> anyhow::Result<Exit> {
        let member = client.move_member(self.id, &self.http, &self.raft).await?;
        console.result(&member, || {
            format!("queen {} is at {} (http) and {} (raft)\n", member.id, member.http, member.raft)
        })?;
        Ok(Exit::Done)
    }
}

impl Add {
    pub(super) async fn run(&self, client: &Client, timeout: Duration, console: &Console) -> anyhow::Result<Exit> {
        let added = client.add_member(self.id, &self.http, &self.raft).await?;
        if self.spare {
            client.set_spare(self.id, true).await?;
        }
        let role = if self.spare { "was added as a spare" } else { "was added as a learner" };
        let progress = if added.voter { JoinProgress::Voter } else { self.watch(client, timeout, console).await? };
        console.end_progress();
        let document = json!({"id": added.id, "voter": added.voter, "caught_up": progress.has_caught_up()});
        console
            .result(&document, || format!("queen {} {}\n", self.id, if added.voter { "is a voter" } else { role }))?;
        console.hint(&match progress {
            JoinProgress::Voter => String::new(),
            JoinProgress::CaughtUp | JoinProgress::Behind { .. } if self.spare => {
                "it takes the place of a voter that has been dead for `repair.spare_after`".to_owned()
            }
            JoinProgress::CaughtUp => {
                format!("it has caught up: `antfarm cluster promote {}` makes it a voter", self.id)
            }
            JoinProgress::Behind { has, of } => format!(
                "it has {has} of {of} entries: `antfarm cluster status` shows its progress, and `antfarm cluster \
                 promote {}` makes it a voter once it has caught up",
                self.id
            ),
            JoinProgress::Unreachable => format!(
                "it is not responding yet: is it running with id = {}, this cluster\'s cluster_id, and `join` instead \
                 of `initial_members`?",
                self.id
            ),
        });
        Ok(Exit::Done)
    }

    /// Polls the new member until it has caught up or `timeout` has passed.
    async fn watch(&self, client: &Client, timeout: Duration, console: &Console) -> anyhow::Result<JoinProgress> {
        let began = Instant::now();
        let mut goal = 0;
        loop {
            let cluster = client.show_cluster().await?;
            if goal == 0 {
                goal = super::committed(&cluster);
            }
            let progress = JoinProgress::of(cluster.members.iter().find(|member| member.id == self.id), goal);
            if progress.has_caught_up() || began.elapsed() >= timeout {
                return Ok(progress);
            }
            if let JoinProgress::Behind { has, of } = progress {
                console.progress(&format!("queen {}: {has} of {of} entries", self.id));
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }
}

impl Promote {
    pub(super) async fn run(&self, client: &Client, console: &Console) -> anyhow::Result<Exit> {
        let member = client.promote_member(self.id).await?;
        console
            .result(&json!({"id": member.id, "voter": member.voter}), || format!("queen {} is a voter\n", member.id))?;
        Ok(Exit::Done)
    }
}

impl Spare {
    pub(super) async fn run(&self, client: &Client, console: &Console) -> anyhow::Result<Exit> {
        client.set_spare(self.id, !self.off).await?;
        let text = || format!("queen {} is {}a spare\n", self.id, if self.off { "not " } else { "" });
        console.result(&json!({"id": self.id, "spare": !self.off}), text)?;
        Ok(Exit::Done)
    }
}

impl Remove {
    pub(super) async fn run(&self, client: &Client, console: &Console) -> anyhow::Result<Exit> {
        client.remove_member(self.id, self.force).await?;
        console.result(&json!({"id": self.id, "removed": true}), || format!("queen {} is removed\n", self.id))?;
        Ok(Exit::Done)
    }
}

/// The progress of a newly added queen.
enum JoinProgress {
    /// The queen is already a voter.
    Voter,
    CaughtUp,
    /// When the queen was added, `of` entries were committed. It has applied only `has` of them.
    Behind {
        has: u64,
        of: u64,
    },
    /// The queen is unreachable at its address.
    Unreachable,
}

impl JoinProgress {
    fn of(member: Option<&MemberView>, goal: u64) -> Self {
        let applied = member.filter(|member| member.reachable).and_then(|member| member.applied_index);
        match applied {
            Some(applied) if applied >= goal => Self::CaughtUp,
            Some(has) => Self::Behind { has, of: goal },
            None => Self::Unreachable,
        }
    }

    fn has_caught_up(&self) -> bool {
        matches!(self, Self::Voter | Self::CaughtUp)
    }
}
