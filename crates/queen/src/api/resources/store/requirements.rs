//! Checks that the cluster can run a graph with files, before the graph or its schedule is proposed.

use antfarm_model::{Fault, FeatureLevel, GraphDefinition, Name};
use antfarm_scheduler::{Forager, Refusal, Rule, State};

use crate::api::Api;
use crate::api::http::problem::{Kind, Problem};
use crate::api::resources::graphs::requests::why_node_waits;

/// The first node with `outputs`, also in its sub-graph. A graph needs the store only if it has one, because
/// every input is an output.
pub(crate) fn first_producer(graph: &GraphDefinition) -> Option<Name> {
    let producer = graph.nodes.iter().find(|node| {
        node.files.as_ref().is_some_and(|files| !files.outputs.is_empty())
            || node.sub_graph().is_some_and(|graph| graph.uses_store)
    });
    producer.map(|node| node.id.clone())
}

impl Api {
    /// Fails below the feature level of files. Runs on the leader.
    pub(crate) async fn require_files_level(&self) -> Result<(), Problem> {
        self.require_level(Rule::Files.since(), "files").await
    }

    /// Fails if the cluster is below the level that `feature` needs.
    pub(crate) async fn require_level(&self, needed: FeatureLevel, feature: &str) -> Result<(), Problem> {
        let level = || self.shared.replica.read(State::feature_level);
        if level() < needed {
            // A new leader may not have applied the upgrade yet.
            self.shared.replica.read_index().await.map_err(|_| Problem::no_leader())?;
        }
        let current = level();
        if current < needed {
            let refusal = Refusal::UpgradeRequired { needed, current };
            return Err(Problem::new(Kind::FeatureLevelTooLow, format!("cannot use {feature} yet: {refusal}")));
        }
        Ok(())
    }

    /// Fails if this queen has no store for the outputs of `producer`.
    pub(crate) fn require_store(&self, producer: &Name) -> Result<(), Problem> {
        match self.shared.store.get() {
            Some(_) => Ok(()),
            None => Err(self.no_store(&format!("the node {producer} has outputs, which need an object store"))),
        }
    }

    pub(super) fn no_store(&self, need: &str) -> Problem {
        let member = self.shared.config.id;
        Problem::new(
            Kind::NoStore,
            format!("{need}, but queen {member} has none: set store.url on every queen and forager"),
        )
    }

    /// A warning if `producer` would wait because no forager has found the cluster's store.
    pub(crate) fn store_warning(&self, producer: &Name) -> Option<Fault> {
        let message = "no forager has the cluster's store, so the node waits; set store.url on a forager, and check \
                       `antfarm store status`";
        let message = self.shared.replica.read(|state| {
            let has_store =
                |it: &Forager| state.forager_store(it.no).is_some_and(|it| Some(it) == state.store_marker());
            why_node_waits(state, has_store, || message.to_owned())
        })?;
        Some(Fault { path: format!("nodes.{producer}.outputs"), position: None, message })
    }
}
