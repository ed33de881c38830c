//! Remembers where YAML read a leading `!` as a tag. In a condition or a command, its author meant a negation.

use std::collections::BTreeSet;

use super::errors::Errors;
use super::path::Path;
use super::{Position, Tree, written};

/// The positions of the strings that had the tag `!`, and of the aliases of such strings.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct BareTags(pub(super) BTreeSet<Position>);

impl BareTags {
    pub(super) fn contains(&self, tree: &Tree<'_>) -> bool {
        tree.as_str().is_some() && self.0.contains(&tree.position)
    }

    /// Reports each condition of `graph` that lost its `!`. This precedes expansion, whose result has no tags.
    pub(super) fn refuse_in_conditions(&self, graph: &Tree<'_>, errors: &mut Errors) {
        if self.0.is_empty() {
            return;
        }
        written::for_each_node(graph, None, &mut |node| {
            let text = node.tree.field("if").map(|tree| tree.field("expression").unwrap_or(tree));
            if let Some(text) = text.filter(|text| self.contains(text)) {
                let message = "YAML would drop the leading !; put the condition in quotes";
                errors.add(&Path::Key(node.path, "if"), text.position, || message.to_owned());
            }
        });
    }
}
