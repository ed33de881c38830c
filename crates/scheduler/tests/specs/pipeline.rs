//! Runs one graph step by step for the specifications of `for_each`, `when`, `if`, sub-graphs and retries.

use std::fmt::Write as _;

use antfarm_model::{
    ContentDigest, CostClass, EffectClass, FeatureLevel, ForagerNo, GraphDefinition, GraphNo, Limits, document,
};
use antfarm_scheduler::{
    AttemptId, Command, GraphRecord, GraphSource, InFlight, LoadError, NewRevision, Refusal, Reply, Retry,
    RetryCommand, RetryPreview, State,
};

use crate::cluster::{Cluster, cancelled};

pub(crate) const GRAPH: GraphNo = GraphNo(1);
pub(crate) const FORAGER: ForagerNo = ForagerNo(0);

pub(crate) struct Pipeline {
    pub(crate) cluster: Cluster,
}

impl Pipeline {
    /// Submits the graph `g` with these fields. `work` is guarded and `pay` irrevocable; neither is retried.
    pub(crate) fn new(fields: &str) -> Self {
        Self::with_budget(fields, State::DEFAULT_WORK_BUDGET)
    }

    pub(crate) fn with_budget(fields: &str, units: u32) -> Self {
        Self::at_level(fields, units, FeatureLevel::V2)
    }

    pub(crate) fn at_level(fields: &str, units: u32, level: FeatureLevel) -> Self {
        let mut cluster = Cluster::new();
        cluster.apply(vec![Command::RaiseFeatureLevel { level }, Command::SetWorkBudget { units }]);
        cluster.tool("work", CostClass::Cpu, EffectClass::Guarded);
        cluster.tool("pay", CostClass::Cpu, EffectClass::Irrevocable);
        cluster.forager("f", 100, &["work", "pay"]);
        if level >= FeatureLevel::V3 {
            let incarnation = cluster.incarnation(FORAGER);
            cluster.apply(vec![Command::Lease(antfarm_scheduler::LeaseCommand::SetLevel {
                forager: FORAGER,
                incarnation,
                level: FeatureLevel::V3,
            })]);
        }
        cluster.submit(&format!("{{id: g, defaults: {{retries: 0}}, {fields}}}")).expect("it is valid");
        let mut pipeline = Self { cluster };
        pipeline.settle();
        pipeline
    }

    pub(crate) fn graph(&self) -> &GraphRecord {
        self.cluster.state.graph(GRAPH).expect("it was submitted")
    }

    /// Applies the leader's decisions, then continues from a snapshot. Returns whether anything was due.
    pub(crate) fn step(&mut self) -> bool {
        let is_due = self.apply_decisions();
        let snapshot = self.cluster.state.snapshot();
        self.cluster.state = State::load(snapshot.records().map(Ok::<_, LoadError>)).expect("a snapshot loads");
        assert_eq!(self.cluster.state.snapshot().digest(), snapshot.digest());
        is_due
    }

    /// Like [`Pipeline::step`], without the snapshot.
    pub(crate) fn apply_decisions(&mut self) -> bool {
        self.cluster.heartbeat_all();
        let mut commands = self.cluster.decisions(&InFlight::default());
        commands.extend(self.evaluations());
        let is_due = !commands.is_empty() || self.cluster.state.is_due(self.cluster.now.wall, self.cluster.now.elapsed);
        self.cluster.apply(commands);
        is_due
    }

    pub(crate) fn evaluations(&self) -> Vec<Command> {
        let done = self.cluster.state.evaluations(GraphNo(0), |_, _| false).run(&Limits::default());
        done.into_iter().map(|one| Command::Flow(Box::new(one.command))).collect()
    }

    pub(crate) fn settle(&mut self) {
        assert!((0..10_000).any(|_| !self.step()), "the backlog never drains");
    }

    pub(crate) fn name(&self, attempt: AttemptId) -> String {
        let (id, graph) = (attempt.instance, self.graph());
        let node = graph.shape().node(id.node).expect("it exists").id;
        graph.array_len(id.node).map_or_else(|| node.to_owned(), |_| format!("{node}[{}]", id.index))
    }

    /// The open attempts, each with its arguments unless they are empty.
    pub(crate) fn running(&self) -> Vec<String> {
        let describe = |attempt: AttemptId| {
            let id = attempt.instance;
            let args = self.graph().arguments_within(id.node, Some(id.index), 1 << 20).expect("they were checked");
            format!("{} {args}", self.name(attempt)).trim_end_matches(" {}").to_owned()
        };
        self.cluster.open(FORAGER).into_iter().map(describe).collect()
    }

    pub(crate) fn attempt(&self, name: &str) -> AttemptId {
        let found = self.cluster.open(FORAGER).into_iter().find(|attempt| self.name(*attempt) == name);
        found.unwrap_or_else(|| panic!("{name} is not among {:?}", self.running()))
    }

    pub(crate) fn succeed(&mut self, name: &str, result: &str) -> &mut Self {
        self.cluster.succeed(FORAGER, self.attempt(name), result).expect("it is open");
        self.settle();
        self
    }

    pub(crate) fn fail(&mut self, name: &str) -> &mut Self {
        self.cluster.fail(FORAGER, self.attempt(name)).expect("it is open");
        self.settle();
        self
    }

    pub(crate) fn confirm_cancel(&mut self, name: &str) -> &mut Self {
        self.cluster.end(FORAGER, self.attempt(name), cancelled()).expect("it is open");
        self.settle();
        self
    }

    /// A request to retry the current run.
    pub(crate) fn request(&self, from: Option<&str>) -> Retry {
        let from = from.map(|node| self.cluster.id("g", node).node);
        Retry { graph: GRAPH, run: self.graph().run(), from, repeat_irrevocable: false }
    }

    pub(crate) fn send(&mut self, retry: Retry) -> Result<Reply, Refusal> {
        let answer = self.cluster.apply_one(Command::from(retry));
        self.settle();
        answer
    }

    pub(crate) fn retry(&mut self, from: Option<&str>) -> &mut Self {
        assert_eq!(self.send(self.request(from)), Ok(Reply::Retried { new: true }));
        self
    }

    /// Plans a revision with these fields, as a leader does.
    pub(crate) fn revision(&self, fields: &str, bypass_approvals: bool) -> (RetryPreview, RetryCommand) {
        self.revision_with(fields, bypass_approvals, None)
    }

    pub(crate) fn revision_with(
        &self,
        fields: &str,
        bypass_approvals: bool,
        bundle: Option<ContentDigest>,
    ) -> (RetryPreview, RetryCommand) {
        let (text, limits) = (format!("{{id: g, defaults: {{retries: 0}}, {fields}}}"), Limits::default());
        let graph = document::read_graph(text.as_bytes(), &limits, &document::ReadOptions::default());
        let graph = GraphDefinition { bundle, ..graph.expect("it is valid") };
        let basis = self.cluster.state.retry_basis(GRAPH).expect("it was submitted");
        let (preview, bytes) = basis.preview_revision(&graph, &[], bypass_approvals, &limits).expect("it is valid");
        let revision = NewRevision { source: GraphSource::Inline(bytes.into()), bypass_approvals, by: "ops".into() };
        let (run, revision) = (self.graph().run(), Some(revision));
        (preview, RetryCommand { graph: GRAPH, run, from: Vec::new(), repeat_irrevocable: false, revision })
    }

    pub(crate) fn revise(&mut self, fields: &str) -> &mut Self {
        let command = Command::Retry(Box::new(self.revision(fields, false).1));
        assert_eq!(self.cluster.apply_one(command), Ok(Reply::Retried { new: true }));
        self.settle();
        self
    }

    /// The state of the graph and of each instance, as text.
    pub(crate) fn states(&self) -> String {
        let graph = self.graph();
        let mut text = format!("{}:", graph.state());
        for (node, spec) in graph.shape().nodes() {
            let state = |index| graph.state_of(graph.instance(node, index).expect("it exists")).as_str();
            let states: Vec<_> = (0..graph.instance_count(node)).map(state).collect();
            write!(text, " {}={}", spec.id, states.join(",")).expect("a String takes all");
        }
        text
    }
}
