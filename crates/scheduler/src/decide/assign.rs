//! Assigns ready instances: round robin between cost classes, and the configured order and placement within each.
//!
//! Free slots are filled first. Foragers prefetch only work for which no slot is free. Prefetching stops when it
//! reaches work that cannot be prefetched and waits for a slot, because that work would starve.
//!
//! If k classes have assignable work, each gets at least one in k assignments: after each instance, the least recently
//! served class is tried first. Adjacent instances are merged into ranges only afterwards.

use std::collections::BTreeMap;

use antfarm_model::{CostClass, ForagerNo, GraphNo, Incarnation, NodeNo};

use super::fair::FairQueue;
use super::placer::Placer;
use super::queue::{ClassQueue, Queue};
use crate::command::Command;
use crate::index::Capacity;
use crate::machine::State;
use crate::state::{CLASSES, InstanceId, Instances, Turns};

pub(super) fn assign(mut placer: Placer<'_>, budget: usize) -> Vec<Command> {
    let state = placer.state;
    let assignments = match &state.index.shares {
        Some(shares) => {
            let queues = CostClass::ALL.map(|class| FairQueue::new(shares, &mut placer, class));
            assign_all(queues, placer, budget)
        }
        None => assign_all(CostClass::ALL.map(|class| Queue::of_class(&mut placer, class)), placer, budget),
    };
    assignments.into_commands(state)
}

fn assign_all<'a>(mut queues: [impl ClassQueue<'a>; CLASSES], mut placer: Placer<'a>, budget: usize) -> Assignments {
    let mut turns = placer.in_flight.turns().unwrap_or(placer.state.core.turns);
    let mut assignments = Assignments::default();
    let reserved = placer.place_reserved(budget);
    for (class, forager, instance) in reserved.placed {
        assignments.push(forager, instance);
        turns.serve(class);
    }
    fill(&mut assignments, budget, &mut queues, &mut placer, &mut turns);
    placer.set_wanted(Capacity::Room);
    if !reserved.needs_slot && CostClass::ALL.into_iter().any(|class| placer.has_capacity_left(class)) {
        for queue in &mut queues {
            queue.begin_prefetching(&mut placer);
        }
        fill(&mut assignments, budget, &mut queues, &mut placer, &mut turns);
    }
    assignments
}

/// Places ready instances in order, until none can be placed or the budget is spent.
fn fill<'a>(
    assignments: &mut Assignments,
    budget: usize,
    queues: &mut [impl ClassQueue<'a>; CLASSES],
    placer: &mut Placer<'a>,
    turns: &mut Turns,
) {
    while assignments.instances < budget && !placer.memory.is_exhausted() {
        let next = turns.order().into_iter().find_map(|class| {
            if queues.iter().any(ClassQueue::blocks_prefetching) {
                return None;
            }
            let (forager, instance) = queues[class.index()].next(placer)?;
            Some((class, forager, instance))
        });
        let Some((class, forager, instance)) = next else { return };
        assignments.push(forager, instance);
        turns.serve(class);
    }
}

/// Assignments, with adjacent instances merged into ranges.
#[derive(Default)]
pub(super) struct Assignments {
    instances: usize,
    /// For each forager and node, the position in `all` of the range that can still grow.
    open: BTreeMap<(ForagerNo, GraphNo, NodeNo), usize>,
    /// The ranges, each with the sequence number of its last instance.
    all: Vec<(usize, ForagerNo, Instances)>,
}

impl Assignments {
    /// The number of instances.
    pub(super) fn len(&self) -> usize {
        self.instances
    }

    pub(super) fn push(&mut self, forager: ForagerNo, id: InstanceId) {
        self.instances += 1;
        let key = (forager, id.graph, id.node);
        if let Some((last, _, range)) = self.open.get(&key).and_then(|at| self.all.get_mut(*at))
            && range.join(&Instances::one(id))
        {
            *last = self.instances;
            return;
        }
        self.open.insert(key, self.all.len());
        self.all.push((self.instances, forager, Instances::one(id)));
    }

    /// Returns the commands in the order in which their last instances were chosen. `apply` then leaves the round robin
    /// between cost classes in the same order as this decision did.
    pub(super) fn into_commands(mut self, state: &State) -> Vec<Command> {
        self.all.sort_unstable_by_key(|(last, _, _)| *last);
        let incarnation = |forager| state.forager(forager).map_or(Incarnation(0), |forager| forager.incarnation);
        self.all
            .into_iter()
            .map(|(_, forager, instances)| Command::Assign { forager, incarnation: incarnation(forager), instances })
            .collect()
    }
}
