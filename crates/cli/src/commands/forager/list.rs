//! `antfarm forager list`: the foragers of a cluster.

use antfarm_client::api::ForagerState;
use antfarm_client::views::Forager;
use antfarm_client::{Client, Page};
use clap::Args;
use serde_json::json;

use crate::console::Console;
use crate::exit::Exit;
use crate::output::words;
use crate::pages;
use crate::table::{Table, shortened};

/// List foragers in order of first registration
///
/// Shows each forager's state, slots, version, tools and labels. By default, work is assigned to foragers in this
/// order. A forager that is not connected to the leader shows no version.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../../help/forager-list.txt"))]
pub(super) struct List {
    /// Hide foragers that have stopped, are lost or are revoked
    #[arg(long)]
    active: bool,
}

impl List {
    pub(super) async fn run(&self, client: &Client, console: &Console) -> anyhow::Result<Exit> {
        let mut foragers = all(client).await?;
        let none_registered = foragers.is_empty();
        if self.active {
            foragers.retain(|forager| {
                !matches!(forager.state(), ForagerState::Lost | ForagerState::Stopped | ForagerState::Revoked)
            });
        }
        let revoked = if self.active { Vec::new() } else { client.revoked_foragers().await? };
        let columns = ["forager", "state", "slots", "free", "running", "heartbeat", "version", "tools", "labels"];
        let columns = &columns[..columns.len() - usize::from(foragers.iter().all(|one| one.labels.is_empty()))];
        let mut table = Table::new(columns);
        for forager @ Forager { labels, version, .. } in &foragers {
            let open = forager.open_attempts.cpu + forager.open_attempts.io + forager.open_attempts.model;
            let queued = open.saturating_sub(forager.slots.into());
            let row = [
                forager.name.clone(),
                state_with_restrictions(forager),
                forager.slots.to_string(),
                forager.free_slots.to_string(),
                if queued > 0 { format!("{} + {queued} queued", forager.slots) } else { open.to_string() },
                forager.heard_ms_ago.map_or_else(|| "-".to_owned(), |ms| format!("{ms} ms ago")),
                version.clone().unwrap_or_else(|| "-".to_owned()),
                shortened(&forager.tools.join(", "), 80),
                words::labels(labels).map_or_else(|| "-".to_owned(), |labels| shortened(&labels, 80)),
            ];
            table.row(row.into_iter().take(columns.len()));
        }
        for revoked in revoked.iter().filter(|revoked| foragers.iter().all(|one| one.name != revoked.name)) {
            let known = [revoked.name.clone(), ForagerState::Revoked.into()];
            table.row(known.into_iter().chain(std::iter::repeat("-".to_owned())).take(columns.len()));
        }
        let mut document = json!({"foragers": foragers});
        if !revoked.is_empty() {
            document["revoked"] = json!(revoked);
        }
        console.result(&document, || table.render())?;
        if none_registered && revoked.is_empty() {
            console.info("no forager has registered yet; start one with `antfarm forager run`");
        }
        Ok(Exit::Done)
    }
}

fn state_with_restrictions(forager: &Forager) -> String {
    let Forager { state, tool_quarantines, .. } = forager;
    let tools = match &tool_quarantines[..] {
        [] => None,
        [only] => Some(format!("{} quarantined", only.tool)),
        several => Some(format!("{} tools quarantined", several.len())),
    };
    let commands = match forager.command_quarantines.len() {
        0 => None,
        1 => Some("1 command quarantined".to_owned()),
        several => Some(format!("{several} commands quarantined")),
    };
    let disk = forager.disk_full.then(|| "disk full".to_owned());
    let notes: Vec<String> = [disk, tools, commands].into_iter().flatten().collect();
    if notes.is_empty() { state.clone() } else { format!("{state} ({})", notes.join(", ")) }
}

/// All foragers that have registered.
pub(crate) async fn all(client: &Client) -> anyhow::Result<Vec<Forager>> {
    let fetch = async |page: &Page| client.list_foragers(page).await.map(|list| (list.foragers, list.next));
    Ok(pages::all(Page::default(), fetch).await?)
}
