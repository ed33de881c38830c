//! `antfarm node pending`: lists the nodes that wait for a person.

use std::num::NonZeroUsize;

use antfarm_client::api::PendingKind;
use antfarm_client::views::PendingView;
use antfarm_client::{Client, Page};
use clap::Args;
use clap::builder::PossibleValuesParser;
use serde_json::json;

use crate::console::Console;
use crate::exit::Exit;
use crate::output::hints;
use crate::output::words::or_dash;
use crate::pages;
use crate::table::{self, Table};

/// List the nodes that wait for an approval or a decision
///
/// The oldest graph comes first. Answer an approval with `antfarm node approve` or `reject`, and resolve an unknown
/// outcome with `antfarm node decide`.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../../help/node-pending.txt"))]
pub(super) struct Pending {
    /// Only the nodes of this graph
    graph: Option<String>,
    /// Only approvals, or only decisions
    #[arg(long, value_parser = PossibleValuesParser::new(PendingKind::ALL.iter().copied().map(PendingKind::as_str)))]
    kind: Option<String>,
    /// Maximum number of nodes to list
    #[arg(long, value_name = "N", default_value = "1000")]
    limit: NonZeroUsize,
}

impl Pending {
    pub(super) async fn run(&self, client: &Client, console: &Console) -> anyhow::Result<Exit> {
        let fetch =
            async |page: &Page| client.pending(self.graph.as_deref(), page).await.map(|it| (it.pending, it.next));
        let first = Page { state: self.kind.clone(), ..Page::default() };
        let (pending, has_more) = pages::up_to(first, self.limit.get(), fetch).await?;
        console.result(&json!({"pending": pending}), || listing(&pending))?;
        if has_more {
            console.info(&format!("only the first {} are listed; raise --limit", self.limit));
        }
        let first = |kind| pending.iter().find(|one| one.kind == kind).map(|one| hints::path(&one.graph, &one.id));
        if let Some(path) = first(PendingKind::Approval) {
            console.hint(&format!("  approve:      antfarm node approve {path}"));
        }
        if let Some(path) = first(PendingKind::Decision) {
            console.hint(&format!("  decide:       antfarm node explain {path}"));
        }
        Ok(Exit::Done)
    }
}

fn listing(pending: &[PendingView]) -> String {
    if pending.is_empty() {
        return "nothing is pending\n".to_owned();
    }
    let mut table = Table::new(&["node", "kind", "run", "tokens", "deadline", "prompt"]);
    for one in pending {
        table.row([
            format!("{}/{}", one.graph, one.id),
            one.kind.to_string(),
            one.run.to_string(),
            or_dash((!one.tokens.is_empty()).then(|| one.tokens.join(","))),
            or_dash(one.deadline.as_ref()),
            table::shortened(&one.prompt, 100),
        ]);
    }
    table.render()
}
