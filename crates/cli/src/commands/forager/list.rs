//! `antfarm forager list`: the foragers of a cluster.

use antfarm_client::api::ForagerState;
use antfarm_client::views::ForagerView;
use antfarm_client::{Client, Page};
use clap::Args;
use serde_json::json;

use crate::console::Console;
use crate::exit::Exit;
use crate::table::{Table, shortened};

/// List foragers in order of first registration
///
/// Shows each forager's state, slots and tools. Work is assigned to foragers in this order.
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
        let mut table = Table::new(&["forager", "state", "slots", "free", "running", "heartbeat", "tools"]);
        for forager in &foragers {
            let open = &forager.open_attempts;
            table.row([
                forager.name.clone(),
                forager.state.clone(),
                forager.slots.to_string(),
                forager.free_slots.to_string(),
                (open.cpu + open.io + open.model).to_string(),
                forager.heard_ms_ago.map_or_else(|| "-".to_owned(), |ms| format!("{ms} ms ago")),
                shortened(&forager.tools.join(", "), 80),
            ]);
        }
        for revoked in revoked.iter().filter(|revoked| foragers.iter().all(|forager| forager.name != revoked.name)) {
            let [slots, free, running, heard, tools] = ["-"; 5].map(str::to_owned);
            table.row([revoked.name.clone(), ForagerState::Revoked.into(), slots, free, running, heard, tools]);
        }
        let mut document = json!({"foragers": foragers});
        if !revoked.is_empty() {
            document["revoked"] = json!(revoked);
        }
        console.result(&document, || table.render())?;
        if none_registered {
            console.say("no forager has registered yet; start one with `antfarm forager run`");
        }
        Ok(Exit::Done)
    }
}

/// All foragers that have registered.
pub(crate) async fn all(client: &Client) -> anyhow::Result<Vec<ForagerView>> {
    let mut foragers = Vec::new();
    let mut page = Page::default();
    loop {
        let shown = client.foragers(&page).await?;
        foragers.extend(shown.foragers);
        page.after = shown.next;
        if page.after.is_none() {
            return Ok(foragers);
        }
    }
}
