//! `antfarm token changes`: lists the archived changes that were made with tokens.

use std::cell::Cell;

use antfarm_client::{Client, Page};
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
}

impl Changes {
    pub(super) async fn run(&self, client: &Client, console: &Console) -> anyhow::Result<Exit> {
        let unlisted = Cell::new(None);
        let fetch = async |page: &Page| {
            let list = client.token_changes(page, self.search.as_deref()).await?;
            unlisted.set(unlisted.get().or(Some((list.pending, list.dropped))));
            Ok((list.changes, list.next))
        };
        let (changes, more) = pages::up_to(Page::first(), self.limit, fetch).await?;
        let (pending, dropped) = unlisted.get().unwrap_or_default();
        let mut table = Table::new(&["time", "token", "action", "subject"]);
        for change in &changes {
            table.row([&change.at, &change.by, &change.action, &change.subject].map(String::clone));
        }
        console.result(&json!({"changes": changes, "pending": pending, "dropped": dropped}), || table.render())?;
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
