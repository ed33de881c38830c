//! Checks that the cluster can run a graph with files, before the graph or its schedule is proposed.

use antfarm_model::{ContentDigest, FeatureLevel, GraphDefinition, Name};
use antfarm_scheduler::{Refusal, Rule, State};

use crate::api::Api;
use crate::api::http::problem::{Kind, Problem};

/// The first node with `outputs` or `keep_on_failure`, also in its sub-graph. A graph needs the store only if it has one, because
/// every input is an output.
pub(crate) fn first_producer(graph: &GraphDefinition) -> Option<Name> {
    let producer = graph.nodes.iter().find(|node| {
        node.files.as_ref().is_some_and(|files| !files.outputs.is_empty())
            || node.keeps_files()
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

    /// Fails if a schedule's node takes a dataset that the bundle does not list. For a graph, `apply` checks that.
    pub(crate) fn require_listed(
        &self,
        bundle: Option<ContentDigest>,
        taken: Vec<(Name, ContentDigest)>,
    ) -> Result<(), Problem> {
        self.shared.replica.read(|state| {
            if bundle.is_some_and(|digest| state.bundle(&digest).is_none()) {
                return Ok(()); // the command is refused, and the client then sends the bundle again
            }
            let unlisted =
                taken.into_iter().find(|(_, digest)| state.datasets_of(bundle).binary_search(digest).is_err());
            unlisted.map_or(Ok(()), |(node, _)| Err(Refusal::UnlistedDataset(node.as_str().into()).into()))
        })
    }

    pub(crate) fn no_store(&self, need: &str) -> Problem {
        let member = self.shared.config.id;
        Problem::new(
            Kind::NoStore,
            format!("{need}, but queen {member} has none: set store.url on every queen and forager"),
        )
    }
}
