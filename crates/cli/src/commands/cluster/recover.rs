//! `antfarm cluster recover`: rebuilds a cluster that has lost its quorum from one queen's data.

use std::collections::BTreeMap;

use antfarm_env::{Env, Net, SystemEnvironment, TcpNetwork};
use antfarm_model::{LogIndex, MemberId};
use antfarm_replication::offline::{PeerState, Stored};
use clap::Args;
use serde::Serialize;

use super::offline;
use super::replay::Dropped;
use super::restore::{Fences, Restored};
use crate::console::Console;
use crate::daemon::data_dir::DataDir;
use crate::exit::{Exit, Stop};

/// Rebuild a cluster that has lost its quorum from one surviving queen
///
/// Stop the survivor and run this on its host. It becomes the only voter of a new cluster, with everything in its log.
/// The previous data is kept in `replaced-N` in the data directory. The command refuses while another member responds.
///
/// Writes that had not reached the survivor are lost. As after a restore, schedules and open graphs come back paused,
/// and unfinished irrevocable nodes need a decision. The other old queens are refused from then on.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../../help/cluster-recover.txt"))]
pub(super) struct Recover {
    #[command(flatten)]
    queen: offline::QueenFile,
    /// Make all `initial_members` voters; the others then join by starting with empty data directories
    #[arg(long)]
    keep_members: bool,
    /// Members that are gone although something else accepts connections at their Raft address
    #[arg(long, value_name = "ID[,ID…]", value_delimiter = ',')]
    assume_dead: Vec<u64>,
    /// Keep only the log entries before INDEX, if that entry stops every queen; `cluster inspect --until` is a preview
    #[arg(long, value_name = "INDEX")]
    until: Option<u64>,
    /// Use this queen's data although its state was found to differ from the majority's
    #[arg(long)]
    accept_diverged: bool,
    #[command(flatten)]
    fences: Fences,
}

#[derive(Serialize)]
struct Recovered {
    #[serde(flatten)]
    restored: Restored,
    /// The number of log entries that are kept although the surviving queen did not know whether they were committed.
    unconfirmed_entries: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    dropped: Option<Dropped>,
}

impl Recover {
    pub(super) async fn run(&self, console: &Console) -> anyhow::Result<Exit> {
        let (config, options) = self.queen.read()?;
        let tcp = Net::new(TcpNetwork);
        let tls = options.start_tls(&Env::new(SystemEnvironment::current()), &config)?;
        let peers = tls.map_or_else(|| tcp.clone(), |tls| tls.network(tcp.clone(), options.tls_allow_plaintext));
        let dir = DataDir::lock_existing(&config.data_dir)?;
        let until = self.until.map(LogIndex);
        let (store, stored) = offline::read_own_data(&dir, &config, until)?;
        if let Some(divergence) = offline::divergence(&store).filter(|_| !self.accept_diverged) {
            return Err(Stop::refused(format!(
                "{divergence}: recover another queen or restore a backup; if there is neither, add --accept-diverged"
            )));
        }
        let dropped = until.map(|until| Dropped::after(&stored.state, &store, until)).transpose()?;
        if until.is_some() && stored.state.cluster_uid().is_none() && stored.state.is_unused() {
            return Err(Stop::refused(
                "that would keep nothing, not even the cluster's identity: check the index of --until",
            ));
        }
        drop(store);
        let found = stored.survey(&tcp, &peers).await;
        for (id, state) in &found {
            console.info(&format!("queen {id} at {}: {}", stored.members[id].raft, describe(state)));
        }
        self.check_others(&stored, &found)?;
        self.fences.check_clock(stored.state.wall())?;

        let unconfirmed_entries = stored.state.applied().index.0.saturating_sub(stored.committed.0);
        let voters =
            if self.keep_members { offline::configured_members(&config) } else { offline::only_member(&config) };
        let fences =
            dropped.as_ref().map_or(self.fences, |it| self.fences.at_least(it.highest_fence, it.longest_lease));
        let restored = Restored::write(&dir, stored.state, &config, voters, &fences).await?;
        let recovered = Recovered { restored, unconfirmed_entries, dropped };
        console.result(&recovered, || {
            recovered.restored.render() + &recovered.dropped.as_ref().map_or_default(Dropped::render)
        })?;
        recovered.restored.advise(&dir, false, console);
        Ok(Exit::Done)
    }

    /// Refuses to recover while other members are running. Even a minority of them may have a longer log than this
    /// queen, or belong to a quorum that this queen does not know about.
    fn check_others(&self, stored: &Stored, found: &BTreeMap<MemberId, PeerState>) -> anyhow::Result<()> {
        let running: Vec<&MemberId> =
            found.iter().filter(|(_, state)| **state == PeerState::Running).map(|(id, _)| id).collect();
        let own = stored.member();
        let votes = stored.voters.iter().filter(|id| **id == own || running.contains(id)).count();
        if self.until.is_none() && !running.is_empty() && votes > stored.voters.len() / 2 {
            return Err(Stop::refused(format!(
                "a quorum is alive: {votes} of {} voters, counting this one. Start this queen instead, and replace the \
                 lost ones with `antfarm cluster remove` and `antfarm cluster add`; that loses nothing",
                stored.voters.len()
            )));
        }
        if !running.is_empty() {
            return Err(Stop::refused(format!(
                "other members still run ({}): stop them, compare all survivors with `antfarm cluster inspect`, and \
                 recover the one whose last entry has the highest term and index",
                offline::member_ids(running)
            )));
        }
        let is_doubtful =
            |id: &MemberId| matches!(found[id], PeerState::Unverified(_)) && !self.assume_dead.contains(&id.0);
        if let Some(id) = found.keys().find(|id| is_doubtful(id)) {
            return Err(Stop::refused(format!(
                "queen {id} may be alive: check its host and the certificates; if it is gone, add --assume-dead {id}"
            )));
        }
        Ok(())
    }
}

fn describe(state: &PeerState) -> String {
    match state {
        PeerState::Running => "running".to_owned(),
        PeerState::Unverified(why) => format!("accepts connections, but the handshake failed: {why}"),
        PeerState::Replaced => "empty, or a queen of another cluster".to_owned(),
        PeerState::Unreachable(why) => format!("unreachable: {why}"),
    }
}
