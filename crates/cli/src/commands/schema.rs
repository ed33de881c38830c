//! `antfarm schema`: prints the JSON Schema of graph files.

use antfarm_model::document::GRAPH_SCHEMA;
use clap::Args;

use crate::console::Console;
use crate::exit::Exit;

/// Print the JSON Schema of graph files
///
/// Editors use it to complete and validate graphs in YAML and JSON. Queens serve it at /graph.schema.json.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../help/schema.txt"))]
pub(crate) struct Schema {}

impl Schema {
    pub(crate) fn run(console: &Console) -> anyhow::Result<Exit> {
        console.print_verbatim(GRAPH_SCHEMA)?;
        Ok(Exit::Done)
    }
}
