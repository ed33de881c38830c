//! `antfarm cluster readdress`: changes the addresses of all members in a stopped queen's data.

use std::collections::{BTreeMap, BTreeSet};

use antfarm_model::MemberId;
use antfarm_replication::Member;
use antfarm_replication::offline::Store;
use clap::Args;
use serde_json::json;

use super::offline;
use crate::console::Console;
use crate::daemon::data_dir::DataDir;
use crate::exit::{Exit, Stop};
use crate::table::Table;

/// Change the addresses of all queens while the cluster is stopped
///
/// Stop every queen, put the new addresses into each configuration file, run this on every queen, and start them. The
/// addresses come from `initial_members` and --member. It stays the same cluster: nothing is lost or paused.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../../help/cluster-readdress.txt"))]
pub(super) struct Readdress {
    #[command(flatten)]
    queen: offline::QueenFile,
    /// The addresses of a member that `initial_members` does not list; repeatable
    #[arg(long, value_name = "ID=HTTP,RAFT", value_parser = parse_member)]
    member: Vec<(MemberId, Member)>,
}

impl Readdress {
    pub(super) async fn run(&self, console: &Console) -> anyhow::Result<Exit> {
        let (config, _) = self.queen.read()?;
        let dir = DataDir::lock_existing(&config.data_dir)?;
        let (store, stored) = offline::read_own_data(&dir, &config, None)?;
        let mut addresses = offline::configured_members(&config);
        addresses.extend(self.member.iter().cloned());
        let members = relocated(&stored.members, &addresses)?;

        let mut replaced = None;
        if members != stored.members {
            let write = async move |target: &Store| Ok(store.readdress(target, &addresses).await?);
            ((), replaced) = dir.replace(config.storage.engine, write).await?;
        }
        let replaced = replaced.map(|path| path.display().to_string());
        let listed: Vec<_> =
            members.iter().map(|(id, at)| json!({"id": id, "http": at.http, "raft": at.raft})).collect();
        console.result(&json!({"members": listed, "replaced": replaced}), || {
            let mut table = Table::new(&["member", "http", "raft"]);
            for (id, at) in &members {
                table.row([id.to_string(), at.http.clone(), at.raft.clone()]);
            }
            table.render()
        })?;
        console.hint(&match replaced {
            Some(path) => format!("start the queens once all have these addresses; then delete the old data in {path}"),
            None => "the data already has these addresses".to_owned(),
        });
        Ok(Exit::Done)
    }
}

/// Returns the current members at their new addresses. `addresses` must list every member, so that all queens end up
/// with the same list.
fn relocated(
    current: &BTreeMap<MemberId, Member>,
    addresses: &BTreeMap<MemberId, Member>,
) -> anyhow::Result<BTreeMap<MemberId, Member>> {
    let mut taken = BTreeSet::new();
    let moved = current.iter().map(|(id, old)| {
        let Some(new) = addresses.get(id) else {
            return Err(Stop::usage(format!(
                "`initial_members` does not list member {id}: add --member {id}=HTTP,RAFT (now {},{})",
                old.http, old.raft
            )));
        };
        match [&new.http, &new.raft].into_iter().find(|address| !taken.insert(*address)) {
            Some(address) => Err(Stop::usage(format!("{address} is given twice: each member needs two addresses"))),
            None => Ok((*id, new.clone())),
        }
    });
    moved.collect()
}

fn parse_member(text: &str) -> Result<(MemberId, Member), &'static str> {
    let address = |text: &str| {
        let (host, port) = text.trim().rsplit_once(':')?;
        (!host.is_empty() && !host.contains(['/', ',']) && port.parse::<u16>().ok()? > 0)
            .then(|| text.trim().to_owned())
    };
    let parsed = || {
        let (id, addresses) = text.split_once('=')?;
        let (http, raft) = addresses.split_once(',')?;
        Some((MemberId(id.trim().parse().ok()?), Member { http: address(http)?, raft: address(raft)? }))
    };
    parsed().ok_or("expected ID=HOST:PORT,HOST:PORT, such as 4=10.0.0.4:7101,10.0.0.4:7201")
}
