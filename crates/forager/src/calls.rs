//! Counts tool calls, so that a client can verify that every submitted instance ran exactly once.

use antfarm_model::{GraphNo, NodeNo};
use antfarm_protocol::splitmix64;

/// The number of tool calls, and an order-independent digest of their instances.
///
/// Two different sets of calls have the same count and digest with a probability of about 2^-64. Memory use is
/// constant.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Calls {
    /// The number of calls.
    pub number: u64,
    /// The wrapping sum of the hashes of the called instances.
    pub digest: u64,
}

impl Calls {
    /// Records a tool call for an instance.
    pub fn note(&mut self, graph: GraphNo, node: NodeNo, index: u32) {
        let instance = splitmix64(graph.0) ^ (u64::from(node.0) << 32 | u64::from(index));
        self.number += 1;
        self.digest = self.digest.wrapping_add(splitmix64(instance));
    }

    /// Takes back a call that did not take place after all.
    pub(crate) fn take_back(&mut self, graph: GraphNo, node: NodeNo, index: u32) {
        let mut one = Self::default();
        one.note(graph, node, index);
        (self.number, self.digest) = (self.number.saturating_sub(1), self.digest.wrapping_sub(one.digest));
    }

    /// Merges another set of calls into this one.
    pub fn add(&mut self, others: Self) {
        self.number += others.number;
        self.digest = self.digest.wrapping_add(others.digest);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn calls(of: impl IntoIterator<Item = (u64, u32, u32)>) -> Calls {
        let mut calls = Calls::default();
        of.into_iter().for_each(|(graph, node, index)| calls.note(GraphNo(graph), NodeNo(node), index));
        calls
    }

    #[test]
    fn the_digest_of_tool_calls_is_the_same_in_any_order_and_after_merging_or_taking_back() {
        let mut sum = calls([(1, 0, 2), (1, 0, 0)]);
        sum.add(calls([(2, 7, 0), (3, 4, 5), (1, 0, 1)]));
        sum.take_back(GraphNo(3), NodeNo(4), 5);
        assert_eq!(sum, calls([(1, 0, 0), (1, 0, 1), (1, 0, 2), (2, 7, 0)]));
    }

    #[test]
    fn the_digest_of_tool_calls_changes_if_one_call_is_duplicated_and_another_is_missing() {
        let each = calls((0..100).map(|index| (1, 0, index)));
        for (twice, never) in [(3, 4), (0, 99), (98, 1)] {
            let other = calls((0..100).map(|index| (1, 0, if index == never { twice } else { index })));
            assert_eq!(other.number, each.number);
            assert_ne!(other.digest, each.digest, "{twice} ran twice, {never} never");
        }
        assert_ne!(calls([(1, 2, 3)]), calls([(1, 3, 2)]));
        assert_ne!(calls([(1, 2, 3)]), calls([(2, 1, 3)]));
    }
}
