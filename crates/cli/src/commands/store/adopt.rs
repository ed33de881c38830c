//! `antfarm store adopt`: makes the leader's store the cluster's store.

use antfarm_client::api::ProblemType;
use antfarm_client::views::Adoption;
use antfarm_client::{Client, ClientError};
use clap::Args;

use crate::console::Console;
use crate::exit::Exit;
use crate::output::words::{count, or_dash};
use crate::table;

/// Make the leader's store the cluster's store
///
/// Use this after pointing `store.url` at an empty store or a copy on purpose. It writes a new marker there, and copies nothing:
/// outputs, logs and history that are only in the previous store are gone for this cluster. The command says what that
/// is. It refuses while other queens or foragers still see the previous store, and it refuses an incomplete copy.
///
/// Nothing is deleted. To undo it, point `store.url` at the previous store, and adopt that.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../../help/store-adopt.txt"))]
pub(super) struct Adopt {
    /// Print what would be lost, and change nothing
    #[arg(long)]
    dry_run: bool,
    /// Adopt it even if other queens or foragers still see the cluster's store, or if it is an incomplete copy
    #[arg(long, conflicts_with = "dry_run")]
    force: bool,
}

impl Adopt {
    pub(super) async fn run(&self, client: &Client, console: &Console) -> anyhow::Result<Exit> {
        let preview = client.preview_adoption().await;
        if self.dry_run {
            let preview = preview?;
            console.result(&preview, || describe(&preview) + "nothing was changed\n")?;
            return Ok(Exit::Done);
        }
        // Older queens have no preview, and no refusal to overrule.
        let is_old = preview.as_ref().is_err_and(|error: &ClientError| error.is_problem(ProblemType::MethodNotAllowed));
        if let Ok(preview) = &preview {
            console.info(describe(preview).trim_end());
        }
        let store =
            if self.force && !is_old { client.adopt_store_by_force().await? } else { client.adopt_store().await? };
        console.result(&store, || format!("the cluster's store is now {}\n", or_dash(store.url.as_ref())))?;
        console.hint("`antfarm store status` shows which foragers have found it");
        Ok(Exit::Done)
    }
}

fn describe(adoption: &Adoption) -> String {
    let Adoption { seen_by, lost_graphs, lost_datasets, lost_backups, loses_archive, regains_archive, .. } = adoption;
    let lost = [
        (*lost_graphs > 0).then(|| format!("the outputs of {}", count(*lost_graphs, "graph"))),
        (*lost_datasets > 0).then(|| count(*lost_datasets, "dataset")),
        (*lost_backups > 0).then(|| count(*lost_backups, "automatic backup")),
        loses_archive.then(|| "the archive".to_owned()),
    ];
    let lost: Vec<String> = lost.into_iter().flatten().collect();
    let lines = [
        Some(format!(
            "the leader's store lacks: {}",
            if lost.is_empty() { "nothing".to_owned() } else { lost.join(", ") }
        )),
        regains_archive.then(|| "it has an older archive, which would replace the current one".to_owned()),
        (!seen_by.is_empty()).then(|| format!("the cluster's store is still seen by: {}", seen_by.join(", "))),
    ];
    table::lines(lines.into_iter().flatten())
}
