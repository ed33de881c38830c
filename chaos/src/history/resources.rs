//! The resources that the leader allocated, and those that programs were given.

use std::collections::BTreeMap;

use antfarm_model::Resources;
use serde::{Deserialize, Serialize};

use super::attempt::AttemptName;
use super::evidence::Evidence;
use super::ledger::Line;
use super::record::What;
use crate::work::resources::default_request;

/// A forager in the leader's state, right after it was assigned attempts with a request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Allocation {
    pub(crate) forager: String,
    /// Its capacity. There are two if it changed together with the assignment.
    pub(crate) capacities: Vec<Resources>,
    /// Its open attempts with a request, without the new ones.
    pub(crate) earlier: Vec<AttemptName>,
    pub(crate) assigned: Vec<AttemptName>,
    /// The slots that the last new attempt and all open attempts before it take, with or without a request.
    pub(crate) slots: usize,
    /// The reservation that named it both before and after the assignment.
    pub(crate) reserved: Option<Reserved>,
}

/// An instance for which a forager keeps resources free.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Reserved {
    pub(crate) graph: String,
    pub(crate) node: String,
    pub(crate) instance: u32,
    /// The log index at which the forager was named.
    pub(crate) since: u64,
}

/// What a program found in its environment.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Grant {
    /// The revision of `[resources]` in the forager process that started it.
    pub(crate) revision: u32,
    pub(crate) cpus: Option<u64>,
    pub(crate) gpus: Vec<String>,
}

/// The start of a program, with the `Start` lines of the other programs that ran on its host at that time.
pub(crate) struct GrantedStart<'a> {
    pub(crate) line: &'a Line,
    pub(crate) grant: &'a Grant,
    pub(crate) beside: Vec<&'a Line>,
}

impl Evidence {
    /// A node's request, derived from the workload. Empty if it has none.
    pub(crate) fn request(&self, graph: &str, node: &str) -> Resources {
        let plain = self.graphs.get(graph).and_then(|graph| graph.node(node)).map(|node| &node.resources);
        let own = plain.or_else(|| self.step(graph, node).map(|step| &step.flow.resources));
        own.zip(self.tool(graph, node)).map_or_default(|(own, tool)| own.or(&default_request(tool.name())))
    }

    /// What the requests of these graphs' nodes leave of a capacity.
    pub(crate) fn left_of<'a>(
        &self,
        capacity: &Resources,
        nodes: impl Iterator<Item = (&'a String, &'a String)>,
    ) -> Resources {
        nodes.fold(capacity.clone(), |left, (graph, node)| left.minus(&self.request(graph, node)))
    }

    pub(crate) fn allocations(&self) -> impl Iterator<Item = &Allocation> {
        self.records.iter().filter_map(|record| if let What::Allocation(it) = &record.what { Some(it) } else { None })
    }

    /// The starts of programs in a run with resources. A program runs from its first ledger line to its last.
    pub(crate) fn granted_starts(&self) -> Vec<GrantedStart<'_>> {
        let lines = || self.ledger.iter().enumerate().skip_while(|(_, line)| line.grant.is_none());
        let last: BTreeMap<_, _> = lines().map(|(position, line)| ((line.fence, line.instance()), position)).collect();
        let (mut running, mut starts) = (Vec::<&Line>::new(), Vec::new());
        for (position, line) in lines() {
            let Some(grant) = &line.grant else { continue };
            running.retain(|other| last[&(other.fence, other.instance())] > position);
            let beside = running.iter().copied().filter(|other| other.forager == line.forager).collect();
            starts.push(GrantedStart { line, grant, beside });
            running.push(line);
        }
        starts
    }
}

impl Allocation {
    /// The new attempts that do not fit beside the other open ones and the amounts that are `kept` free.
    pub(crate) fn excess(&self, evidence: &Evidence, kept: &Resources) -> impl Iterator<Item = &AttemptName> {
        self.assigned.iter().filter(move |new| {
            let others = self.earlier.iter().chain(self.assigned.iter().take_while(|other| other != new));
            let left = |capacity| evidence.left_of(capacity, others.clone().map(|it| (&it.graph, &it.node)));
            let request = evidence.request(&new.graph, &new.node);
            !self.capacities.iter().any(|capacity| request.fits(&left(capacity).minus(kept)))
        })
    }
}
