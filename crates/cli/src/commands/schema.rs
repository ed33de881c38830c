//! `antfarm schema`: prints the JSON Schema of graph or schedule files.

use antfarm_model::document::{GRAPH_SCHEMA, schedule_schema};
use clap::{Args, ValueEnum};

use crate::console::Console;
use crate::exit::Exit;

/// Print the JSON Schema of graph or schedule files
///
/// Editors use it to complete and validate YAML and JSON. Queens serve the graph schema at /graph.schema.json.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../help/schema.txt"))]
pub(crate) struct Schema {
    /// The kind of file
    #[arg(value_enum, default_value_t = Kind::Graph)]
    kind: Kind,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum Kind {
    Graph,
    Schedule,
}

impl Schema {
    pub(crate) fn run(&self, console: &Console) -> anyhow::Result<Exit> {
        match self.kind {
            Kind::Graph => console.print_verbatim(GRAPH_SCHEMA)?,
            Kind::Schedule => console.print_verbatim(&schedule_schema())?,
        }
        Ok(Exit::Done)
    }
}
