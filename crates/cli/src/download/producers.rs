//! Finds the nodes of a graph that have stored outputs.

use antfarm_client::views::Node;
use antfarm_client::{Client, ClientError, Page};

use crate::pages;

/// The nodes that declare outputs and have an instance that succeeded. Those of sub-graphs come last.
pub(crate) async fn producers(graph: &str, client: &Client) -> Result<Vec<Node>, ClientError> {
    let has_stored = |node: &Node| {
        node.flow.has_outputs
            && node.instances.as_ref().map_or(node.state == "succeeded", |counts| counts.succeeded > 0)
    };
    let fetch = async |page: &Page| {
        let list = client.list_nodes(graph, None, page).await?;
        Ok((list.nodes.into_iter().filter(has_stored).collect(), list.next))
    };
    pages::all(Page { limit: Some(Page::MAX_LIMIT), ..Page::default() }, fetch).await
}
