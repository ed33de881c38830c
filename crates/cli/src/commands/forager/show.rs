//! `antfarm forager show`: one forager and its assigned attempts.

use antfarm_client::Client;
use antfarm_client::api::ForagerState;
use antfarm_client::views::{Forager, ForagerWorkers, RevokedForager};
use clap::Args;

use crate::commands::token::time_and_author;
use crate::console::Console;
use crate::exit::Exit;
use crate::output::{resources, words};
use crate::table::{self, Table};

/// Show a forager and its assigned attempts
///
/// Includes its slots, its resources and how it enforces them, its tools, its labels, the names of its secrets,
/// and the time since the leader's last contact with it.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../../help/forager-show.txt"))]
pub(super) struct Show {
    /// The forager
    name: String,
}

impl Show {
    pub(super) async fn run(&self, client: &Client, console: &Console) -> anyhow::Result<Exit> {
        let forager = client.show_forager(&self.name).await?;
        let revoked =
            if forager.state() == ForagerState::Revoked { client.revoked_foragers().await? } else { Vec::new() };
        let revoked = revoked.iter().find(|revoked| revoked.name == forager.name);
        console.result(&forager, || format!("{}{}", summary(&forager, revoked), listing(&forager)))?;
        Ok(Exit::Done)
    }
}

fn summary(forager: &Forager, revoked: Option<&RevokedForager>) -> String {
    let open = &forager.open_attempts;
    let limits =
        [("cpu", forager.class_slots.cpu), ("io", forager.class_slots.io), ("model", forager.class_slots.model)];
    let limits: Vec<String> =
        limits.iter().filter_map(|(class, limit)| limit.map(|limit| format!("at most {limit} {class}"))).collect();
    let limits = if limits.is_empty() { String::new() } else { format!("; {}", limits.join(", ")) };
    let mut rows = vec![
        ("forager", forager.name.clone()),
        ("state", forager.state.clone()),
        ("incarnation", forager.incarnation.to_string()),
        ("slots", format!("{}, {} free{limits}", forager.slots, forager.free_slots)),
        ("open", format!("{} cpu, {} io, {} model", open.cpu, open.io, open.model)),
        (
            "heartbeat",
            forager.heard_ms_ago.map_or_else(|| "none to this leader".to_owned(), |ms| format!("{ms} ms ago")),
        ),
        ("rejects", forager.rejects.to_string()),
        ("tools", forager.tools.join(", ")),
    ];
    rows.extend(
        (forager.prefetch > 0).then(|| ("prefetch", format!("{} attempts beyond its slots", forager.prefetch))),
    );
    if let Some(resources) = &forager.resources {
        let meaning = match resources.enforcement.as_str() {
            "cgroup" => " (the kernel limits memory and CPU time)",
            "watch" => " (the keeper kills a program at its memory limit; CPU time is not limited)",
            _ => "",
        };
        rows.push(("allocated", resources::allocation(resources)));
        rows.push(("enforcement", format!("{}{meaning}", resources.enforcement)));
        rows.extend(resources.reserved_for.clone().map(|node| ("reserved for", node)));
    }
    rows.extend(forager.workers.map(|ForagerWorkers { starting, busy, idle, started, crashed }| {
        (
            "workers",
            format!("{busy} busy, {idle} idle, {starting} starting; {started} started, {crashed} crashed at start"),
        )
    }));
    rows.extend(forager.version.clone().map(|version| ("version", version)));
    rows.extend(words::labels(&forager.labels).map(|labels| ("labels", labels)));
    rows.extend((!forager.secrets.is_empty()).then(|| ("secrets", forager.secrets.join(", "))));
    rows.extend(
        revoked.map(|revoked| ("revoked", time_and_author(&revoked.revoked_at, revoked.revoked_by.as_deref()))),
    );
    rows.extend(restrictions(forager).into_iter().map(|text| ("restricted", text)));
    table::fields(&rows)
}

/// Describes what keeps work off the forager, and how to lift a quarantine.
fn restrictions(forager: &Forager) -> Vec<String> {
    let remedy = format!("`antfarm forager undrain {}` ends it at once", forager.name);
    let quarantine = forager.quarantine.iter().map(|quarantine| {
        let last = quarantine.reason.as_ref().map_or_default(|reason| format!(" (last: {reason})"));
        format!("no work for {} s after too many consecutive rejections{last}; {remedy}", seconds(quarantine.left_ms))
    });
    let tools = forager.tool_quarantines.iter().map(|quarantine| {
        let (tool, failures) = (&quarantine.tool, quarantine.failures);
        format!(
            "no {tool} work for {} s after {failures} consecutive immediate failures; {remedy}",
            seconds(quarantine.left_ms)
        )
    });
    let commands = forager.command_quarantines.iter().map(|quarantine| {
        let (node, failures) = (quarantine.node.as_deref().unwrap_or("a removed node"), quarantine.failures);
        format!(
            "no work with the command of {node} for {} s after {failures} consecutive immediate failures; {remedy}",
            seconds(quarantine.left_ms)
        )
    });
    let backoffs = forager
        .backoffs
        .iter()
        .map(|backoff| format!("not {}/{} for {} ms after rejecting it", backoff.graph, backoff.node, backoff.left_ms));
    let disk = forager.disk_full.then(|| "no work until its disk has room again".to_owned());
    quarantine.chain(disk).chain(tools).chain(commands).chain(backoffs).collect()
}

fn seconds(millis: u64) -> u64 {
    millis.div_ceil(1_000)
}

fn listing(forager: &Forager) -> String {
    let Some(attempts) = forager.attempts.as_ref().filter(|attempts| !attempts.is_empty()) else {
        return String::new();
    };
    let mut table = Table::new(&["graph", "node", "index", "fence", "state"]);
    for attempt in attempts {
        let state = match (attempt.cancelled, attempt.started) {
            (true, _) => "to be cancelled",
            (false, true) => "started",
            (false, false) => "not started",
        };
        table.row([
            attempt.graph.clone(),
            attempt.node.clone(),
            attempt.index.to_string(),
            attempt.fence.to_string(),
            state.to_owned(),
        ]);
    }
    format!("\n{}", table.render())
}
