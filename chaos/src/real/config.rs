//! Generates the configuration files of queens and foragers.

use std::fmt::Write as _;

use super::cluster::Cluster;
use super::programs::Forager;
use crate::history::Workload;
use crate::work::limits::zone_of;
use crate::work::resources::{capacity, gpu_ids};

pub(super) const FORAGERS: u16 = 3;

/// The slots of each forager.
pub(super) const SLOTS: u32 = 8;

/// The slots of each forager for the cost class `model`.
pub(super) const MODEL_SLOTS: u32 = 2;

/// The lease is short, so that foragers can be declared lost within a run.
const LEASE_TTL: &str = "3s";
const LEASE_HEARTBEAT: &str = "300ms";
const KILL_GRACE: &str = "500ms";

/// How long a voter must be dead before a spare replaces it.
const SPARE_AFTER: &str = "3s";

/// The local and replicated settings that a rolling restart switches between two sets of values.
pub(super) struct Settings {
    pub(super) lease_ttl: &'static str,
    poison_limit: u32,
    /// A line of `[raft]`, or nothing for adaptive timeouts.
    timeouts: &'static str,
}

impl Settings {
    pub(super) fn of(is_alternative: bool) -> Self {
        if is_alternative {
            Self { lease_ttl: "4s", poison_limit: 5, timeouts: "election_timeout_max = '400ms'" }
        } else {
            Self { lease_ttl: LEASE_TTL, poison_limit: 3, timeouts: "" }
        }
    }
}

/// The configuration file of a queen. A spare queen is configured to join the current members.
pub(super) fn queen(id: u16, cluster: &Cluster) -> String {
    let Cluster { setup, network, folder, .. } = cluster;
    // With an empty disk, a queen must find the cluster, which may have replaced all other founders.
    let must_join = setup.repairs && cluster.queens().iter().any(|member| *member > setup.queens);
    let members = if id <= setup.queens && !must_join {
        let founders = (1..=setup.queens).map(|id| {
            format!("  {{ id = {id}, http = \"{}\", raft = \"{}\" }},\n", network.http(id), network.raft(id))
        });
        format!("initial_members = [\n{}]", founders.collect::<Vec<_>>().concat())
    } else {
        let others = cluster.queens().into_iter().filter(|other| *other != id);
        format!("join = {:?}", others.map(|other| network.raft(other).to_string()).collect::<Vec<_>>())
    };
    let Settings { lease_ttl, poison_limit, timeouts } = cluster.settings();
    let snapshots = if setup.snapshots_often { "snapshot_floor = \"64KiB\"\nentries_kept = 128\n" } else { "" };
    let repair = if setup.repairs {
        format!("\n[repair]\nenabled = true\ninterval = \"1s\"\nspare_after = \"{SPARE_AFTER}\"\n")
    } else {
        String::new()
    };
    format!(
        "id = {id}\ncluster_id = \"chaos\"\ninsecure = true\ndata_dir = \"{}\"\nhttp = \"{}\"\n{members}\n\n\
         [raft]\naddress = \"{}\"\n{timeouts}\n\n\
         [lease]\nttl = \"{lease_ttl}\"\nheartbeat = \"{LEASE_HEARTBEAT}\"\n\n\
         [scheduler]\npoison_limit = {poison_limit}\n\n[storage]\nengine = \"{}\"\n{snapshots}{repair}",
        folder.join(format!("queen-{id}")).display(),
        network.http(id),
        network.raft(id),
        setup.engine.name(),
    )
}

/// The configuration file of a forager.
pub(super) fn forager(forager: &Forager<'_>) -> String {
    let &Forager { cluster, name, revision } = forager;
    let Cluster { network, folder, setup, .. } = cluster;
    let queens: Vec<String> = cluster.queens().iter().map(|id| format!("\"http://{}\"", network.http(*id))).collect();
    // The watch needs no cgroup, so the run leaves those of the machine alone.
    let shell = if forager.allows_shell() { "allow_shell = true\nenforcement = \"watch\"\n" } else { "" };
    let mut text = format!(
        "name = \"{name}\"\nqueens = [{}]\ndata_dir = \"{}\"\nslots = {SLOTS}\nkill_grace = \"{KILL_GRACE}\"\n{shell}\n[class_slots]\nmodel = {MODEL_SLOTS}\n\n[labels]\nzone = \"{}\"\n",
        queens.join(", "),
        folder.join(name).display(),
        zone_of(name),
    );
    if setup.workload == Workload::Resources {
        let mut amounts = serde_json::json!(capacity(name, revision));
        amounts["gpus"] = gpu_ids(revision).into();
        text += "\n[resources]\n";
        for (key, amount) in amounts.as_object().into_iter().flatten() {
            let _ = writeln!(text, "{key} = {amount}"); // writing to a `String` cannot fail
        }
    }
    text + &forager.tools()
}
