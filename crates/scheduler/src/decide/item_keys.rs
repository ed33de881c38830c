//! Computes idempotency keys from the items of a `for_each` list.
//!
//! A key ends with the item's digest and the number of equal items before it. That count depends on all earlier items,
//! so the leader reads each list once, in bounded steps, and caches the keys. The cache is not replicated.

use std::collections::BTreeMap;

use antfarm_model::{GraphNo, NodeNo, Results, item_digest, without_attachers};

use crate::machine::State;
use crate::state::{Child, GraphRecord, Template};

/// The maximum bytes of items to read between two calls of [`ItemKeys::renew_budget`].
const BUDGET_BYTES: usize = 1 << 20;

/// The fixed cost of looking up one item, in bytes of budget.
const ITEM_BYTES: usize = 512;

/// A cache of idempotency keys for the `for_each` lists that are being dispatched. It takes 20 bytes for each item
/// read, and about 40 more for each distinct item until the list is read to the end.
#[derive(Debug, Default)]
pub struct ItemKeys {
    lists: BTreeMap<(GraphNo, NodeNo), List>,
    spent_bytes: usize,
}

#[derive(Debug, Default)]
struct List {
    /// The run for which this list was cached; a retry may change the items.
    run: u32,
    /// For each item read: its digest, and the number of equal items before it.
    items: Vec<([u8; 16], u32)>,
    occurrences: BTreeMap<[u8; 16], u32>,
}

impl ItemKeys {
    /// The key of an instance of a node that [has computed keys](GraphRecord::has_computed_keys). With item keys it is
    /// `graph@number/node/digest-occurrence`. In a child, the node and the item or index of each parent come first.
    ///
    /// Returns `None` if the budget ends before the item is reached. Every call reads at least one more item.
    pub fn key(&mut self, graph: &GraphRecord, node: NodeNo, index: u32) -> Option<String> {
        if graph.has_item_keys(node) {
            return self.key_with_items(graph, node, index);
        }
        // The form that a forager gives, with the indexes that the items had before any revision moved them.
        let shape = graph.shape();
        let part = |node, index, separator| {
            let name = shape.local_name(node);
            let is_array = graph.array_len(node).is_some();
            if is_array { format!("{name}{separator}{}", graph.key_index(node, index)) } else { name.to_owned() }
        };
        let parents = shape.owners(node).map(Child::parent);
        let name =
            parents.fold(part(node, index, '/'), |below, (node, index)| format!("{}.{below}", part(node, index, '.')));
        Some(format!("{}@{}/{name}", shape.graph().id, graph.no))
    }

    fn key_with_items(&mut self, graph: &GraphRecord, node: NodeNo, index: u32) -> Option<String> {
        let shape = graph.shape();
        let start = match shape.owner(node).map(Child::parent) {
            Some((parent, index)) => self.key_with_items(graph, parent, index)?,
            None => format!("{}@{}", shape.graph().id, graph.no),
        };
        let end = if graph.expanded.contains_key(&node) {
            self.item_key(graph, node, index)?
        } else {
            graph.key_index(node, index)
        };
        Some(format!("{start}/{}/{end}", shape.local_name(node)))
    }

    fn item_key(&mut self, graph: &GraphRecord, node: NodeNo, index: u32) -> Option<String> {
        let template = Template::new(graph, node, graph)?;
        let list = self.lists.entry((graph.no, node)).or_default();
        if list.run != graph.run {
            *list = List { run: graph.run, ..List::default() };
        }
        let lookup_bytes = ITEM_BYTES + scanned_per_item(&template);
        for next in u32::try_from(list.items.len()).ok()?..=index {
            let item = template.item(next).unwrap_or("null");
            list.push(item_digest(&without_attachers(item)));
            self.spent_bytes += lookup_bytes + item.len();
            if self.spent_bytes >= BUDGET_BYTES {
                break;
            }
        }
        if list.items.len() >= graph.instance_count(node) as usize {
            list.occurrences.clear();
        }
        let (digest, occurrence) = list.items.get(index as usize)?;
        let digest = u128::from_be_bytes(*digest);
        Some(format!("{digest:032x}-{occurrence}"))
    }

    /// Resets the read budget, so that `key` can read more items.
    pub fn renew_budget(&mut self) {
        self.spent_bytes = 0;
    }

    /// Whether the read budget is exhausted, so that [`key`](Self::key) may have returned `None`.
    pub fn is_spent(&self) -> bool {
        self.spent_bytes >= BUDGET_BYTES
    }

    /// Whether the cache holds no list.
    pub fn is_empty(&self) -> bool {
        self.lists.is_empty()
    }

    /// Drops the lists whose instances will not be assigned again. O(lists).
    pub fn release_finished(&mut self, state: &State) {
        self.lists.retain(|(graph, node), _| {
            let unfinished = state.graph(*graph).filter(|graph| graph.finished_at.is_none());
            unfinished.and_then(|graph| graph.progress(*node)).is_some_and(|progress| progress.unsettled > 0)
        });
    }
}

impl List {
    fn push(&mut self, digest: [u8; 16]) {
        let before = self.occurrences.entry(digest).or_default();
        self.items.push((digest, *before));
        *before += 1;
    }
}

/// The bytes scanned to find one item: the length of the whole source result, or zero if that result has a pointer
/// index.
fn scanned_per_item(Template { record, control, .. }: &Template<'_, GraphRecord>) -> usize {
    let source = control.list_source().map(|of| (of.node, of.index.unwrap_or(0)));
    let unindexed = source.filter(|(node, index)| record.pointer_index(*node, *index).is_none());
    unindexed.and_then(|(node, index)| record.result(node, index)).map_or(0, str::len)
}
