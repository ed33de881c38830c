//! Names or downloads the outputs of a graph that `antfarm dev --exec` ran, before its cluster stops.

use std::path::Path;

use antfarm_client::Client;
use antfarm_model::{FilePath, GraphDefinition};
use anyhow::Context;

use crate::console::Console;
use crate::download::Download;
use crate::download::producers::producers;
use crate::download::target::Target;
use crate::interrupts::Interrupts;
use crate::output::words;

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
        let stored = if graph.uses_store() { producers(graph.id.as_str(), client).await? } else { Vec::new() };
        let (producers, graph): (Vec<String>, _) = (stored.into_iter().map(|it| it.id).collect(), graph.id.as_str());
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
