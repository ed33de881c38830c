//! The released watch, which keeps a released view beside the current one.

use antfarm_api::views::{GraphFlow, GraphView};

use super::{Submitted, convert};
use crate::client::Client;
use crate::error::ClientError;
use crate::graph_watch::{Seen, Watch};

/// The current state of a graph and its stream of events.
#[derive(Debug)]
#[deprecated(since = "0.3.0", note = "use `Watch`")]
pub struct GraphWatch {
    watch: Watch,
    graph: GraphView,
    flow: GraphFlow,
    /// The log index of the read that `graph` and `flow` were converted from.
    index: u64,
}

impl Client {
    /// Watches a graph, starting from its current state.
    ///
    /// # Errors
    /// If the graph does not exist, or no leader responds.
    #[deprecated(since = "0.3.0", note = "use `watch`")]
    pub async fn watch_graph(&self, id: &str) -> Result<GraphWatch, ClientError> {
        self.watch(id).await.map(GraphWatch::new)
    }

    /// Watches a graph, starting from the response to its submission.
    #[deprecated(since = "0.3.0", note = "use `watch_submission`")]
    pub fn watch_submitted(&self, submitted: Submitted) -> GraphWatch {
        let Submitted { graph, index, .. } = submitted;
        GraphWatch::new(Watch::new(self.clone(), convert(&graph), index))
    }
}

impl GraphWatch {
    fn new(watch: Watch) -> Self {
        Self { graph: convert(watch.graph()), flow: convert(&watch.graph().flow), index: watch.index, watch }
    }

    /// The graph's state, including every event returned so far.
    pub fn graph(&self) -> &GraphView {
        &self.graph
    }

    /// The graph's approvals and clean-up at its last read. After [`Client::watch_submitted`], this is empty until the
    /// first read.
    pub fn flow(&self) -> &GraphFlow {
        &self.flow
    }

    /// Like [`Watch::next`].
    pub async fn next(&mut self) -> Result<Option<Seen>, ClientError> {
        let seen = self.watch.next().await;
        let graph = self.watch.graph();
        if self.index == self.watch.index && !matches!(seen, Ok(Some(Seen::Gap))) {
            self.graph.nodes = graph.nodes;
        } else {
            (self.graph, self.flow, self.index) = (convert(graph), convert(&graph.flow), self.watch.index);
        }
        seen
    }

    /// Like [`Watch::ended`].
    pub async fn ended(self) -> Result<GraphView, ClientError> {
        self.watch.ended().await.map(|graph| convert(&graph))
    }
}
