//! `antfarm store`: the commands for the object store that holds outputs and logs.

mod adopt;
mod prune;

use antfarm_client::api::StoreStatus;
use antfarm_client::views::{Datasets, StoreView};
use clap::{Args, Subcommand};

use crate::cli::Global;
use crate::console::Console;
use crate::exit::Exit;
use crate::output::words::{self, or_dash};
use crate::table::{self, Table};
use crate::{connection, escape};

/// Check, replace or prune the object store
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../help/store.txt"))]
pub(crate) struct Store {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    Status(Status),
    Adopt(adopt::Adopt),
    Prune(prune::Prune),
}

/// Show whether the leader and the foragers can use the store
///
/// Each process looks for the cluster's marker in its own `store.url`. Only a forager that finds it gets nodes with
/// inputs or outputs. The leader also tries a write, and a forager reports one that has failed. Also shows the bundles, which the queens hold themselves.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../help/store-status.txt"))]
struct Status;

impl Store {
    pub(crate) fn run(&self, global: &Global, console: &Console) -> anyhow::Result<Exit> {
        connection::with(global, async |client| match &self.command {
            Command::Status(Status) => {
                let store = client.check_store().await?;
                // A cluster that takes no datasets has no such line.
                let datasets = if console.json() { None } else { client.datasets().await.ok() };
                console.result(&store, || summary(&store, datasets.as_ref()))?;
                console.hint(advice(&store));
                Ok(Exit::Done)
            }
            Command::Adopt(adopt) => adopt.run(&client, console).await,
            Command::Prune(prune) => prune.run(&client, console).await,
        })
    }
}

fn summary(store: &StoreView, datasets: Option<&Datasets>) -> String {
    let (total, limit) = (words::bytes(store.bundle_bytes), words::bytes(store.bundle_limit_bytes));
    let mut fields = vec![("store", or_dash(store.url.as_ref())), ("status", phrase(&store.status))];
    if store.status() != StoreStatus::Same && !store.detail.is_empty() {
        fields.push(("detail", escape::line(&store.detail)));
    }
    fields.push(("namespace", or_dash(store.namespace.as_ref())));
    fields.push(("bundles", format!("{}, {total}; each may have {limit}", store.bundles)));
    if let Some(Datasets { count, bytes, limit_bytes, .. }) = datasets {
        let (total, limit) = (words::bytes(*bytes), words::bytes(*limit_bytes));
        fields.push(("datasets", format!("{count}, {total}; each may have {limit}")));
    }
    let mut table = Table::new(&["forager", "status", "detail"]);
    for forager in &store.foragers {
        table.row([forager.name.clone(), phrase(&forager.status), forager.detail.clone()]);
    }
    let foragers = if store.foragers.is_empty() { String::new() } else { format!("\n{}", table.render()) };
    table::fields(&fields) + &foragers
}

fn phrase(status: &str) -> String {
    match status {
        "same" => "ok",
        "different" => "not the cluster's store",
        "unconfigured" => "not configured",
        other => other,
    }
    .to_owned()
}

fn advice(store: &StoreView) -> &'static str {
    let status = store.status();
    if status == StoreStatus::Unconfigured {
        "`files` works without a store; for `outputs`, set `store.url` on all queens and foragers"
    } else if status == StoreStatus::Different {
        "check the leader's `store.url`; if you are moving the store, finish the copy; then run `antfarm store adopt`"
    } else if status == StoreStatus::Same && store.foragers.iter().any(|one| one.status() != StoreStatus::Same) {
        "only foragers whose status is ok get nodes with inputs or outputs; check `[store]` on the others"
    } else {
        ""
    }
}

#[cfg(test)]
mod tests {
    use antfarm_client::views::ForagerStoreView;
    use expect_test::expect;

    use super::*;

    #[test]
    fn the_status_names_a_forager_that_sees_another_store() {
        let forager = |name: &str, status: &str, detail: &str| ForagerStoreView {
            name: name.to_owned(),
            status: status.to_owned(),
            detail: detail.to_owned(),
        };
        let store = StoreView {
            url: Some("s3://farm".to_owned()),
            status: "same".to_owned(),
            detail: "s3://farm".to_owned(),
            namespace: Some("00ab".to_owned()),
            foragers: vec![forager("f1", "same", "s3://farm"), forager("f2", "different", "s3://other")],
            bundles: 2,
            bundle_bytes: 3_072,
            bundle_limit_bytes: 16 << 20,
        };
        expect![[r"
            store      s3://farm
            status     ok
            namespace  00ab
            bundles    2, 3.0 KiB; each may have 16.0 MiB

            FORAGER  STATUS                   DETAIL
            f1       ok                       s3://farm
            f2       not the cluster's store  s3://other
        "]]
        .assert_eq(&summary(&store, None));
        assert!(advice(&store).contains("[store]"));
    }
}
