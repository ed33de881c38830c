//! Groups the subqueues of a cost class that wait for the same foragers and the same tool.
//!
//! Submitters can create any number of subqueues, but the cluster's tools and foragers bound the number of open pools.
//! A decision rules out a pool in one step, and never sees one that no forager matches or that a limit holds back.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use antfarm_model::{CostClass, GraphNo, Span, ToolNo};

use super::forager_set::ForagerSet;
use super::free::FreeSlots;
use super::offers::Offers;
use super::shares::{Rank, Shares};
use super::size::{Size, SizeClass, SizeMap};
use super::subqueues::{QueueItem, SubqueueId};
use super::throttle::Throttle;
use crate::collections::of_map;
use crate::state::Core;

#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct Pools {
    all: BTreeMap<Arc<PoolId>, Pool>,
    open: BTreeMap<Priority, Arc<PoolId>>,
    /// All pools. Under the fair order, this differs from the order of their priorities.
    by_front: BTreeMap<Front, Arc<PoolId>>,
    /// The pools with requests that a forager matches, also if a limit holds them back.
    sized: BTreeSet<Arc<PoolId>>,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct PoolId {
    pub(crate) tool: ToolNo,
    /// The foragers that match, with or without the tool; `None` if all do.
    pub(crate) foragers: Option<ForagerSet>,
    /// `None` without requests, and if no forager matches.
    pub(crate) size: Option<SizeClass>,
    pub(crate) cap: Cap,
}

/// How the `max_parallel` of their graphs affects the members of a pool.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Cap {
    None,
    /// Each member belongs to one graph, which is below its limit.
    Below {
        may_be_irrevocable: bool,
        /// Set for restored graphs with guarded tools. They wait for the old leases plus at least this long.
        restore_grace: Option<Span>,
    },
    Reached,
}

/// The order of a pool's members, which is unique in the cost class.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Priority {
    /// Set under the fair order, for a subqueue that belongs to one graph.
    pub(crate) rank: Option<Rank>,
    pub(crate) front: QueueItem,
}

#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct Pool {
    members: BTreeMap<Priority, SubqueueId>,
    /// The smallest request of each member.
    sizes: SizeMap<Priority>,
    /// The members' ranks, by their first instances.
    fronts: BTreeMap<QueueItem, Option<Rank>>,
    /// The pool's key in `Pools::open`.
    open_at: Option<Priority>,
    /// The pool's key in `Pools::by_front`.
    front: Option<Front>,
}

/// The first instance of a pool or a subqueue. Those that a limit holds back sort last.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Front {
    is_throttled: bool,
    item: QueueItem,
}

/// The parts of the state that determine a subqueue's pool, and whether that is open.
#[derive(Clone, Copy)]
pub(crate) struct PoolInputs<'a> {
    pub(crate) core: &'a Core,
    pub(crate) offers: &'a Offers,
    pub(crate) free: &'a FreeSlots,
    pub(crate) throttle: &'a Throttle,
    pub(crate) shares: Option<&'a Shares>,
}

impl Pools {
    /// The pools that a forager matches and no limit holds back, in the order of their first members.
    pub(crate) fn open(&self) -> &BTreeMap<Priority, Arc<PoolId>> {
        &self.open
    }

    /// All subqueues in the order of their first instances, but those that a limit holds back last. O(log n) for each.
    pub(crate) fn unthrottled_first(&self) -> impl Iterator<Item = (QueueItem, &SubqueueId)> {
        let mut pools = self.by_front.iter().map(|(front, id)| (*front, self.pool(id)));
        let mut heads = BTreeMap::from_iter(pools.next());
        std::iter::from_fn(move || {
            let (front, pool) = heads.pop_first()?;
            let mut members = pool.fronts.range(front.item..);
            let (_, &rank) = members.next()?;
            heads.extend(members.next().map(|(&item, _)| (Front { item, ..front }, pool)));
            // A pool joins the merge once the pool before it has yielded its first member.
            if pool.front == Some(front) {
                heads.extend(pools.next());
            }
            Some((front.item, &pool.members[&Priority { rank, front: front.item }]))
        })
    }

    /// The pools with requests that a forager matches, also if a limit holds them back.
    pub(crate) fn sized(&self) -> impl Iterator<Item = &PoolId> {
        self.sized.iter().map(Arc::as_ref)
    }

    pub(crate) fn of_tool(&self, tool: ToolNo) -> impl Iterator<Item = &Arc<PoolId>> {
        let first = PoolId { tool, foragers: None, size: None, cap: Cap::None };
        self.all.range::<PoolId, _>(first..).map(|(id, _)| id).take_while(move |id| id.tool == tool)
    }

    /// A pool that one of the other queries has returned.
    pub(crate) fn pool(&self, id: &PoolId) -> &Pool {
        &self.all[id]
    }

    /// The shared id of a subqueue's pool.
    pub(super) fn id_for(&self, subqueue: &SubqueueId, inputs: PoolInputs<'_>) -> Arc<PoolId> {
        let foragers = inputs.offers.matching(subqueue);
        let size = subqueue.size.clone().filter(|_| !foragers.as_ref().is_some_and(ForagerSet::is_empty));
        let id = PoolId { tool: subqueue.tool, foragers, size, cap: inputs.cap(subqueue) };
        self.all.get_key_value(&id).map_or_else(|| Arc::new(id), |(shared, _)| Arc::clone(shared))
    }

    /// Opens or closes a tool's pools, after it has reached or left a limit, or gained or lost its only forager.
    pub(super) fn refresh_tool(&mut self, tool: ToolNo, inputs: PoolInputs<'_>) {
        for id in self.of_tool(tool).cloned().collect::<Vec<_>>() {
            self.change(&id, inputs, |_| {});
        }
    }

    /// Changes the members of a pool, which is created or removed as needed.
    pub(super) fn change(&mut self, id: &Arc<PoolId>, inputs: PoolInputs<'_>, change: impl FnOnce(&mut Pool)) {
        let pool = self.all.entry(Arc::clone(id)).or_default();
        change(pool);
        let is_matched = inputs.free.is_offered(id.tool) && !id.foragers.as_ref().is_some_and(ForagerSet::is_empty);
        let is_throttled = id.is_throttled(inputs.throttle);
        let open_at = pool.first().filter(|_| is_matched && !is_throttled);
        let front = pool.fronts.first_key_value().map(|(&item, _)| Front { is_throttled, item });
        rekey(&mut self.open, id, &mut pool.open_at, open_at);
        rekey(&mut self.by_front, id, &mut pool.front, front);
        if id.size.is_some() && is_matched && front.is_some() {
            self.sized.insert(Arc::clone(id));
        } else if id.size.is_some() {
            self.sized.remove(id);
        }
        if pool.members.is_empty() {
            self.all.remove(id);
        }
    }

    /// Memory use in bytes. O(pools).
    pub(super) fn bytes(&self) -> usize {
        let members = self.all.values().map(|pool| of_map(&pool.members) + of_map(&pool.fronts));
        of_map(&self.all) + of_map(&self.open) + of_map(&self.by_front) + members.sum::<usize>()
    }
}

/// Moves a pool from `key` to `new_key`. A pool without a key is not in `order`.
fn rekey<K: Ord + Copy>(
    order: &mut BTreeMap<K, Arc<PoolId>>,
    id: &Arc<PoolId>,
    key: &mut Option<K>,
    new_key: Option<K>,
) {
    if *key != new_key {
        if let Some(old_key) = std::mem::replace(key, new_key) {
            order.remove(&old_key);
        }
        order.extend(new_key.map(|key| (key, Arc::clone(id))));
    }
}

impl Pool {
    pub(crate) fn first(&self) -> Option<Priority> {
        self.members.first_key_value().map(|(priority, _)| *priority)
    }

    /// The member with this priority, and the priority of the next one.
    pub(crate) fn member(&self, priority: Priority) -> (&SubqueueId, Option<Priority>) {
        let mut members = self.members.range(priority..);
        let (_, member) = members.next().expect("priorities come from the pool");
        (member, members.next().map(|(next, _)| *next))
    }

    /// The first member from `from` on whose smallest request `fits`.
    pub(crate) fn first_fitting(&self, from: Priority, fits: &impl Fn(&Size) -> bool) -> Option<Priority> {
        self.sizes.find_map(from, fits, &Some)
    }

    pub(super) fn insert(&mut self, priority: Priority, subqueue: SubqueueId, least: Option<Size>) {
        self.members.insert(priority, subqueue);
        self.fronts.insert(priority.front, priority.rank);
        self.sizes.set(priority, least);
    }

    pub(super) fn remove(&mut self, priority: Priority) {
        self.members.remove(&priority);
        self.fronts.remove(&priority.front);
        self.sizes.set(priority, None);
    }
}

impl PoolId {
    fn is_throttled(&self, throttle: &Throttle) -> bool {
        self.cap == Cap::Reached || throttle.holds_tool(self.tool)
    }
}

impl PoolInputs<'_> {
    pub(super) fn cap(self, subqueue: &SubqueueId) -> Cap {
        let Some(graph) = subqueue.capped else { return Cap::None };
        if self.throttle.holds_graph(graph) {
            return Cap::Reached;
        }
        let may_be_irrevocable =
            self.core.graphs.get(&graph).is_some_and(|it| it.shape.may_be_irrevocable(subqueue.tool));
        Cap::Below { may_be_irrevocable, restore_grace: self.restore_grace(graph) }
    }

    /// The part of `State::graph_restore_wait` that cannot change while the graph has ready instances.
    fn restore_grace(self, graph: GraphNo) -> Option<Span> {
        if self.core.restore.as_ref()?.activated.is_some_and(|activated| graph.0 >= activated.base) {
            return None;
        }
        self.core.graphs.get(&graph)?.shape.guarded_tools().map(|it| it.disconnect_grace.unwrap_or_default()).max()
    }

    pub(super) fn priority(self, class: CostClass, subqueue: &SubqueueId, front: QueueItem) -> Priority {
        Priority { rank: subqueue.capped.and_then(|graph| Some(self.shares?.of(class, graph)?.0)), front }
    }
}
