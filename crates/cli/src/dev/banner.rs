//! Prints the addresses, pids and logs of a development cluster.

use antfarm_cli_support::cluster_dir::quoted;
use antfarm_cli_support::local_cluster::child::Spec;
use antfarm_cli_support::local_cluster::layout::Layout;
use serde_json::{Value, json};

use crate::console::Console;
use crate::input::tools_file::Tool;
use crate::table::Table;
use antfarm_cli_support::local_cluster::supervise::Pids;

use crate::output::words::{count, or_dash};

/// The processes and layout of a development cluster.
pub(super) struct Cluster<'a> {
    pub(super) layout: &'a Layout,
    pub(super) queens: &'a [Spec],
    pub(super) foragers: &'a [Spec],
    pub(super) pids: &'a Pids,
}

impl Cluster<'_> {
    /// Prints the overview: as the command's result if `is_result`, and otherwise to standard error.
    pub(super) fn announce(&self, console: &Console, is_result: bool) -> anyhow::Result<()> {
        let (table, dir, dashboard) = (self.table(), self.layout.dir.display(), self.dashboard());
        let text = format!("{table}data and logs are in {dir}\nthe dashboard is at {dashboard}\n{}", self.hint());
        if is_result {
            return console.result(&self.document(), || text);
        }
        console.info(text.trim_end());
        Ok(())
    }

    /// Prints one line to standard error in place of the overview.
    pub(super) fn announce_briefly(&self, console: &Console) {
        let (queens, foragers) = (self.layout.queens, count(self.layout.foragers.into(), "forager"));
        console.info(&format!("started {queens} queens and {foragers}; the dashboard is at {}", self.dashboard()));
    }

    fn dashboard(&self) -> String {
        format!("{}/", self.layout.url(1))
    }

    fn table(&self) -> String {
        let mut table = Table::new(&["name", "pid", "http", "raft", "log"]);
        let pid = |spec: &Spec| or_dash(self.pids.of(&spec.name));
        let log = |spec: &Spec| spec.log.display().to_string();
        for (spec, queen) in self.queens.iter().zip(1..) {
            table.row([spec.name.clone(), pid(spec), self.layout.url(queen), self.layout.raft(queen), log(spec)]);
        }
        for spec in self.foragers {
            table.row([spec.name.clone(), pid(spec), "-".to_owned(), "-".to_owned(), log(spec)]);
        }
        table.render()
    }

    /// A hint on how to connect other commands to this cluster. Empty if the default addresses work.
    fn hint(&self) -> String {
        if self.layout.secure {
            let file = quoted(&self.layout.files().client_env().to_string_lossy());
            return format!("other commands find it after: . {file}\n");
        }
        if self.layout.base_port == 7100 && self.layout.queens <= 3 {
            return String::new();
        }
        format!("other commands find it with: export ANTFARM_SERVER={}\n", self.layout.urls().join(","))
    }

    fn document(&self) -> Value {
        let child = |spec: &Spec| json!({"name": spec.name, "pid": self.pids.of(&spec.name), "log": spec.log, "config": spec.config});
        let queens = self.queens.iter().zip(1..).map(|(spec, queen)| {
            let mut child = child(spec);
            child["id"] = queen.into();
            child["http"] = self.layout.url(queen).into();
            child["raft"] = self.layout.raft(queen).into();
            child
        });
        let queens: Vec<Value> = queens.collect();
        let foragers: Vec<Value> = self.foragers.iter().map(child).collect();
        let mut document =
            json!({"dir": self.layout.dir, "dashboard": self.dashboard(), "queens": queens, "foragers": foragers});
        if self.layout.secure {
            document["client_env"] = json!(self.layout.files().client_env());
        }
        document
    }
}

/// Lists the tools of `--tools` on standard error. Scripts wait for this line, so declare the tools first.
pub(super) fn announce_tools(tools: &[Tool], console: &Console) {
    let names: Vec<&str> = tools.iter().map(|tool| tool.manifest.name.as_str()).collect();
    if !names.is_empty() {
        console.info(&format!("tools: {}", names.join(", ")));
    }
}
