//! `Submit` and `SubmitBatch`: add graphs atomically.

use std::collections::BTreeSet;
use std::sync::Arc;

use antfarm_model::{EffectClass, GraphNo, Manifest, Name, ToolNo};

use super::draft::{Content, Draft};
use super::work::cost;
use super::{Answer, Step};
use crate::collections::{Chunked, SharedMap};
use crate::command::{Event, GraphSource, Refusal};
use crate::levels::{Capability, Rule};
use crate::machine::State;
use crate::state::{
    Anchor, Checkpoint, GraphPhase, GraphRecord, GraphState, InstanceState, Instances, Reply, ResultIndex, Shape, Task,
    ToolUse,
};

impl Step<'_> {
    pub(super) fn submit(&mut self, source: &GraphSource) -> Answer {
        let parts = self.take_parts(source)?;
        let content = self.decode(parts)?;
        if let Some(answer) = self.check_submission(&content).transpose() {
            self.state.garbage.discard(content.shape().node_count(), content);
            return answer;
        }
        Ok(Reply::Submitted { graph: self.insert_graph(content), new: true })
    }

    pub(super) fn submit_batch(&mut self, graphs: &[Arc<[u8]>]) -> Answer {
        let (mut ids, mut new) = (BTreeSet::new(), Vec::with_capacity(graphs.len()));
        for graph in graphs {
            let content = self.decode(vec![Arc::clone(graph)])?;
            if let Some(id) = ids.replace(content.shape().graph().id.clone()) {
                return Err(Refusal::GraphConflict(id));
            }
            if self.check_submission(&content)?.is_none() {
                new.push(content);
            }
        }
        let created = new.len();
        for content in new {
            self.insert_graph(content);
        }
        Ok(Reply::BatchSubmitted { created })
    }

    pub(super) fn decode(&mut self, parts: Vec<Arc<[u8]>>) -> Result<Content, Refusal> {
        self.drafts.take(&parts).unwrap_or_else(|| Draft::read(parts)).into_content()
    }

    /// The reply to a repeated submission, or `None` if the graph is new and can be inserted.
    fn check_submission(&self, content: &Content) -> Result<Option<Reply>, Refusal> {
        if let Some(reply) = self.find_duplicate(content)? {
            return Ok(Some(reply));
        }
        self.check_files(content.shape())?;
        let unknown = content.outline.tools_without(|name| self.state.manifest(name).is_some());
        if unknown.is_empty() { Ok(None) } else { Err(Refusal::UnknownTools(unknown)) }
    }

    /// The reply to a repeated submission, or `None` if the graph's id is unused.
    fn find_duplicate(&self, content: &Content) -> Result<Option<Reply>, Refusal> {
        let id = &content.shape().graph().id;
        if let Some(existing) = self.state.graph_named(id.as_str()) {
            return if existing.has_had(&content.digest) {
                Ok(Some(Reply::Submitted { graph: existing.no, new: false }))
            } else {
                Err(Refusal::GraphConflict(id.clone()))
            };
        }
        if let Some(removed) = self.state.removed_graph(id).filter(|removed| removed.digest == content.digest) {
            return Ok(Some(Reply::Submitted { graph: removed.no, new: false }));
        }
        if self.state.is_taken(id) {
            return Err(Refusal::IdTaken(id.clone()));
        }
        Ok(None)
    }

    /// The bytes of a graph or a bundle. Removes their upload, even if it is incomplete.
    pub(super) fn take_parts(&mut self, source: &GraphSource) -> Result<Vec<Arc<[u8]>>, Refusal> {
        match source {
            GraphSource::Inline(bytes) => Ok(vec![Arc::clone(bytes)]),
            GraphSource::Uploaded { upload, parts } => {
                let kept = self.state.core.uploads.remove(upload);
                kept.and_then(|kept| kept.whole(*parts)).ok_or(Refusal::UploadIncomplete)
            }
        }
    }

    /// Inserts a checked graph. If making its root nodes ready would exceed the work budget, a task does that
    /// incrementally.
    fn insert_graph(&mut self, mut content: Content) -> GraphNo {
        let units =
            (content.ready.len() + content.later.len()) * cost::EVENT + content.roots.bucket_count() * cost::MOVE;
        let has_request = |tool: &Name| self.state.tool_resources(tool.as_str()).is_some();
        let at_once = self.can_afford(units) && !content.outline.queues_depend_on_manifests(has_request);
        if !at_once {
            content.withhold_roots(&mut self.state.garbage);
        }
        let Content { digest, outline, counts, progress, instances, ready, roots, later, gates, children: _ } = content;
        let state = &mut *self.state;
        let mut shape = outline.using(|name| state.new_tool_use(name)).expect("its tools have manifests");
        shape.set_anchor(Anchor { submitted_at: state.core.wall, ..Anchor::default() });
        let shape = Arc::new(shape);
        self.use_tools_and_bundle(&shape);
        let state = &mut *self.state;
        let no = state.core.next_graph;
        state.core.next_graph = GraphNo(no.0 + 1);
        state.index.graphs.insert(shape.graph().id.clone(), no);
        state.index.ready.add_roots(no, &shape, roots);
        let record = GraphRecord {
            no,
            submitted_at: state.core.wall,
            finished_at: None,
            digest,
            phase: GraphPhase::Running,
            stopped_by: None,
            counts,
            progress,
            instances,
            shape: Arc::clone(&shape),
            checkpoint: Checkpoint::default(),
            results: ResultIndex::default(),
            expanded: SharedMap::default(),
            gates,
            children: Chunked::default(),
            answers: SharedMap::default(),
            cleaning_up: false,
            run: 1,
            revisions: Vec::new(),
            item_keys: state.gives_item_keys(&shape),
            continuation: None,
            large_arguments: SharedMap::default(),
            submitter: self.author.clone(),
            schedule: None,
        };
        state.index.timers.set_schedule(&record);
        state.core.graphs.insert(no, Arc::new(record));
        self.emit(Event::Graph { graph: no, state: GraphState::Running, finished: false });
        for node in ready {
            let instances = Instances { graph: no, node, start: 0, len: shape.instances(node) };
            let (from, state) = (InstanceState::Waiting, InstanceState::Ready);
            self.emit(Event::Instances { instances, from, state, attempt: None });
        }
        if at_once {
            self.charge(units);
        } else {
            self.spawn(no, [Some(Task::Roots { next: 0 })]);
        }
        for node in later {
            self.resolve_node(no, &shape, node);
        }
        no
    }

    /// Counts a new graph or revision as a user of its tools and its bundle.
    pub(super) fn use_tools_and_bundle(&mut self, shape: &Shape) {
        if shape.tools().iter().any(|used| used.tool == self.state.core.next_tool) {
            self.tool_no(&Manifest::shell().name);
        }
        self.use_bundle(shape.bundle());
        for tool in shape.tools() {
            if let Some(record) = self.state.core.tools.get_mut(&tool.tool) {
                record.users += 1;
            }
        }
    }
}

impl State {
    /// Whether the id belongs to an existing graph or is still reserved by a removed graph.
    pub(crate) fn is_taken(&self, id: &Name) -> bool {
        self.index.graphs.contains_key(id) || self.core.tombstones.contains_key(id)
    }

    /// The settings that a new graph copies from a tool's manifest; `None` without a manifest.
    pub(crate) fn tool_use(&self, name: &str) -> Option<ToolUse> {
        let copied = ToolUse::new(*self.index.tools.get(name)?, self.manifest(name)?);
        let resources = self.tool_record(name)?.resources.clone();
        Some(ToolUse { disconnect_grace: self.tool_grace(name), resources, ..copied })
    }

    /// Like [`Self::tool_use`], also for the shell tool before its first use. It then gets the next free number.
    pub(crate) fn new_tool_use(&self, name: &str) -> Option<ToolUse> {
        self.tool_use(name).or_else(|| Some(ToolUse::new(self.core.next_tool, self.manifest(name)?)))
    }

    /// Whether a new graph derives idempotency keys from `for_each` items rather than indexes. The graph uses indexes
    /// if one of its non-pure `for_each` tools is offered only by foragers too old for item keys. Foragers whose
    /// protocol level is not recorded yet are ignored.
    pub(crate) fn gives_item_keys(&self, shape: &Shape) -> bool {
        let has_children = shape.has_sub_graph();
        let lists = || {
            shape
                .controls()
                .keys()
                .filter(|node| shape.expands(**node))
                .map(|node| shape.tool(*node))
                .chain(shape.possible_tools().filter(|_| has_children))
        };
        if !self.follows(Rule::ItemKeys) || lists().next().is_none() {
            return false;
        }
        let tools: BTreeSet<ToolNo> =
            lists().filter(|used| used.effects != EffectClass::Pure).map(|used| used.tool).collect();
        tools.iter().all(|tool| {
            let offering = self.foragers().filter(|forager| !forager.lost && forager.tools.contains(tool));
            offering
                .filter_map(|forager| self.protocol_level(forager.no))
                .max()
                .is_none_or(|level| Capability::ItemKeys.is_offered_at(level))
        })
    }
}
