//! A cluster at feature level 2, for the specifications of limits, placement and order.

use antfarm_model::{
    CostClass, EffectClass, FeatureLevel, ForagerNo, Limits, Order, Placement, Rate, SecretNames, Span, ToolLimits,
};
use antfarm_scheduler::{
    AttemptId, AttemptOutcome, Command, InFlight, LeaseCommand, LoadError, Refusal, Registration, Reply, Settings,
    State, Tool,
};

use crate::cluster::{Cluster, manifest, name};

/// The tools of every forager. `pay` is irrevocable; all are of class `cpu`.
pub(crate) const TOOLS: [&str; 3] = ["work", "call", "pay"];

pub(crate) fn concurrency(most: u32) -> ToolLimits {
    ToolLimits { max_concurrent: Some(most), rate: None }
}

pub(crate) fn per_second(count: u32, burst: u32) -> ToolLimits {
    ToolLimits { max_concurrent: None, rate: Some(Rate { count, per: Span(1_000), burst }) }
}

pub(crate) fn put(tool: &str, limits: ToolLimits) -> Command {
    let effects = if tool == "pay" { EffectClass::Irrevocable } else { EffectClass::Guarded };
    Command::define_tool(Tool { limits, ..manifest(tool, CostClass::Cpu, effects).into() })
}

impl Cluster {
    pub(crate) fn with_policies(order: Order, placement: Placement) -> Self {
        let mut cluster = Self::new();
        cluster.apply(vec![Command::RaiseFeatureLevel { level: FeatureLevel::V2 }]);
        cluster.apply(TOOLS.map(|tool| put(tool, ToolLimits::default())).into());
        cluster.set_policies(order, placement);
        cluster
    }

    pub(crate) fn set_policies(&mut self, order: Order, placement: Placement) {
        let (policy, limits, args_bytes) = (self.policy, Limits::default(), Settings::DEFAULT_ARGS_BYTES);
        let settings = Settings { policy, limits, poison_limit: 3, args_bytes, order, placement };
        self.apply_one(Command::Configure(Box::new(settings))).expect("the level is 2");
    }

    pub(crate) fn limit(&mut self, tool: &str, limits: ToolLimits) {
        self.apply_one(put(tool, limits)).expect("the level is 2");
    }

    pub(crate) fn worker(&mut self, forager: &str, slots: u32, prefetch: u32) -> ForagerNo {
        self.register(Registration { prefetch, ..Self::registration(forager, slots, &TOOLS) })
            .expect("the name is free")
    }

    pub(crate) fn label(&mut self, forager: ForagerNo, labels: &[(&str, &str)]) {
        let labels = labels.iter().map(|(key, value)| (name(key), (*value).to_owned())).collect();
        let incarnation = self.incarnation(forager);
        self.apply_one(Command::Lease(LeaseCommand::SetLabels { forager, incarnation, labels }))
            .expect("it is registered");
    }

    /// Records the names of a forager's secrets, which needs feature level 4.
    pub(crate) fn give_secrets(&mut self, forager: ForagerNo, names: &[&str]) -> Result<Reply, Refusal> {
        let secrets = SecretNames::new(names.iter().copied()).expect("they are valid");
        let incarnation = self.incarnation(forager);
        if !names.is_empty() {
            let level = LeaseCommand::set_protocol_level(forager, incarnation, antfarm_model::ProtocolLevel::V4);
            self.apply_one(Command::Lease(level))?;
        }
        self.apply_one(Command::Lease(LeaseCommand::SetSecrets { forager, incarnation, secrets }))
    }

    /// Submits a graph whose node `a` is an array.
    pub(crate) fn array(&mut self, graph: &str, tool: &str, count: u32, fields: &str) {
        self.submit(&format!("{{id: {graph}, nodes: {{a: {{tool: {tool}, array: {{count: {count}}}}}}}, {fields}}}"))
            .expect("it is valid");
    }

    /// Reloads the state from a snapshot and starts a new leadership.
    pub(crate) fn fail_over(&mut self) {
        self.state = State::load(self.state.snapshot().records().map(Ok::<_, LoadError>)).expect("it loads");
        self.elect();
        self.heartbeat_all();
    }

    /// Ends an attempt with a success and assigns new work in the same log entry, as the leader does. Returns the
    /// assignments.
    pub(crate) fn end_and_assign(&mut self, forager: ForagerNo, attempt: AttemptId) -> Vec<String> {
        let outcome = AttemptOutcome::Succeeded { result: "1".into() };
        let mut commands = vec![Command::End { forager, attempts: attempt.into(), outcome }];
        let mut in_flight = InFlight::default();
        in_flight.add(0, &self.state, &commands);
        commands.extend(self.decisions(&in_flight));
        let assigned = commands[1..].iter().filter_map(|command| self.describe(command)).collect();
        let answers = self.apply(commands);
        assert!(answers.iter().all(Result::is_ok), "{answers:?}");
        assigned
    }
}
