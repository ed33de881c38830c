//! Generates the TOML configuration files of a test cluster's queens and foragers.

use std::fmt::Write as _;
use std::net::SocketAddr;
use std::path::Path;

use antfarm_model::Span;

use super::ClusterSpec;
use crate::Ports;

/// An election timeout longer than any stall of a process on a loaded machine.
const LONG_ELECTION_TIMEOUT_MS: u64 = 3_000;

/// The number of heartbeats within the shortest of the long election timeouts.
const HEARTBEATS_PER_TIMEOUT: u64 = 8;

/// A queen's default heartbeat. Tests with a short lease keep it.
const DEFAULT_HEARTBEAT_MS: u64 = 50;

/// Adds long election timeouts to queen settings that specify none. The timeouts are capped at half of `lease.ttl`,
/// because a queen refuses longer ones. Heartbeats slow down with them to save CPU time, so a test that sets
/// `raft.heartbeat` must set the timeouts too.
pub(super) fn with_long_election_timeouts(settings: &str) -> String {
    if settings.contains("election_timeout") {
        return settings.to_owned();
    }
    let table: toml::Table = settings.parse().expect("the settings are TOML");
    let ttl = table.get("lease").and_then(|lease| lease.get("ttl")?.as_str()?.parse::<Span>().ok());
    let max = LONG_ELECTION_TIMEOUT_MS.min(ttl.map_or(u64::MAX, |ttl| ttl.0 / 2));
    let min = max * 2 / 3;
    let timeouts = format!("raft.election_timeout_min = \"{min}ms\"\nraft.election_timeout_max = \"{max}ms\"");
    let heartbeat = DEFAULT_HEARTBEAT_MS.max(min / HEARTBEATS_PER_TIMEOUT);
    format!("raft.heartbeat = \"{heartbeat}ms\"\n{timeouts}\n{settings}")
}

/// The configuration of a queen.
pub(super) fn queen(spec: &ClusterSpec, id: u16, ports: &Ports, folder: &Path) -> String {
    let members = (1..=spec.queens)
        .map(|id| format!("{{ id = {id}, http = \"{}\", raft = \"{}\" }}", ports.http(id), ports.raft(id)));
    let members = format!("initial_members = [\n  {},\n]", members.collect::<Vec<_>>().join(",\n  "));
    queen_config(id, &members, &spec.queen_settings, ports, folder)
}

/// The configuration of a queen that joins the cluster through the Raft addresses in `join`.
pub(super) fn late_queen(
    id: u16,
    join: impl Iterator<Item = SocketAddr>,
    settings: &str,
    ports: &Ports,
    folder: &Path,
) -> String {
    let join: Vec<String> = join.map(|address| format!("\"{address}\"")).collect();
    queen_config(id, &format!("join = [{}]", join.join(", ")), settings, ports, folder)
}

fn queen_config(id: u16, members: &str, settings: &str, ports: &Ports, folder: &Path) -> String {
    format!(
        "id = {id}\ncluster_id = \"test-{}\"\ndata_dir = \"{}\"\nhttp = \"{}\"\nraft.address = \"{}\"\n{members}\n\n{settings}",
        ports.base(),
        folder.join(format!("queen-{id}")).display(),
        ports.http(id),
        ports.raft(id),
    )
}

/// The configuration of a forager.
pub(super) fn forager(spec: &ClusterSpec, name: &str, ports: &Ports, folder: &Path) -> String {
    let queens: Vec<String> = (1..=spec.queens).map(|id| format!("\"http://{}\"", ports.http(id))).collect();
    let mut text = format!(
        "name = \"{name}\"\nqueens = [{}]\ndata_dir = \"{}\"\nslots = {}\n{}",
        queens.join(", "),
        folder.join(name).display(),
        spec.slots,
        spec.forager_settings,
    );
    for (tool, command) in &spec.tools {
        let _ = write!(text, "\n[tools.{tool}]\ncommand = {}\n", toml::Value::from(command.clone())); // cannot fail
    }
    text
}
