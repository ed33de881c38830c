//! A leader of the abstract log. It may have been deposed without noticing.

use std::time::Duration;

use antfarm_model::{Elapsed, ForagerNo, GraphNo, Incarnation, WallTime};
use antfarm_scheduler::{
    Budget, Command, Contact, Entry, InFlight, Liveness, Now, Policy, Room, Rule, State, decide, foresee,
};

#[derive(Debug)]
pub(super) struct Leader {
    pub(super) term: u64,
    pub(super) replica: usize,
    pub(super) in_flight: InFlight,
    /// The log indexes of the entries that this leader appended and has not seen applied.
    pub(super) unapplied: Vec<u64>,
    pub(super) liveness: Liveness,
    /// When this leader sent the latest message that a quorum acknowledged. This time stops advancing once the leader
    /// is deposed.
    pub(super) acked_send_time: u64,
}

impl Leader {
    pub(super) fn new(term: u64, replica: usize, now: u64) -> Self {
        let liveness = Liveness { since: Elapsed(now), ..Liveness::default() };
        let (in_flight, unapplied) = (InFlight::default(), Vec::new());
        Self { term, replica, in_flight, unapplied, liveness, acked_send_time: now }
    }

    pub(super) fn record_heartbeat(&mut self, forager: ForagerNo, incarnation: Incarnation, now: u64) {
        let contact = Contact { incarnation, heard_at: Elapsed(now), broken_at: None, draining: false };
        self.liveness.contacts.insert(forager, contact);
    }

    /// The lease length for a heartbeat received at `now`. The last quorum acknowledgement bounds the lease, so that a
    /// deposed leader cannot keep renewing it.
    pub(super) fn grant(&self, now: u64) -> Option<u64> {
        let [now, sent_at] = [now, self.acked_send_time].map(Duration::from_millis);
        Policy::default().lease().grant(now, sent_at).map(|length| length.0)
    }

    pub(super) fn entry(&self, state: &State, now: u64, commands: Vec<Command>) -> Entry {
        Entry { epoch: state.epoch(self.term), wall: WallTime(now), elapsed: Elapsed(now), commands }
    }

    pub(super) fn decide(&self, state: &State, now: u64) -> Vec<Command> {
        let now = Now { wall: WallTime(now), elapsed: Elapsed(now) };
        decide(state, &self.in_flight, now, &self.liveness, &Policy::default(), Budget::default())
    }

    /// Returns assignments for the instances that `commands` will make ready. Call `mark_in_flight` with the commands
    /// first.
    pub(super) fn assign_speculatively(
        &mut self,
        state: &State,
        now: u64,
        index: u64,
        commands: &[Command],
    ) -> Vec<Command> {
        let now = Now { wall: WallTime(now), elapsed: Elapsed(now) };
        let all: Vec<&Command> = commands.iter().collect();
        let foreseen = foresee(state, &self.in_flight, index, now, &self.liveness, &all);
        self.in_flight.add_foreseen(index, state, &foreseen);
        foreseen.commands
    }

    /// Marks the commands of an entry that this leader is about to append as in flight.
    pub(super) fn mark_in_flight(&mut self, state: &State, index: u64, commands: &[Command]) {
        self.in_flight.add(index, state, commands);
        self.unapplied.push(index);
    }

    /// Stops tracking this leader's entries up to the applied index.
    pub(super) fn settle(&mut self, applied: u64) {
        let in_flight = &mut self.in_flight;
        self.unapplied.retain(|index| {
            let open = *index > applied;
            if !open {
                in_flight.settle(*index);
            }
            open
        });
    }

    /// Lets the use of memory swing between plenty and more than the ceiling, under a limit that some graphs exceed.
    /// Returns the commands that hold or fail graphs.
    pub(super) fn limit_memory(&mut self, state: &State, now: u64) -> Vec<Command> {
        const LIMIT: u64 = 4_096;
        let used = LIMIT * (now / 1_000 % 12) / 8;
        let room = Room { limit: LIMIT, used, attempt_bytes: 64, attempts: state.open_count() as u64 };
        self.in_flight.room = Some(room);
        let newest = state.graphs_from(GraphNo(0)).last().filter(|_| state.follows(Rule::MemoryBudget));
        newest.and_then(|graph| room.failure(graph, 0)).into_iter().chain(room.backlog_commands(state)).collect()
    }
}
