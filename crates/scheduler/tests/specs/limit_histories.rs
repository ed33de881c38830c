//! Random histories with limits under every policy: late deliveries, pipelined proposals and failovers.

use std::collections::{BTreeSet, VecDeque};

use antfarm_model::{ForagerNo, GraphNo, Order, Placement, Span};
use antfarm_scheduler::{AttemptId, AttemptOutcome, Command, InFlight, InstanceState, Reason, explain};
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use crate::cluster::Cluster;
use crate::policies::{TOOLS, concurrency, per_second};

const RATE: u32 = 3;
const MOST: u32 = 2;

struct History {
    cluster: Cluster,
    in_flight: InFlight,
    proposals: VecDeque<(u64, Vec<Command>)>,
    next: u64,
    /// Attempts that a forager has started, even if the scheduler has not recorded the start yet.
    started: BTreeSet<AttemptId>,
    ended: BTreeSet<AttemptId>,
    /// The start times of attempts of the rate-limited tool `call`.
    calls: Vec<u64>,
}

impl History {
    fn propose(&mut self, mut commands: Vec<Command>) {
        self.next += 1;
        self.in_flight.add(self.next, &self.cluster.state, &commands);
        let decided = self.cluster.decisions(&self.in_flight);
        self.in_flight.add(self.next, &self.cluster.state, &decided);
        commands.extend(decided);
        self.proposals.push_back((self.next, commands));
    }

    fn commit(&mut self) {
        let Some((number, commands)) = self.proposals.pop_front() else { return };
        let answers = self.cluster.apply(commands);
        assert!(answers.iter().all(Result::is_ok), "{answers:?}");
        self.in_flight.settle(number);
        assert!(self.cluster.state.tool_usage("pay").is_some_and(|usage| usage.open <= MOST));
    }

    /// Advances one attempt: starts it, or ends it if it has started.
    fn advance(&mut self, pick: usize) {
        let state = &self.cluster.state;
        let all = state.foragers().flat_map(|forager| forager.attempts().map(|(id, _)| (forager.no, *id)));
        let open: Vec<(ForagerNo, AttemptId)> = all.filter(|(_, id)| !self.ended.contains(id)).collect();
        let Some(&(forager, id)) = open.get(pick % open.len().max(1)) else { return };
        if self.started.insert(id) {
            let node = state.graph(id.instance.graph).and_then(|graph| graph.shape().node(id.instance.node));
            let is_call = node.is_some_and(|node| node.tool.as_str() == "call");
            self.calls.extend(is_call.then_some(self.cluster.now.elapsed.0));
            self.propose(vec![Command::Started { forager, attempts: id.into() }]);
        } else {
            self.ended.insert(id);
            let outcome = AttemptOutcome::Succeeded { result: "1".into() };
            self.propose(vec![Command::End { forager, attempts: id.into(), outcome }]);
        }
    }

    fn perform(&mut self, kind: u8, pick: usize) {
        self.cluster.heartbeat_all();
        match kind {
            0 => {
                let cap = ["", "max_parallel: 1", "max_parallel: 3"][pick / 9 % 3];
                let requires = ["", "requires: {gpu: a}"][pick / 27 % 2];
                let (a, b, id) = (TOOLS[pick % 3], TOOLS[pick / 3 % 3], self.cluster.state.graph_count());
                let nodes = format!("a: {{tool: {a}, array: {{count: 4}}}}, b: {{tool: {b}, {requires}}}");
                self.cluster.submit(&format!("{{id: g{id}, nodes: {{{nodes}}}, {cap}}}")).expect("it is valid");
            }
            1 => {
                (self.in_flight, self.proposals, self.ended) = Default::default();
                self.cluster.fail_over();
            }
            2 | 3 => self.cluster.now.elapsed = self.cluster.now.elapsed.plus(Span(pick as u64 * 3)),
            4 | 5 => self.propose(Vec::new()),
            6..=11 => self.advance(pick),
            _ => self.commit(),
        }
    }

    /// Commits all proposals and assigns work, then checks that no ready instance is left that could be assigned.
    fn check_nothing_is_assignable(&mut self) {
        while !self.proposals.is_empty() {
            self.commit();
        }
        self.cluster.heartbeat_all();
        self.cluster.work();
        let Cluster { state, liveness, policy, now, .. } = &self.cluster;
        for graph in state.graphs_from(GraphNo(0)) {
            let id = graph.shape().graph().id.as_str();
            let last = antfarm_scheduler::InstanceId { index: 3, ..self.cluster.id(id, "a") };
            for id in [last, self.cluster.id(id, "b")] {
                let reason = explain(state, liveness, policy, *now, id).expect("it exists").reason;
                assert!(
                    self.cluster.instance(id).state != InstanceState::Ready || reason != Reason::AboutToBeAssigned,
                    "{id}"
                );
            }
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 60, rng_seed: RngSeed::Fixed(17), ..ProptestConfig::default() })]

    #[test]
    fn scheduling_in_random_histories_respects_limits_without_refusals_or_wasted_slots(
        policies in 0..6_usize,
        prefetch in 0..3_u32,
        steps in prop::collection::vec((0..20_u8, 0..162_usize), 50..250),
    ) {
        let placement = [Placement::RegistryOrder, Placement::LeastLoaded, Placement::Spread][policies / 2];
        let mut cluster = Cluster::with_policies([Order::Deadline, Order::Fair][policies % 2], placement);
        cluster.worker("x", 3, prefetch);
        let y = cluster.worker("y", 2, 0);
        cluster.label(y, &[("gpu", "a")]);
        cluster.limit("call", per_second(RATE, 1));
        cluster.limit("pay", concurrency(MOST));
        let (in_flight, proposals, next, started, ended, calls) = Default::default();
        let mut history = History { cluster, in_flight, proposals, next, started, ended, calls };
        for (number, (kind, pick)) in steps.into_iter().enumerate() {
            history.perform(kind, pick);
            if number % 25 == 24 {
                history.check_nothing_is_assignable();
            }
        }
        for calls in history.calls.windows(RATE as usize + 1) {
            prop_assert!(calls[RATE as usize] - calls[0] > 1_000, "{calls:?}");
        }
    }
}
