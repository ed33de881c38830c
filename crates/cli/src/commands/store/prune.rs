//! `antfarm store prune`: previews and deletes the objects that other clusters left in the store.

use antfarm_client::Client;
use antfarm_client::views::NamespaceView;
use antfarm_model::Namespace;
use clap::Args;
use serde_json::json;

use crate::console::Console;
use crate::exit::{Exit, Stop};
use crate::output::words::{self, or_dash};
use crate::table::Table;

/// Delete the objects that another cluster left in the store
///
/// A cluster deletes only the objects that it wrote, so a restored cluster leaves those of its predecessor. This command
/// deletes them, except backups and the objects of graphs that this cluster or a backup still needs.
/// Without --yes it only shows what it would delete.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../../help/store-prune.txt"))]
pub(super) struct Prune {
    /// The other cluster's namespace; required with --yes if there are several
    #[arg(long, value_name = "ID")]
    from: Option<Namespace>,
    /// Delete the objects; this cannot be undone
    #[arg(long)]
    yes: bool,
    /// Delete them even if that cluster, or another copy of it, was running in the last 10 minutes
    #[arg(long, requires = "yes")]
    force: bool,
}

impl Prune {
    pub(super) async fn run(&self, client: &Client, console: &Console) -> anyhow::Result<Exit> {
        let chosen = self.choose(client.inherited().await?.namespaces)?;
        match &chosen[..] {
            [only] if self.yes => {
                let deleted = client.prune_store(&only.id, self.force).await?;
                console.result(&json!({"deleted": true, "namespaces": [&deleted]}), || confirmation(&deleted))?;
            }
            chosen => {
                console.result(&json!({"deleted": false, "namespaces": chosen}), || preview(chosen))?;
                for NamespaceView { id, .. } in
                    chosen.iter().filter(|namespace| !namespace.active && namespace.objects > 0)
                {
                    console.hint(&format!("nothing was deleted; to delete: antfarm store prune --from {id} --yes"));
                }
                for NamespaceView { id, .. } in chosen.iter().filter(|namespace| namespace.active) {
                    console.hint(&format!("nothing was deleted; a cluster that is still running may need {id}"));
                }
            }
        }
        Ok(Exit::Done)
    }

    /// The namespaces that the command line selects. With `--yes`, there is at most one.
    fn choose(&self, mut namespaces: Vec<NamespaceView>) -> anyhow::Result<Vec<NamespaceView>> {
        if let Some(id) = self.from.map(|id| id.to_string()) {
            namespaces.retain(|namespace| namespace.id == id);
            if namespaces.is_empty() {
                return Err(Stop::refused(format!(
                    "the store has no other cluster's namespace {id}; `antfarm store prune` lists them"
                )));
            }
        }
        if self.yes && namespaces.len() > 1 {
            return Err(Stop::usage(format!(
                "{} other clusters have used this store; choose one with --from\n{}",
                namespaces.len(),
                preview(&namespaces).trim_end()
            )));
        }
        Ok(namespaces)
    }
}

fn preview(namespaces: &[NamespaceView]) -> String {
    if namespaces.is_empty() {
        return "the store has no objects of other clusters\n".to_owned();
    }
    let mut table = Table::new(&["namespace", "would delete", "would keep", "last active"]);
    for namespace in namespaces {
        table.row([
            namespace.id.clone(),
            objects(namespace.objects, namespace.bytes),
            objects(namespace.kept_objects, namespace.kept_bytes),
            or_dash(namespace.last_active.as_ref()) + if namespace.active { " (active)" } else { "" },
        ]);
    }
    table.render()
}

fn confirmation(deleted: &NamespaceView) -> String {
    let kept = objects(deleted.kept_objects, deleted.kept_bytes);
    format!("deleted {} of {}; kept {kept}\n", objects(deleted.objects, deleted.bytes), deleted.id)
}

fn objects(count: u64, bytes: u64) -> String {
    format!("{} ({})", words::count(count, "object"), words::bytes(bytes))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_deletion_needs_exactly_one_of_the_listed_namespaces() {
        let namespace = |number| NamespaceView {
            id: Namespace([0, number]).to_string(),
            objects: 1,
            bytes: 1,
            kept_objects: 0,
            kept_bytes: 0,
            last_active: None,
            active: false,
        };
        let choose = |from: Option<u64>, yes| {
            let prune = Prune { from: from.map(|number| Namespace([0, number])), yes, force: false };
            prune.choose(vec![namespace(1), namespace(2)]).map_err(|error| Exit::of(&error))
        };
        assert_eq!(choose(None, false), Ok(vec![namespace(1), namespace(2)]));
        assert_eq!(choose(Some(2), true), Ok(vec![namespace(2)]));
        assert_eq!(choose(None, true), Err(Exit::Usage));
        assert_eq!(choose(Some(3), true), Err(Exit::Refused));
    }
}
