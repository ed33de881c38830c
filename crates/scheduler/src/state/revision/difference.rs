//! Compares a node with the node of the same name in the revision before.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use antfarm_model::document::WorkChange;
use antfarm_model::{Action, Dependency, ForEach, Input, NodeFiles, NodeNo, Reference, SubGraph};
use antfarm_planted::{Bug, planted};

use super::Renumbering;
use crate::state::{RetryReason, Shape};

/// One node in two revisions.
#[derive(Clone, Copy)]
pub(super) struct Pair<'a> {
    pub(super) old: (&'a Shape, NodeNo),
    pub(super) new: (&'a Shape, NodeNo),
    /// For each node of the new shape, its number in the old one.
    pub(super) former: &'a [Option<NodeNo>],
}

impl<'a> Pair<'a> {
    /// Why the node's results no longer hold. The arguments of a sub-graph count only where its nodes use them.
    ///
    /// [`SubGraph::work_change_since`] draws the same line between work and settings in a sub-graph's document.
    pub(super) fn invalidation(self) -> Option<RetryReason> {
        let [old, new] = self.both(|shape, node| shape.node(node).map(|spec| spec.tool));
        if old != new || !(self.new.0.options(self.new.1).sub_graph().is_some() || self.has_same_arguments()) {
            Some(RetryReason::Changed)
        } else if !self.has_same_items() {
            Some(RetryReason::ItemsChanged)
        } else {
            (!self.has_same_files() || !self.has_same_datasets()).then_some(RetryReason::FilesChanged)
        }
    }

    /// Whether the node's `if` or `when` differs.
    pub(super) fn has_other_guard(self) -> bool {
        let [old, new] = self.both(|shape, node| {
            let options = shape.options(node);
            (shape.when(node), options.none_failed, options.any_succeeded)
        });
        old != new || !self.has_same_condition()
    }

    pub(super) fn has_same_dependencies(self) -> bool {
        self.lost_dependencies().is_some_and(|lost| lost.is_empty())
    }

    /// The dependencies that the node no longer has, by their old numbers. `None` if it has gained any.
    pub(super) fn lost_dependencies(self) -> Option<BTreeSet<Dependency>> {
        let [old, mut new] = self.both(|shape, node| shape.node(node).into_iter().flat_map(|spec| spec.needs()));
        let mut lost: BTreeSet<_> = old.collect();
        new.all(|of| self.as_former(of).is_some_and(|of| lost.remove(&of))).then_some(lost)
    }

    /// Whether an approval asks the same, or a sub-graph compiles to the same child for the same item.
    pub(super) fn has_same_action(self) -> bool {
        self.compare_actions(|old, new| old.document == new.document)
    }

    /// How the document of a sub-graph has changed. This parses both versions if they differ.
    pub(super) fn document_change(self) -> WorkChange {
        match self.both(|shape, node| shape.options(node).sub_graph()) {
            [Some(old), Some(new)] => new.work_change_since(old),
            _ => WorkChange::OtherWork,
        }
    }

    /// Whether an approval asks something else, or a sub-graph with this [`Self::document_change`] does other work.
    pub(super) fn adds_work(self, change: WorkChange) -> bool {
        !self.compare_actions(|_, _| change != WorkChange::OtherWork)
    }

    fn compare_actions(self, compare_documents: impl Fn(&SubGraph, &SubGraph) -> bool) -> bool {
        match self.both(|shape, node| shape.options(node).action.as_ref()) {
            [Some(Action::Graph(old)), Some(Action::Graph(new))] => {
                let imports = |(name, node): &(_, NodeNo)| (Clone::clone(name), self.former[node.0 as usize]);
                compare_documents(old, new)
                    && new
                        .imports
                        .iter()
                        .map(imports)
                        .eq(old.imports.iter().map(|(name, no)| (name.clone(), Some(*no))))
                    && self.has_same_arguments()
            }
            [old, new] => old == new,
        }
    }

    /// Where the items of a literal list were before, if the list has changed. Equal items keep their order.
    pub(super) fn item_moves(self) -> Option<Renumbering> {
        let [Some(ForEach::List(old)), Some(ForEach::List(new))] = self.for_each() else { return None };
        (old != new).then(|| {
            let mut indexes = BTreeMap::<&Arc<str>, VecDeque<u32>>::new();
            (0..).zip(old).for_each(|(index, item)| indexes.entry(item).or_default().push_back(index));
            Renumbering::of(new.iter().map(|item| indexes.get_mut(item)?.pop_front()))
        })
    }

    pub(super) fn has_same_condition(self) -> bool {
        let [old, new] =
            self.both(|shape, node| shape.options(node).condition.as_ref().map(|it| (&it.text, &it.params)));
        old == new
    }

    pub(super) fn are_same_references(
        self,
        old: impl Iterator<Item = Reference>,
        new: impl Iterator<Item = Reference>,
    ) -> bool {
        new.map(|one| Some(Reference { of: self.as_former(one.of)?, ..one })).eq(old.map(Some))
    }

    fn has_same_arguments(self) -> bool {
        let [Some(old), Some(new)] = self.both(Shape::node) else { return false };
        let [before, now] = self.both(|shape, node| shape.control(node).map_or(&[][..], |it| &it.placeholders));
        (old.json() == new.json() || planted(Bug::RevisionKeepsStaleResult))
            && before == now
            && self.are_same_references(old.references(), new.references())
    }

    /// Two literal lists count as the same, because their instances are matched one by one.
    fn has_same_items(self) -> bool {
        let [old, new] = self.both(|shape, node| shape.options(node).filters_items());
        let has_same_filter = !(old || new) || self.has_same_condition();
        has_same_filter
            && match self.for_each() {
                [Some(ForEach::List(_)), Some(ForEach::List(_))] => true,
                [Some(ForEach::Result { of: old, pointer: before }), Some(ForEach::Result { of, pointer })] => {
                    self.as_former(*of) == Some(*old) && before == pointer
                }
                [None, None] => matches!(self.both(Shape::node), [Some(old), Some(new)] if old.array == new.array),
                [_, _] => false,
            }
    }

    fn has_same_files(self) -> bool {
        match self.both(Shape::files) {
            [Some(old), Some(NodeFiles { inputs, outputs })] => {
                let inputs = inputs.iter().map(|one| Some(Input { of: self.as_former(one.of)?, ..one.clone() }));
                // Inputs are sorted by node number, so their order changes with that of the document.
                let inputs: Option<BTreeSet<Input>> = inputs.collect();
                old.outputs == *outputs && inputs.is_some_and(|inputs| inputs.iter().eq(&old.inputs))
            }
            [old, new] => old.is_none() && new.is_none(),
        }
    }

    /// Those of a sub-graph count only for the nodes that take them.
    fn has_same_datasets(self) -> bool {
        let [old, new] = self.both(Shape::options);
        new.sub_graph().is_some() || old.datasets == new.datasets
    }

    fn for_each(self) -> [Option<&'a ForEach>; 2] {
        self.both(|shape, node| shape.control(node)?.for_each.as_ref())
    }

    fn as_former(self, of: Dependency) -> Option<Dependency> {
        Some(Dependency { node: self.former[of.node.0 as usize]?, ..of })
    }

    pub(super) fn both<T>(self, read: impl Fn(&'a Shape, NodeNo) -> T) -> [T; 2] {
        [self.old, self.new].map(|(shape, node)| read(shape, node))
    }
}
