//! Names or downloads the outputs of a graph that `antfarm dev --exec` ran, before its cluster stops.

use std::collections::BTreeSet;
use std::path::Path;

use antfarm_client::views::NodeView;
use antfarm_client::{Client, Page};
use antfarm_model::{FilePath, GraphDefinition};
use anyhow::Context;

use crate::console::Console;
use crate::download::Download;
use crate::download::target::Target;
use crate::input::graph_file::has_outputs;
use crate::interrupts::Interrupts;
use crate::output::words;
use crate::pages;

/// How many nodes a hint names at most.
const MAX_NAMED: usize = 5;

/// What to do with the outputs of each graph.
pub(super) struct Outputs<'a> {
    /// The directory of `--download`.
    pub(super) dir: Option<&'a Path>,
    pub(super) interrupts: &'a Interrupts,
}

impl Outputs<'_> {
    /// Downloads each node's outputs to `DIR/GRAPH/NODE`, or prints how to do so. Returns the nodes that have outputs.
    pub(super) async fn deliver(
        &self,
        graph: &GraphDefinition,
        client: &Client,
        console: &Console,
    ) -> anyhow::Result<Vec<String>> {
        let (producers, graph) = (producers(graph, client).await?, graph.id.as_str());
        let Some(dir) = self.dir else {
            if !producers.is_empty() {
                let named = words::listed(&producers[..producers.len().min(MAX_NAMED)], producers.len());
                console.hint(&format!("  {named} stored outputs; to get them, add --download DIR"));
            }
            return Ok(producers);
        };
        for node in &producers {
            let place =
                FilePath::new(&format!("{graph}/{node}")).with_context(|| format!("cannot save {graph}/{node}"))?;
            Target::create(dir)?.directory(&place, 0o755)?;
            let (download, to) =
                (Download { client, console, interrupts: self.interrupts, graph, node }, dir.join(place.as_str()));
            let written = download.run(&[], &to).await?;
            console.info(&format!("  downloaded {} to {}", words::files(written), to.display()));
        }
        Ok(producers)
    }
}

/// The nodes that declare outputs and have an instance that succeeded.
async fn producers(graph: &GraphDefinition, client: &Client) -> anyhow::Result<Vec<String>> {
    let declaring = graph.nodes.iter().filter(|node| has_outputs(node));
    let declaring: BTreeSet<&str> = declaring.map(|node| node.id.as_str()).collect();
    if declaring.is_empty() {
        return Ok(Vec::new());
    }
    let has_succeeded =
        |node: &NodeView| node.instances.as_ref().map_or(node.state == "succeeded", |counts| counts.succeeded > 0);
    let fetch = async |page: &Page| {
        let list = client.nodes(graph.id.as_str(), page).await?;
        let stored = list.nodes.into_iter().filter(|node| declaring.contains(&*node.id) && has_succeeded(node));
        Ok((stored.map(|node| node.id).collect(), list.next))
    };
    Ok(pages::all(Page { limit: Some(Page::MAX_LIMIT), ..Page::default() }, fetch).await?)
}
