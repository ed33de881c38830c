//! Warns about nodes that share a file through a machine's temporary directory.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use crate::document::Tree;
use crate::document::quote::quote;

const DIRECTORIES: [&str; 3] = ["/tmp/", "/var/tmp/", "/dev/shm/"];

/// The fixed temporary paths in the commands of a graph's nodes, each with the first node that names it.
#[derive(Default)]
pub(super) struct TemporaryPaths<'t>(BTreeMap<&'t str, (String, Option<&'t str>)>);

impl<'t> TemporaryPaths<'t> {
    /// Warns if an earlier node names one of this node's paths, unless both have the same `pin`.
    pub(super) fn warning(&mut self, name: &str, node: &'t Tree<'t>, defaults: Option<&'t Tree<'t>>) -> Option<String> {
        let pin = node.field("pin").or_else(|| defaults?.field("pin")).map(|pin| pin.as_str().unwrap_or_default());
        let mut warning = None;
        for path in paths(node.field("run")?.as_str()?) {
            match self.0.entry(path) {
                Entry::Vacant(room) => drop(room.insert((name.to_owned(), pin))),
                Entry::Occupied(first) if first.get().0 == name || (pin.is_some() && first.get().1 == pin) => {}
                Entry::Occupied(first) => {
                    warning.get_or_insert_with(|| {
                        format!(
                            "{} uses {} too, but may run on another machine; pass the file with `outputs` and \
                             `inputs`, or give both nodes the same `pin`",
                            quote(&first.get().0),
                            quote(path)
                        )
                    });
                }
            }
        }
        warning
    }
}

/// A path with a variable, a glob or a template for `mktemp` is not fixed.
fn paths(command: &str) -> impl Iterator<Item = &str> {
    let words = command.split(|c: char| c.is_whitespace() || "\"'<>|&;()=,".contains(c));
    words.filter(|word| {
        let name = DIRECTORIES.iter().find_map(|directory| word.strip_prefix(directory));
        name.is_some_and(|name| !name.is_empty() && !name.contains(['$', '{', '`', '*', '?']) && !name.contains("XXX"))
    })
}
