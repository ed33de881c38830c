//! `Retry` with a new document: replaces a finished graph by its next revision.
//!
//! The new record is a function of the old one and the command, so a replica prepares it outside the state lock.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use antfarm_model::{GraphNo, Manifest, Name, NodeNo};

use super::draft::Content;
use super::retry::{named, reset};
use super::{Answer, Step};
use crate::command::{NewRevision, Refusal, RetryCommand};
use crate::machine::State;
use crate::state::{
    Carried, CompileChild, GraphRecord, GraphState, Instance, InstanceId, Outline, Reply, RetryPlan, Revision, Shape,
    Starts, ToolUse,
};
use crate::storage::decode_graph;

/// All of the state that the plan of a retry depends on. It is cheap to take, so planning needs no lock.
#[derive(Debug, Clone)]
pub struct RetryBasis {
    pub(crate) graph: Arc<GraphRecord>,
    pub(crate) level: antfarm_model::FeatureLevel,
    /// Whether the graph is from before a restore.
    pub(crate) is_restored: bool,
    tools: BTreeMap<Name, ToolUse>,
}

/// A revision with its plan.
#[derive(Debug)]
pub(crate) struct Revised {
    pub(crate) carried: Carried,
    pub(crate) plan: RetryPlan,
    /// The irrevocable nodes that may have had their effect and could run again, by their old numbers.
    pub(crate) repeats: BTreeSet<NodeNo>,
    /// The approvals that the revision removes, weakens or reuses, by their old numbers.
    pub(crate) bypassed: BTreeSet<NodeNo>,
}

/// A revision whose instances are reset, or the reason why it is refused.
#[derive(Debug)]
pub(crate) struct Prepared {
    basis: RetryBasis,
    command: RetryCommand,
    digest: Option<[u8; 32]>,
    revised: Result<Revised, Refusal>,
}

impl State {
    /// The basis for planning a retry of a graph. O(tools).
    #[doc(hidden)]
    pub fn retry_basis(&self, graph: GraphNo) -> Option<RetryBasis> {
        let names = self.manifests().map(|manifest| manifest.name.clone()).chain([Manifest::shell().name]);
        Some(RetryBasis {
            graph: Arc::clone(self.core.graphs.get(&graph)?),
            level: self.feature_level(),
            is_restored: self.is_from_backup(graph),
            tools: names.filter_map(|name| self.new_tool_use(name.as_str()).map(|used| (name, used))).collect(),
        })
    }
}

impl RetryBasis {
    /// The graph as it is.
    pub fn graph(&self) -> &GraphRecord {
        &self.graph
    }

    pub(crate) fn revise(
        &self,
        outline: Outline,
        (from, bypass_approvals): (&[NodeNo], bool),
        compile: &mut CompileChild<'_>,
    ) -> Result<Revised, Refusal> {
        let old = &*self.graph;
        let shape = outline.using(|name| self.tools.get(name).cloned()).map_err(Refusal::UnknownTools)?;
        if shape.graph().id != old.shape.graph().id {
            return Err(Refusal::GraphConflict(shape.graph().id.clone()));
        }
        let is_new_code = shape.bundle() != old.shape.bundle();
        let mut carried = Carried::new(old, shape, compile);
        let from = from.iter().filter_map(|node| carried.moves.nodes.forward(node.0).map(NodeNo));
        carried.starts.extend(Starts::requested(&carried.record.shape, from));
        let mut plan = carried.record.retry_plan(&carried.starts, self.level);
        let mut bypassed = std::mem::take(&mut carried.weakened);
        for node in carried.record.reused_approvals(&plan, &carried.changed, is_new_code) {
            // Asking again inside a finished child would discard the results of everything that follows its parent.
            if bypass_approvals || carried.record.shape.options(node).approval().is_none() {
                bypassed.extend(carried.moves.nodes.back(node.0).map(NodeNo));
            } else {
                carried.starts.asks.insert(node);
            }
        }
        if !carried.starts.asks.is_empty() {
            plan = carried.record.retry_plan(&carried.starts, self.level);
        }
        Ok(Revised { repeats: self.repeats(&carried, &plan), carried, plan, bypassed })
    }

    /// A node that is removed or stops being irrevocable counts too. It may be back under another name, and no later
    /// retry would know that it needs confirmation.
    fn repeats(&self, carried: &Carried, plan: &RetryPlan) -> BTreeSet<NodeNo> {
        let (old, new) = (&*self.graph, &carried.record);
        let irrevocable = plan.nodes.iter().filter(|planned| new.shape.is_irrevocable(planned.node));
        let scopes: BTreeMap<_, _> = irrevocable.map(|planned| (planned.node, &planned.scope)).collect();
        let is_kept = |id: InstanceId| {
            let (instance, scope) = (new.instance(id.node, id.index), scopes.get(&id.node));
            new.shape.is_irrevocable(id.node)
                && instance.is_some_and(|one| scope.is_none_or(|scope| !scope.includes(id.index, one)))
        };
        let may_repeat = |id: InstanceId| {
            let has_run =
                self.is_restored || old.instance(id.node, id.index).is_some_and(Instance::may_have_taken_effect);
            has_run && !carried.moves.forward(id).is_some_and(is_kept)
        };
        let is_irrevocable = |node: &NodeNo| {
            old.shape.is_irrevocable(*node)
                || carried.moves.nodes.forward(node.0).is_some_and(|now| new.shape.is_irrevocable(NodeNo(now)))
        };
        let nodes = old.shape.nodes().map(|(node, _)| node).filter(is_irrevocable);
        nodes.filter(|node| old.all_of(*node).iter().any(may_repeat)).collect()
    }

    /// Plans the revision with the children that the leader has logged, and resets its instances.
    pub(crate) fn prepare(self, command: &RetryCommand, content: Result<Content, Refusal>) -> Prepared {
        let (digest, bypass) = (
            content.as_ref().ok().map(|it| it.digest),
            command.revision.as_ref().is_some_and(|it| it.bypass_approvals),
        );
        let revised = content.and_then(|Content { outline, children, .. }| {
            let mut logged = children.into_iter();
            let mut compile = |_: &GraphRecord, _, same: Option<&Arc<[u8]>>| {
                let encoded = same.cloned().or_else(|| logged.next()?)?;
                decode_graph(&encoded).ok().map(|definition| (encoded, definition))
            };
            let mut revised = self.revise(outline, (&command.from, bypass), &mut compile)?;
            if !revised.repeats.is_empty() && !command.repeat_irrevocable {
                let (first, count) = named(&self.graph.shape, &revised.repeats);
                return Err(Refusal::RepeatsIrrevocable { first, count });
            }
            if !revised.bypassed.is_empty() && !bypass {
                let (first, count) = named(&self.graph.shape, &revised.bypassed);
                return Err(Refusal::BypassesApprovals { first, count });
            }
            reset(&mut revised.carried.record, &revised.plan, true, self.is_restored);
            Ok(revised)
        });
        Prepared { basis: self, command: command.clone(), digest, revised }
    }
}

impl Prepared {
    fn is_for(&self, basis: &RetryBasis, command: &RetryCommand) -> bool {
        let RetryBasis { graph, level, is_restored, tools } = &self.basis;
        Arc::ptr_eq(graph, &basis.graph)
            && (level, is_restored, tools) == (&basis.level, &basis.is_restored, &basis.tools)
            && self.command == *command
    }
}

impl Step<'_> {
    pub(super) fn revise_graph(&mut self, command: &RetryCommand, revision: &NewRevision) -> Answer {
        let parts = self.take_parts(&revision.source)?;
        let basis = self.state.retry_basis(command.graph).ok_or(Refusal::UnknownGraph)?;
        let Prepared { basis, digest, revised, .. } = match self.drafts.take_revision(&parts) {
            Some(prepared) if prepared.is_for(&basis, command) => prepared,
            Some(_) | None => basis.prepare(command, self.decode(parts)),
        };
        let old = basis.graph;
        let checked = self.check_revision(&old, command, digest.as_ref()).and_then(|is_new| match &revised {
            Ok(revised) if is_new => self.check_files(&revised.carried.record.shape).map(|()| true),
            Err(refusal) if is_new => Err(refusal.clone()),
            Ok(_) | Err(_) => Ok(false),
        });
        let (Revised { carried, plan, .. }, digest) = match (checked, revised, digest) {
            (Ok(true), Ok(revised), Some(digest)) => (revised, digest),
            (checked, revised, _) => {
                self.state.garbage.keep(revised.ok());
                return checked.map(|_| Reply::Retried { new: false });
            }
        };
        let Carried { mut record, moves, starts, changed, .. } = carried;
        record.revisions.push(Arc::new(Revision {
            run: old.run.saturating_add(1),
            at: self.wall(),
            by: Arc::clone(&revision.by),
            token: self.author.clone(),
            digest,
            former_bundle: old.shape.bundle(),
            first_fence: self.fence(),
            moves,
        }));
        record.item_keys |= !has_computed_lists(&old.shape) && self.state.gives_item_keys(&record.shape);
        self.use_tools_and_bundle(&record.shape);
        self.state.core.graphs.insert(old.no, Arc::new(record));
        self.release_tools_and_bundle(&old.shape);
        self.begin_run(old.no, &plan);
        self.finish_graph(old.no);
        self.state.garbage.keep((old, plan, starts, changed));
        Ok(Reply::Retried { new: true })
    }

    /// Whether the command starts a run. A copy of one that has been applied does not.
    fn check_revision(
        &self,
        old: &GraphRecord,
        command: &RetryCommand,
        digest: Option<&[u8; 32]>,
    ) -> Result<bool, Refusal> {
        if command.run < old.run {
            return old.check_repeated_revision(command.run, digest).map(|()| false);
        }
        let is_idle = old.state() == GraphState::Succeeded && command.from.is_empty();
        self.state.check_retry(command.graph, command.run, &command.from)?;
        if is_idle && digest == Some(old.current_digest()) {
            return Ok(false);
        }
        if old.revision() < Revision::MAX { Ok(true) } else { Err(Refusal::TooManyRevisions(Revision::MAX)) }
    }
}

impl GraphRecord {
    /// Succeeds if the run after `run` began with this document.
    #[doc(hidden)]
    pub fn check_repeated_revision(&self, run: u32, digest: Option<&[u8; 32]>) -> Result<(), Refusal> {
        let is_same = self.revisions.iter().any(|it| it.run.checked_sub(1) == Some(run) && Some(&it.digest) == digest);
        if is_same { Ok(()) } else { Err(Refusal::RunSuperseded { planned: run, current: self.run }) }
    }
}

/// Whether the graph may have given out keys for the items of a list that comes from a result.
fn has_computed_lists(shape: &Shape) -> bool {
    shape.has_sub_graph() || shape.controls().keys().any(|node| shape.expands(*node))
}
