//! The index of the fair order: the graphs that wait in each subqueue, ordered by rank.
//!
//! Snapshots do not store the round-robin turns, so a replica that loads a snapshot starts with submission order. That
//! is safe because `apply` never reads this index.

use std::collections::{BTreeMap, BTreeSet};

use antfarm_model::{CostClass, Elapsed, GraphNo};

use super::open_attempts::OpenAttempts;
use super::ready::ReadyQueues;
use super::stretch::Stretch;
use super::subqueues::SubqueueId;
use crate::collections::{of_map, of_set};

/// A graph's priority in one cost class. The lowest rank is served first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Rank {
    /// The graph's open attempts in the class.
    pub(crate) open: u32,
    /// A sequence number for when the graph was last served, or began to wait.
    pub(crate) turn: u64,
    pub(crate) graph: GraphNo,
}

#[derive(Debug, Default, PartialEq)]
pub(crate) struct Shares {
    classes: [Class; CostClass::ALL.len()],
    next_turn: u64,
}

#[derive(Debug, Default, PartialEq)]
struct Class {
    graphs: BTreeMap<GraphNo, (Rank, Vec<SubqueueId>)>,
    subqueues: BTreeMap<SubqueueId, BTreeSet<Rank>>,
    /// The new turns of the graphs that the current entry has served.
    served: BTreeMap<GraphNo, u64>,
    /// The waiting graphs that keep their turn when they are served.
    stretches: BTreeMap<GraphNo, Stretch>,
}

impl Shares {
    /// Records that a graph got an assignment. The next `refresh` moves the graph behind the other graphs with as many
    /// open attempts, unless it is in a stretch. An assignment to a worker that holds resources begins one.
    ///
    /// Returns the other graphs that need a `refresh`. A reservation can take over when a stretch has run out, so a new
    /// stretch ends all such turns, which would otherwise interrupt it.
    pub(crate) fn serve(
        &mut self,
        graph: GraphNo,
        class: CostClass,
        is_for_worker: bool,
        now: Elapsed,
    ) -> Vec<GraphNo> {
        let own = &mut self.classes[class.index()];
        let mut ended = Vec::new();
        if is_for_worker && !own.stretches.contains_key(&graph) {
            ended.extend(own.stretches.extract_if(.., |_, stretch| stretch.is_over(now)).map(|(other, _)| other));
            own.served.extend(ended.iter().map(|other| (*other, self.next_turn)));
            self.next_turn += 1;
        }
        if is_for_worker {
            own.stretches.entry(graph).or_insert(Stretch::begin(now)).measure(now);
        }
        if own.stretches.get(&graph).is_none_or(|stretch| stretch.is_over(now)) {
            own.stretches.remove(&graph);
            own.served.insert(graph, self.next_turn);
            self.next_turn += 1;
        }
        ended
    }

    /// Whether any graph is in a stretch that began by `time`. O(stretches).
    pub(crate) fn has_stretch_from(&self, class: CostClass, time: Elapsed, now: Elapsed) -> bool {
        self.classes[class.index()].stretches.values().any(|it| it.began <= time && !it.is_over(now))
    }

    /// When the graph's current stretch began, if it is in one.
    pub(crate) fn stretch_began(&self, class: CostClass, graph: GraphNo, now: Elapsed) -> Option<Elapsed> {
        self.classes[class.index()].stretches.get(&graph).filter(|it| !it.is_over(now)).map(|stretch| stretch.began)
    }

    /// Recomputes a graph's rank and subqueues. O(log n) for each subqueue of the graph.
    pub(super) fn refresh(&mut self, graph: GraphNo, ready: &ReadyQueues, open_attempts: &OpenAttempts) {
        for class in CostClass::ALL {
            let own = &mut self.classes[class.index()];
            let (served, before) = (own.served.remove(&graph), own.remove(graph));
            let subqueues: Vec<SubqueueId> = ready.subqueues_of_graph(class, graph).cloned().collect();
            if subqueues.is_empty() {
                own.stretches.remove(&graph);
                continue;
            }
            let turn = served.or(before.map(|rank| rank.turn)).unwrap_or(self.next_turn);
            self.next_turn += 1;
            let rank = Rank { open: open_attempts.open_in(graph)[class.index()], turn, graph };
            for subqueue in &subqueues {
                own.subqueues.entry(subqueue.clone()).or_default().insert(rank);
            }
            own.graphs.insert(graph, (rank, subqueues));
        }
    }

    /// The graphs that wait in a subqueue, in order.
    pub(crate) fn waiting_in<'a>(
        &'a self,
        class: CostClass,
        subqueue: &SubqueueId,
    ) -> impl Iterator<Item = &'a Rank> + use<'a> {
        self.classes[class.index()].subqueues.get(subqueue).into_iter().flatten()
    }

    /// The rank and the subqueues of a graph that waits in a class.
    pub(crate) fn of(&self, class: CostClass, graph: GraphNo) -> Option<&(Rank, Vec<SubqueueId>)> {
        self.classes[class.index()].graphs.get(&graph)
    }

    /// The number of graphs that wait in a class.
    pub(crate) fn waiting(&self, class: CostClass) -> usize {
        self.classes[class.index()].graphs.len()
    }

    /// The part of this index that is equal on all replicas: the class, subqueue, open attempt count and graph number
    /// of each waiting graph.
    pub(crate) fn without_turns(&self) -> BTreeSet<(usize, &SubqueueId, u32, GraphNo)> {
        let subqueues =
            self.classes.iter().enumerate().flat_map(|(at, class)| class.subqueues.iter().map(move |one| (at, one)));
        subqueues
            .flat_map(|(at, (subqueue, ranks))| ranks.iter().map(move |rank| (at, subqueue, rank.open, rank.graph)))
            .collect()
    }

    pub(super) fn bytes(&self) -> usize {
        let of_class = |class: &Class| {
            of_map(&class.graphs)
                + of_map(&class.stretches)
                + class
                    .subqueues
                    .values()
                    .map(|ranks| of_set(ranks) + ranks.len() * size_of::<SubqueueId>())
                    .sum::<usize>()
        };
        self.classes.iter().map(of_class).sum()
    }
}

impl Class {
    fn remove(&mut self, graph: GraphNo) -> Option<Rank> {
        let (rank, subqueues) = self.graphs.remove(&graph)?;
        for subqueue in &subqueues {
            if self.subqueues.get_mut(subqueue).is_some_and(|ranks| ranks.remove(&rank) && ranks.is_empty()) {
                self.subqueues.remove(subqueue);
            }
        }
        Some(rank)
    }
}
