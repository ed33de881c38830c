//! Finds the subqueues that a forager matches, without visiting the others.

use std::collections::BTreeSet;
use std::ops::Bound;

use antfarm_model::ToolNo;

use super::offers::{OfferChange, Property};
use super::subqueues::SubqueueId;
use crate::collections::of_set;

/// The subqueues that need more than a tool, by the sorted list of the properties that they need.
///
/// Lists with a common prefix are adjacent, so the set is searched like a trie. A label that many subqueues share
/// therefore costs nothing if the forager lacks another of their labels.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Needs {
    members: BTreeSet<Member>,
    /// The total length of the members' keys.
    properties: usize,
}

type Member = (Vec<Property>, SubqueueId);

impl Needs {
    pub(super) fn insert(&mut self, subqueue: &SubqueueId) {
        if let Some(member) = member(subqueue) {
            self.properties += member.0.len();
            self.members.insert(member);
        }
    }

    pub(super) fn remove(&mut self, subqueue: &SubqueueId) {
        if let Some(member) = member(subqueue) {
            self.properties -= member.0.len();
            self.members.remove(&member);
        }
    }

    /// The subqueues that gain or lose a forager, each once.
    pub(super) fn affected_by(&self, changes: &[OfferChange]) -> impl Iterator<Item = &SubqueueId> {
        let mut keys = BTreeSet::new();
        for OfferChange { before, after } in changes {
            keys.extend(self.met_by(before).symmetric_difference(&self.met_by(after)).copied());
        }
        keys.into_iter()
            .flat_map(|key| self.seek(key).take_while(move |(of, _)| of == key))
            .map(|(_, subqueue)| subqueue)
    }

    /// The keys that are subsets of `offered`. Takes one lookup per property for each prefix that is such a subset.
    fn met_by(&self, offered: &BTreeSet<Property>) -> BTreeSet<&[Property]> {
        let (mut met, mut prefixes) = (BTreeSet::new(), vec![Vec::new()]);
        while let Some(mut prefix) = prefixes.pop() {
            let after = prefix.last().map_or(Bound::Unbounded, Bound::Excluded);
            for property in offered.range::<Property, _>((after, Bound::Unbounded)) {
                prefix.push(property.clone());
                if let Some((key, _)) = self.seek(&prefix).next()
                    && key.starts_with(&prefix)
                {
                    met.extend((key.len() == prefix.len()).then_some(key.as_slice()));
                    prefixes.push(prefix.clone());
                }
                prefix.pop();
            }
        }
        met
    }

    fn seek(&self, key: &[Property]) -> impl Iterator<Item = &Member> + use<'_> {
        self.members.range((key.to_vec(), SubqueueId::first_of(ToolNo(0)))..)
    }

    /// Memory use in bytes, without the labels' text.
    pub(super) fn bytes(&self) -> usize {
        of_set(&self.members) + self.properties * size_of::<Property>()
    }
}

fn member(subqueue: &SubqueueId) -> Option<Member> {
    let mut key: Vec<_> = Property::needed_by(subqueue).collect();
    key.sort_unstable();
    key.shrink_to_fit();
    (!key.is_empty()).then(|| (key, subqueue.clone()))
}
