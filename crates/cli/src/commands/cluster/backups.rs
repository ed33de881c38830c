//! `antfarm cluster backups`: lists the automatic backups.

use std::path::PathBuf;

use antfarm_client::view;
use antfarm_client::views::{self, Backup};
use antfarm_model::Span;
use clap::Args;

use super::backup_source::{list, open_configured};
use super::offline;
use crate::cli::Global;
use crate::console::Console;
use crate::exit::Exit;
use crate::output::words::or_dash;
use crate::table::{self, Table};
use crate::{connection, daemon};

/// List the automatic backups
///
/// Shows the backups that were read back and loaded, by cluster and newest first. The leader takes them if its
/// configuration has `backup.every`.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../../help/cluster-backups.txt"))]
pub(super) struct Backups {
    /// Read the store that this queen's configuration names; needs no running cluster
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
}

impl Backups {
    pub(super) fn run(&self, global: &Global, console: &Console) -> anyhow::Result<Exit> {
        let Some(config) = &self.config else {
            return connection::with(global, async |client| print(&client.list_backups().await?, console));
        };
        let (_, options) = offline::read_config(config, &[])?;
        daemon::block_on(async {
            let store = open_configured(&options)?;
            let found = view!(views::Backups {
                url: Some(store.url().to_owned()),
                every_ms: options.backup_every.map(|every| every.0),
                keep: options.backups_kept(),
                backups: list(&store).await?,
            });
            print(&found, console)
        })
    }
}

fn print(list: &views::Backups, console: &Console) -> anyhow::Result<Exit> {
    console.result(list, || describe(list))?;
    Ok(Exit::Done)
}

fn describe(list: &views::Backups) -> String {
    let schedule = match list.every_ms {
        Some(every) => format!("every {}, keeping {}", Span(every), list.keep),
        None => "off; set backup.every on all queens".to_owned(),
    };
    let mut fields = vec![("automatic", schedule), ("store", or_dash(list.url.as_ref()))];
    fields.extend(list.cluster_uid.clone().map(|uid| ("this cluster", uid)));
    fields.extend(list.error.clone().map(|error| ("latest error", error)));
    let backups = if list.backups.is_empty() { "no backups\n".to_owned() } else { render(&list.backups) };
    let is_inherited = list.cluster_uid.is_some() && !list.backups.is_empty() && list.newest().is_none();
    let note =
        if is_inherited { "\nthis cluster has no backup yet; these are of earlier or other clusters\n" } else { "" };
    format!("{}\n{backups}{note}", table::fields(&fields))
}

pub(super) fn render(backups: &[Backup]) -> String {
    let mut table = Table::new(&["cluster", "taken", "graphs", "open", "foragers", "bytes", "confirmed", "url"]);
    for backup in backups {
        table.row([
            or_dash(backup.cluster_id.as_ref()) + if backup.looks_accidental(backups) { " (empty?)" } else { "" },
            backup.taken_at.clone().unwrap_or_else(|| "unknown: damaged receipt".to_owned()),
            or_dash(backup.graphs.as_ref()),
            or_dash(backup.open_graphs.as_ref()),
            or_dash(backup.foragers.as_ref()),
            backup.bytes.to_string(),
            if backup.confirmed { "yes" } else { "no" }.to_owned(),
            backup.url.clone(),
        ]);
    }
    let note = "\n(empty?): no forager joined this cluster, so its queens probably started without their data\n";
    table.render() + if backups.iter().any(|backup| backup.looks_accidental(backups)) { note } else { "" }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_restored_cluster_says_that_the_listed_backups_are_not_its_own() {
        let backups = vec![view!(Backup { cluster_uid: "old".to_owned() })];
        let of =
            |uid: &str| describe(&view!(views::Backups { cluster_uid: Some(uid.into()), backups: backups.clone() }));
        assert!(of("new").contains("this cluster has no backup yet"), "{}", of("new"));
        assert!(!of("old").contains("no backup yet"), "{}", of("old"));
    }
}
