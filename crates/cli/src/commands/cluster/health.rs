//! The health part of `antfarm cluster status`, and the commands `scrub` and `accept`.

use antfarm_client::views::{ClusterHealth, Scrubbed};
use antfarm_client::{Client, ClientError};
use serde_json::json;

use crate::cli::Global;
use crate::connection;
use crate::console::Console;
use crate::exit::{Exit, Stop};
use crate::table::Table;

/// Shows who reaches whom.
pub(super) fn links(health: &ClusterHealth) -> String {
    let list = |items: Vec<String>| if items.is_empty() { "-".to_owned() } else { items.join(",") };
    let ids = |ids: &[u64]| list(ids.iter().map(u64::to_string).collect());
    let mut table = Table::new(&["from", "raft to", "http to", "foragers", "relayed", "flaws"]);
    for member in &health.members {
        table.row([
            format!("queen {}", member.id),
            ids(&member.reaches_raft),
            ids(&member.reaches_http),
            member.foragers.to_string(),
            member.relayed_foragers.to_string(),
            list(member.flaws.clone()),
        ]);
    }
    format!("\n{}", table.render())
}

/// Scrubs one queen at a time, so that a majority keeps its disks to itself.
pub(super) async fn scrub(client: &Client, global: &Global, console: &Console) -> anyhow::Result<Exit> {
    let (mut table, mut scrubbed, mut unknown) = (Table::new(&["member", "files"]), Vec::new(), Vec::new());
    for member in client.show_cluster().await?.members {
        let result = connection::client(global, &[format!("{}{}", client.scheme(), member.http)])?.scrub().await;
        let files = match &result {
            Ok(Some(Scrubbed { damage: Some(damage), .. })) => damage.clone(),
            Ok(Some(Scrubbed { repaired: Some(damage), .. })) => format!("intact after a new snapshot: {damage}"),
            Ok(Some(_)) => "intact".to_owned(),
            Ok(None) => "unknown: the queen is older than 0.3.0".to_owned(),
            Err(ClientError::Refused(problem)) if matches!(problem.status, 401 | 403) => {
                return Err(ClientError::Refused(problem.clone()).into());
            }
            Err(ClientError::OutcomeUnknown(why) | ClientError::NoLeader(why)) => format!("unknown: {why}"),
            Err(error) => format!("unknown: {error}"),
        };
        table.row([member.id.to_string(), files]);
        match result {
            Ok(Some(found)) => scrubbed.push(found),
            Ok(None) | Err(_) => unknown.push(member.id),
        }
    }
    console.result(&json!({"scrubbed": scrubbed, "unknown": unknown}), || table.render())?;
    Ok(match (scrubbed.iter().any(|found| found.damage.is_some()), unknown.is_empty()) {
        (true, _) => Exit::Failed,
        (false, true) => Exit::Done,
        (false, false) => Exit::Unknown,
    })
}

pub(super) async fn accept(client: &Client, console: &Console) -> anyhow::Result<Exit> {
    let too_old = || Stop::refused("the queen that responded is older than 0.3.0: name a newer one with --server");
    let was_needed = client.cluster_health().await?.ok_or_else(too_old)?.needs_acceptance;
    let health = client.accept_cluster().await?.ok_or_else(too_old)?;
    let text = if was_needed {
        "accepted: the cluster takes work. Foragers of an earlier cluster join it only with empty data directories\n"
    } else {
        "accepted, although the cluster was not waiting for that\n"
    };
    console.result(&health, || text.to_owned())?;
    Ok(Exit::Done)
}
