//! Tracks the leader's proposals until they are applied, so that nothing is proposed twice.

use std::collections::{BTreeMap, BTreeSet};

use antfarm_model::{CostClass, Elapsed, ForagerNo, GraphNo, NodeNo, Resources, ToolNo};

use super::room::Room;
use super::speculation::Foreseen;
use crate::command::{Command, LeaseCommand, ResourceCommand};
use crate::machine::State;
use crate::state::{AttemptId, Attempts, CLASSES, GraphRecord, InstanceId, Instances, Turns};

/// Slot counts by forager and cost class.
type Taken = BTreeMap<ForagerNo, [u32; CLASSES]>;

/// Attempt counts per tool and graph, for enforcing limits and the fair order.
#[derive(Debug, Default)]
pub(crate) struct Tally {
    pub(crate) tools: BTreeMap<ToolNo, u32>,
    /// The counts of each graph, by cost class.
    pub(crate) graphs: BTreeMap<GraphNo, [u32; CLASSES]>,
}

impl Tally {
    fn count(&mut self, state: &State, instances: &Instances) {
        let Some(shape) = state.graph(instances.graph).map(GraphRecord::shape) else { return };
        let used = shape.tool(instances.node);
        if state.core.limiter(used.tool).is_some() {
            *self.tools.entry(used.tool).or_default() += instances.len;
        }
        if shape.max_parallel().is_some() || state.index.shares.is_some() {
            self.graphs.entry(instances.graph).or_default()[used.class.index()] += instances.len;
        }
    }

    fn add(&mut self, more: &Self) {
        for (tool, count) in &more.tools {
            *self.tools.entry(*tool).or_default() += count;
        }
        add_up(&mut self.graphs, &more.graphs);
    }
}

/// The proposals that are not applied yet.
#[derive(Debug, Default)]
pub struct InFlight {
    proposals: BTreeMap<u64, Proposal>,
    assigned: BTreeSet<InstanceId>,
    taken: Taken,
    turns: Option<Turns>,
    last_assigned: Option<ForagerNo>,
    /// For each forager, the number of proposals that change its liveness or registration.
    touched: BTreeMap<ForagerNo, usize>,
    /// The memory that these proposals and further decisions share; `None` if it is unlimited.
    #[doc(hidden)]
    pub room: Option<Room>,
    /// The last of the [spare graphs](State::spare_graphs) that must give up their room.
    #[doc(hidden)]
    pub released: Option<(Elapsed, GraphNo)>,
}

#[derive(Debug, Default)]
struct Proposal {
    assigned: Vec<InstanceId>,
    taken: Taken,
    /// The slots that the proposal frees by closing attempts.
    freed: Taken,
    opened: Tally,
    closed: Tally,
    /// The resources that the proposal allocates on each forager.
    allocated: BTreeMap<ForagerNo, Resources>,
    released: BTreeMap<ForagerNo, Resources>,
    /// Whether the proposal replaces the reservations.
    reserves: bool,
    /// One of the attempts that the proposal closes. As long as the state shows this attempt as open, the proposal has
    /// not been applied.
    open: Option<(AttemptId, ForagerNo)>,
    foragers: BTreeSet<ForagerNo>,
    graphs: BTreeSet<GraphNo>,
    /// Whether the proposal may take graph numbers.
    submits: bool,
}

impl InFlight {
    /// Records commands under the number `proposal`, which the caller chooses. Calls with the same number add to one
    /// proposal, which [`InFlight::settle`] removes as a whole.
    pub fn add(&mut self, proposal: u64, state: &State, commands: &[Command]) {
        let class_of = |(graph, node)| Some(state.graph(graph)?.shape().tool(node).class);
        self.note(proposal, state, commands, class_of);
    }

    fn note(
        &mut self,
        proposal: u64,
        state: &State,
        commands: &[Command],
        class_of: impl Fn((GraphNo, NodeNo)) -> Option<CostClass>,
    ) {
        if commands.is_empty() {
            return;
        }
        let noted = self.proposals.entry(proposal).or_default();
        let mut foragers = Vec::new();
        for command in commands {
            match command {
                Command::Assign { forager, instances, .. } => {
                    let Some(class) = class_of((instances.graph, instances.node)) else { continue };
                    noted.assigned.extend(instances.iter());
                    self.assigned.extend(instances.iter());
                    noted.taken.entry(*forager).or_default()[class.index()] += instances.len;
                    self.taken.entry(*forager).or_default()[class.index()] += instances.len;
                    self.turns.get_or_insert(state.core.turns).serve(class);
                    noted.opened.count(state, instances);
                    count_request(&mut noted.allocated, state, *forager, instances);
                    self.last_assigned = Some(*forager);
                }
                Command::Suspect { forager, .. } | Command::Trust { forager, .. } | Command::Lose { forager, .. } => {
                    foragers.push(*forager);
                }
                Command::Register(registration) => {
                    foragers.extend(state.forager_named(registration.name.as_str()).map(|forager| forager.no));
                }
                Command::RemoveGraph { graph, .. } => {
                    noted.graphs.insert(*graph);
                }
                Command::Lease(command) => foragers.extend(command.blocked_forager(state)),
                Command::Access(command) => foragers.extend(command.revoked_forager(state)),
                Command::Submit(_) | Command::SubmitBatch(_) => noted.submits = true,
                Command::Resources(command) => noted.reserves |= matches!(**command, ResourceCommand::Reserve(_)),
                Command::Files(_) => noted.submits |= command.may_number_dataset(),
                Command::Schedule(_) => noted.submits |= command.scheduled_graph().is_some(),
                #[expect(deprecated, reason = "released commands stay valid")]
                Command::PutTool(_)
                | Command::PutLimitedTool(_)
                | Command::DefineTool(_)
                | Command::DeleteTool { .. }
                | Command::Upload { .. }
                | Command::CancelGraph { .. }
                | Command::Cancel { .. }
                | Command::Resume { .. }
                | Command::Backup(_)
                | Command::Archive(_)
                | Command::Notify(_)
                | Command::PauseGraph { .. }
                | Command::ResumeGraph { .. }
                | Command::RetryGraph(_)
                | Command::Retry(_)
                | Command::Decide(_)
                | Command::Drain { .. }
                | Command::Undrain { .. }
                | Command::RaiseFeatureLevel { .. }
                | Command::SetWorkBudget { .. }
                | Command::RemoveForager { .. }
                | Command::SetClusterUid(_)
                | Command::RewindWall
                | Command::Activate(_)
                | Command::Drill(_)
                | Command::Request(_)
                | Command::Restore(_)
                | Command::Flow(_)
                | Command::Configure(_)
                | Command::Started { .. }
                | Command::Reject { .. }
                | Command::Return { .. } => {}
                Command::End { forager, attempts, .. } => noted.note_ends(state, *forager, attempts),
            }
        }
        for forager in foragers {
            if noted.foragers.insert(forager) {
                *self.touched.entry(forager).or_default() += 1;
            }
        }
    }

    /// Records the speculative assignments of a proposal.
    pub fn add_foreseen(&mut self, proposal: u64, state: &State, foreseen: &Foreseen) {
        self.note(proposal, state, &foreseen.commands, |node| foreseen.classes.get(&node).copied());
    }

    /// Whether a proposal other than `proposal` submits graphs.
    pub(crate) fn has_other_submission(&self, proposal: u64) -> bool {
        self.proposals.iter().any(|(number, noted)| *number != proposal && noted.submits)
    }

    /// Removes a proposal once it has been applied, or certainly never will be.
    pub fn settle(&mut self, proposal: u64) {
        let Some(noted) = self.proposals.remove(&proposal) else { return };
        for id in &noted.assigned {
            self.assigned.remove(id);
        }
        for (forager, counts) in &noted.taken {
            let Some(sum) = self.taken.get_mut(forager) else { continue };
            (0..CLASSES).for_each(|class| sum[class] -= counts[class]);
            if *sum == [0; CLASSES] {
                self.taken.remove(forager);
            }
        }
        for forager in &noted.foragers {
            let Some(count) = self.touched.get_mut(forager) else { continue };
            *count -= 1;
            if *count == 0 {
                self.touched.remove(forager);
            }
        }
        if self.proposals.is_empty() {
            (self.turns, self.last_assigned) = (None, None);
        }
    }

    /// The number of proposals.
    pub fn len(&self) -> usize {
        self.proposals.len()
    }

    /// Whether no proposal is in flight.
    pub fn is_empty(&self) -> bool {
        self.proposals.is_empty()
    }

    pub(crate) fn is_assigned(&self, id: &InstanceId) -> bool {
        self.assigned.contains(id)
    }

    /// The number of attempts that the proposals open.
    #[doc(hidden)]
    pub fn assigned_count(&self) -> u64 {
        self.assigned.len() as u64
    }

    pub(crate) fn assigned_in(&self, graph: GraphNo) -> u64 {
        let from = self.assigned.range(InstanceId { graph, node: NodeNo(0), index: 0 }..);
        from.take_while(|id| id.graph == graph).count() as u64
    }

    pub(crate) fn taken(&self, forager: ForagerNo) -> [u32; CLASSES] {
        self.taken.get(&forager).copied().unwrap_or_default()
    }

    /// For each forager, the number of open attempts that the proposals in flight will close.
    pub(crate) fn freed(&self, state: &State) -> Taken {
        let mut freed = BTreeMap::new();
        self.closing(state).for_each(|proposal| add_up(&mut freed, &proposal.freed));
        freed
    }

    /// Counts the attempts that the proposals in flight will open, and those that they will close. The first count may
    /// include attempts that are already open. That is safe: a count that is too high only delays assignments.
    pub(crate) fn tallies(&self, state: &State) -> (Tally, Tally) {
        let (mut opened, mut closed) = (Tally::default(), Tally::default());
        self.proposals.values().for_each(|proposal| opened.add(&proposal.opened));
        self.closing(state).for_each(|proposal| closed.add(&proposal.closed));
        (opened, closed)
    }

    /// What will be allocated on the foragers whose allocations the proposals change. Like the tallies, it may be too
    /// high.
    pub(crate) fn allocations(&self, state: &State) -> BTreeMap<ForagerNo, Resources> {
        let mut all = BTreeMap::new();
        for (no, more) in self.proposals.values().flat_map(|proposal| &proposal.allocated) {
            all.entry(*no).or_insert_with(|| state.allocated(*no)).add(more, 1);
        }
        for (no, less) in self.closing(state).flat_map(|proposal| &proposal.released) {
            all.entry(*no).or_insert_with(|| state.allocated(*no)).subtract(less, 1);
        }
        all
    }

    pub(crate) fn changes_reservations(&self) -> bool {
        self.proposals.values().any(|proposal| proposal.reserves)
    }

    /// The proposals that close attempts and have not been applied.
    fn closing(&self, state: &State) -> impl Iterator<Item = &Proposal> {
        let is_open = |(id, holder): (AttemptId, ForagerNo)| state.holder(&id) == Some(holder);
        self.proposals.values().filter(move |proposal| proposal.open.is_some_and(is_open))
    }

    pub(crate) fn last_assigned(&self) -> Option<ForagerNo> {
        self.last_assigned
    }

    /// The round-robin order after the proposals in flight, if any of them assigned work.
    pub(crate) fn turns(&self) -> Option<Turns> {
        self.turns
    }

    /// Whether a change to the forager's liveness or registration is in flight. If so, the forager must get no work.
    pub fn touches_forager(&self, forager: ForagerNo) -> bool {
        self.touched.contains_key(&forager)
    }

    pub(crate) fn removes_graph(&self, graph: GraphNo) -> bool {
        self.proposals.values().any(|proposal| proposal.graphs.contains(&graph))
    }
}

impl Proposal {
    fn note_ends(&mut self, state: &State, forager: ForagerNo, attempts: &Attempts) {
        let Some(graph) = state.graph(attempts.instances.graph) else { return };
        let mut open = attempts.iter().filter(|id| state.holder(id) == Some(forager));
        let Some(first) = open.next() else { return };
        let len = open.fold(1, |len, _| len + 1);
        self.freed.entry(forager).or_default()[graph.shape().tool(first.instance.node).class.index()] += len;
        let closed = Instances { len, ..attempts.instances };
        self.closed.count(state, &closed);
        count_request(&mut self.released, state, forager, &closed);
        self.open.get_or_insert((first, forager));
    }
}

fn count_request(sums: &mut BTreeMap<ForagerNo, Resources>, state: &State, forager: ForagerNo, instances: &Instances) {
    if let Some(request) = state.request_of(instances.first()) {
        sums.entry(forager).or_default().add(&request, instances.len);
    }
}

fn add_up<K: Ord + Copy>(sums: &mut BTreeMap<K, [u32; CLASSES]>, more: &BTreeMap<K, [u32; CLASSES]>) {
    for (key, counts) in more {
        let sum = sums.entry(*key).or_default();
        (0..CLASSES).for_each(|class| sum[class] += counts[class]);
    }
}

impl LeaseCommand {
    /// The forager that gets no work while this command is in flight.
    pub(crate) fn blocked_forager(&self, state: &State) -> Option<ForagerNo> {
        match self {
            Self::MarkSilent { forager, .. } | Self::ExpireGrace { forager, .. } => Some(*forager),
            Self::Leave { name, .. } => state.forager_named(name.as_str()).map(|forager| forager.no),
            #[expect(deprecated, reason = "released commands stay valid")]
            Self::PutToolWithGrace { .. }
            | Self::SetLevel { .. }
            | Self::SetLabels { .. }
            | Self::SetSecrets { .. }
            | Self::SetPrefetch { .. }
            | Self::Interrupt { .. } => None,
        }
    }
}
