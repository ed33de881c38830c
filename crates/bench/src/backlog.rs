//! Submits a backlog of nodes that never run, because no forager has their tool.

use antfarm_cli_support::console::Console;
use antfarm_client::Client;
use antfarm_client::views::ToolDefinition;
use antfarm_model::{CostClass, Manifest, Name};
use anyhow::Context;

use super::core::linked;

/// The number of nodes in each backlog graph.
const NODES_PER_GRAPH: u32 = 10_000;
const UNSERVED_TOOL: &str = "nobodys";

/// Submits backlog graphs with `nodes` nodes in total.
pub(super) async fn submit(client: &Client, nodes: u32, console: &Console) -> anyhow::Result<()> {
    let name = Name::new(UNSERVED_TOOL).context("it has the form of a name")?;
    client.define_tool(&ToolDefinition::new(&Manifest::new(name, CostClass::Io), None)).await?;
    for graph in 0..nodes.div_ceil(NODES_PER_GRAPH) {
        let before = graph * NODES_PER_GRAPH;
        console.progress(&format!("{before} of {nodes} nodes submitted"));
        client
            .submit_graph(linked(graph, NODES_PER_GRAPH.min(nodes - before), UNSERVED_TOOL), "application/x-ndjson")
            .await?;
    }
    Ok(())
}
