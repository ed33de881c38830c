//! An in-process state machine and leader of configurable size.

use std::fmt::Write as _;
use std::time::Instant;

use antfarm_model::{CostClass, Limits, LogIndex, Manifest, Name, document};
use antfarm_scheduler::{
    AttemptOutcome, Attempts, Budget, Command, Contact, Drafts, Entry, GraphSource, InFlight, Liveness, Now, Policy,
    Position, Registration, Reply, State, decide,
};

use super::snapshot::millis_since;

/// The number of slots per forager.
const SLOTS: u32 = 32;

/// The minimum number of assignments measured in one run.
const MEASURED: usize = 512;

/// The number of results per entry in a full cluster.
const RESULTS_PER_ENTRY: usize = 16;

/// The number of nodes in each finished graph.
const NODES_PER_FINISHED_GRAPH: u32 = 10_000;

/// The size of the state in which assignments are measured.
#[derive(Debug, Clone, Copy)]
pub(super) struct Size {
    /// The number of ready nodes in all graphs together.
    pub(super) nodes: u32,
    pub(super) foragers: u32,
    pub(super) graphs: u32,
    /// The number of tools. Each node uses one tool, and every forager has all tools.
    pub(super) tools: u32,
    /// The number of nodes in finished graphs that are still retained.
    pub(super) history: u32,
}

/// The cost of one node, in nanoseconds.
#[derive(Debug, Clone, Copy)]
pub(super) struct Cost {
    /// The time to decide and apply the node's assignment.
    pub(super) assignment_ns: f64,
    /// The time to apply the node's result.
    pub(super) end_ns: f64,
}

impl Cost {
    pub(super) fn total_ns(self) -> f64 {
        self.assignment_ns + self.end_ns
    }
}

/// Builds a fixture of this size, and measures cycles of filling all slots and finishing all attempts.
pub(super) fn measure(size: Size) -> Cost {
    measure_in(Fixture::new(size))
}

/// Like [`measure`], with an existing fixture.
pub(super) fn measure_in(mut fixture: Fixture) -> Cost {
    fixture.cycle(); // warm-up cycle, so that allocator cleanup after building the fixture is not measured
    let (mut assigned, mut assigning, mut ending) = (0, 0.0, 0.0);
    while assigned < MEASURED {
        let cycle = fixture.cycle();
        assigned += cycle.instances;
        assigning += cycle.assigning;
        ending += cycle.ending;
    }
    let each = |seconds: f64| seconds * 1e9 / f64::from(u32::try_from(assigned).expect("a few at a time"));
    Cost { assignment_ns: each(assigning), end_ns: each(ending) }
}

fn instances(command: &Command) -> usize {
    if let Command::Assign { instances, .. } = command { instances.len as usize } else { 0 }
}

/// One round of filling all free slots and finishing those attempts. Times are in seconds.
pub(super) struct Cycle {
    pub(super) instances: usize,
    pub(super) assigning: f64,
    pub(super) ending: f64,
}

/// A scheduler state and the leader's view of that state. The clock does not advance.
pub(super) struct Fixture {
    pub(super) state: State,
    liveness: Liveness,
}

impl Fixture {
    /// A fixture without graphs or foragers, in which only the tool `noop` is declared.
    pub(super) fn empty() -> Self {
        let mut fixture = Self { state: State::new(0), liveness: Liveness::default() };
        fixture.apply(vec![Command::define_tool(Manifest::new(name("noop"), CostClass::Io))]);
        fixture
    }

    fn new(size: Size) -> Self {
        let mut fixture = Self::empty();
        let tools: Vec<String> = (0..size.tools).map(|tool| format!("tool-{tool}")).collect();
        fixture
            .apply(tools.iter().map(|tool| Command::define_tool(Manifest::new(name(tool), CostClass::Io))).collect());
        for forager in 0..size.foragers {
            fixture.register(forager, tools.iter().map(|tool| name(tool)).collect());
        }
        for graph in 0..size.history.div_ceil(NODES_PER_FINISHED_GRAPH) {
            fixture.submit(&independent(&format!("ended-{graph}"), size.history.min(NODES_PER_FINISHED_GRAPH), &tools));
            while fixture.state.ready_count(CostClass::Io) > 0 {
                fixture.cycle();
            }
        }
        for graph in 0..size.graphs {
            fixture.submit(&independent(&format!("graph-{graph}"), size.nodes.div_ceil(size.graphs), &tools));
        }
        fixture
    }

    /// Fills all free slots, and finishes those attempts.
    pub(super) fn cycle(&mut self) -> Cycle {
        let began = Instant::now();
        let commands = self.decide();
        self.apply(commands.clone());
        let assigning = began.elapsed().as_secs_f64();
        let ends = self.results_for(&commands);
        let began = Instant::now();
        self.apply(ends);
        let ending = began.elapsed().as_secs_f64();
        let instances = commands.iter().map(instances).sum();
        assert!(instances > 0, "there is always something to assign");
        Cycle { instances, assigning, ending }
    }

    /// Fills the cluster, then ends those attempts in a scattered order and keeps it full, as a leader does. Returns the
    /// nanoseconds for one result and one assignment.
    pub(super) fn turn_over(mut self) -> f64 {
        let mut ends = Vec::new();
        while let commands @ [_, ..] = &self.decide()[..] {
            self.apply(commands.to_vec());
            ends.extend(self.results_for(commands));
        }
        let mut ends: Vec<(u32, Command)> = (0..).zip(ends).collect();
        ends.sort_by_key(|(at, _)| at.reverse_bits());
        let (began, mut assigned) = (Instant::now(), 0);
        for batch in ends.chunks(RESULTS_PER_ENTRY) {
            let (mut commands, mut in_flight) =
                (batch.iter().map(|(_, end)| end.clone()).collect::<Vec<_>>(), InFlight::default());
            in_flight.add(0, &self.state, &commands);
            commands.extend(self.decide_after(&in_flight));
            assigned += commands.iter().map(instances).sum::<usize>();
            self.apply(commands);
        }
        began.elapsed().as_secs_f64() * 1e9
            / f64::from(u32::try_from(assigned.midpoint(ends.len())).expect("the graph has fewer nodes"))
    }

    /// Submits a graph written in NDJSON.
    pub(super) fn submit(&mut self, text: &str) {
        let limits = Limits { graph_bytes: 1 << 30, nodes: u32::MAX, ..Limits::default() };
        let mut options = document::ReadOptions::default();
        options.format = document::Format::Ndjson;
        let graph = document::read_graph(text.as_bytes(), &limits, &options).expect("the graph is sound");
        self.apply(vec![Command::Submit(GraphSource::Inline(GraphSource::encode_graph(&graph).into()))]);
    }

    /// Registers a forager with these tools.
    pub(super) fn register(&mut self, number: u32, tools: Vec<Name>) {
        self.register_with_slots(number, SLOTS, tools);
    }

    pub(super) fn register_with_slots(&mut self, number: u32, slots: u32, tools: Vec<Name>) {
        let replies = self.apply(vec![registration(&format!("forager-{number}"), slots, tools)]);
        let [Reply::Registered { forager, incarnation }] = replies[..] else { unreachable!("the name is free") };
        let contact = Contact { incarnation, heard_at: self.now().elapsed, broken_at: None, draining: false };
        self.liveness.contacts.insert(forager, contact);
    }

    /// Applies commands in one log entry. Panics if a command is refused.
    pub(super) fn apply(&mut self, commands: Vec<Command>) -> Vec<Reply> {
        let position = Position { index: LogIndex(self.state.applied().index.0 + 1), term: 1 };
        let Now { wall, elapsed } = self.now();
        let outcome = self.state.apply(position, &Entry { epoch: self.state.epoch(1), wall, elapsed, commands });
        outcome.answers.into_iter().collect::<Result<_, _>>().expect("nothing of this is refused")
    }

    /// Applies a submission whose graph is already decoded, and returns the time in milliseconds.
    pub(super) fn apply_draft(&mut self, command: Command, drafts: &mut Drafts) -> f64 {
        let position = Position { index: LogIndex(self.state.applied().index.0 + 1), term: 1 };
        let Now { wall, elapsed } = self.now();
        let entry = Entry { epoch: self.state.epoch(1), wall, elapsed, commands: vec![command] };
        let began = Instant::now();
        let outcome = self.state.apply_drafted(position, &entry, drafts);
        let took = millis_since(began);
        assert!(outcome.answers.iter().all(Result::is_ok), "nothing of this is refused");
        took
    }

    pub(super) fn decide(&self) -> Vec<Command> {
        self.decide_after(&InFlight::default())
    }

    fn decide_after(&self, in_flight: &InFlight) -> Vec<Command> {
        let budget = Budget { sweep: false, ..Budget::default() };
        decide(&self.state, in_flight, self.now(), &self.liveness, &Policy::default(), budget)
    }

    /// The commands that finish all assigned attempts, each with its own result.
    fn results_for(&self, assignments: &[Command]) -> Vec<Command> {
        let fence = self.state.fence(self.state.applied().index);
        let mut ends = Vec::new();
        for command in assignments {
            let Command::Assign { forager, instances, .. } = command else { continue };
            ends.extend(Attempts { instances: *instances, fence }.iter().map(|attempt| Command::End {
                forager: *forager,
                attempts: attempt.into(),
                outcome: AttemptOutcome::Succeeded { result: "null".into() },
            }));
        }
        ends
    }

    fn now(&self) -> Now {
        Now { wall: self.state.wall(), elapsed: self.state.elapsed() }
    }
}

/// An NDJSON graph of `nodes` nodes without dependencies, which use `tools` round-robin.
pub(super) fn independent(id: &str, nodes: u32, tools: &[String]) -> String {
    let mut text = format!("{{\"id\":\"{id}\"}}\n");
    for (node, tool) in (0..nodes).zip(tools.iter().cycle()) {
        writeln!(text, "{{\"id\":\"node-{node}\",\"tool\":\"{tool}\",\"args\":[]}}").expect("a String takes all");
    }
    text
}

/// The command that registers a new forager.
pub(crate) fn registration(forager: &str, slots: u32, tools: Vec<Name>) -> Command {
    Command::Register(Registration {
        name: name(forager),
        process: None,
        former: None,
        known: Vec::new(),
        rebooted: false,
        slots,
        class_slots: [None; 3],
        prefetch: 0,
        tools,
        poison_limit: 3,
    })
}

pub(crate) fn name(text: &str) -> Name {
    Name::new(text).expect("it has the form of a name")
}
