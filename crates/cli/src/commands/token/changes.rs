//! `antfarm token changes`: lists the archived changes that were made with tokens.

use std::cell::Cell;

use antfarm_client::views::TokenChangeView;
use antfarm_client::{Client, Page};
use antfarm_model::DrillId;
use clap::Args;
use serde_json::json;

use crate::console::Console;
use crate::exit::Exit;
use crate::output::words::count;
use crate::pages;
use crate::table::Table;

/// List who changed what, newest first
///
/// A cluster with a store archives each change that a token makes, and keeps it for 90 days by default.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../../help/token-changes.txt"))]
pub(super) struct Changes {
    /// List only changes whose token, action or subject contains this text
    #[arg(long, value_name = "TEXT")]
    search: Option<String>,
    /// Maximum number of changes to list
    #[arg(long, value_name = "N", default_value_t = 100)]
    limit: usize,
    /// Also list changes to the temporary graphs, foragers and tools of drills
    #[arg(long)]
    canaries: bool,
}

impl Changes {
    pub(super) async fn run(&self, client: &Client, console: &Console) -> anyhow::Result<Exit> {
        let (unlisted, omitted) = (Cell::new(None), Cell::new(0));
        let fetch = async |page: &Page| {
            // Canaries come by the thousand, so skip them with large pages.
            let limit = if omitted.get() > 0 { Some(Page::MAX_LIMIT) } else { page.limit };
            let mut list = client.token_changes(&Page { limit, ..page.clone() }, self.search.as_deref()).await?;
            if !self.canaries {
                let canaries = list.changes.extract_if(.., |change| is_about_canary(change));
                omitted.set(omitted.get() + canaries.count() as u64);
            }
            unlisted.set(unlisted.get().or(Some((list.pending, list.dropped))));
            Ok((list.changes, list.next))
        };
        let (changes, more) = pages::up_to(Page::first(), self.limit, fetch).await?;
        let (pending, dropped) = unlisted.get().unwrap_or_default();
        let mut table = Table::new(&["time", "token", "action", "subject"]);
        for change in &changes {
            table.row([&change.at, &change.by, &change.action, &change.subject].map(String::clone));
        }
        let omitted = omitted.get();
        let listed = json!({"changes": changes, "pending": pending, "dropped": dropped, "omitted": omitted});
        console.result(&listed, || table.render())?;
        if omitted > 0 {
            console.notice(&format!(
                "omitted {} to the temporary graphs, tools and foragers of drills; add --canaries to list all",
                count(omitted, "change")
            ));
        }
        if more {
            console.info(&format!("there are more than {}; see them with --limit", self.limit));
        }
        if pending > 0 {
            console.info(&format!("not archived yet: {}", count(pending, "newer change")));
        }
        if dropped > 0 {
            console.notice(&format!("not recorded while the archive was stalled: {}", count(dropped, "change")));
        }
        Ok(Exit::Done)
    }
}

/// Anyone can choose a canary's name, so only the kinds of change that a drill makes count.
fn is_about_canary(change: &TokenChangeView) -> bool {
    let is_drills_kind = ["graph_", "forager_", "tool_"].iter().any(|kind| change.action.starts_with(kind));
    is_drills_kind && DrillId::owner_of(&change.subject).is_some()
}
