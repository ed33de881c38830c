//! A graph as NDJSON: the graph without `nodes` on the first line, then one node with its `id` per line.

use std::borrow::Cow;

use crate::{Fault, Limits};

use super::bare_tags::BareTags;
use super::bounds::{self, Bounds};
use super::errors::Errors;
use super::path::Path;
use super::read::{ParseError, Parsed};
use super::{Key, Tree, Value, json};

/// Reads the lines into the tree that the equivalent JSON document would have. Blank lines are ignored.
pub(super) fn read<'a>(bytes: &'a [u8], limits: &Limits) -> Result<Parsed<'a>, Fault> {
    let text = bounds::text(bytes, limits)?;
    let mut lines = text.split('\n').zip(1..).filter(|(line, _)| !line.trim_ascii().is_empty());
    let mut reader = Reader { bounds: Bounds::new(limits), errors: Errors::default(), is_faithful: true };
    let Some((first, line)) = lines.next() else {
        return Err(bounds::at(
            (1, 1),
            "the document is empty; its first line must be the graph without nodes".to_owned(),
        ));
    };
    let mut entries = match reader.line(first, line, &Path::Root, 0)? {
        Some(Tree { value: Value::Map(entries), .. }) => entries,
        Some(tree) => {
            let kind = tree.value.kind();
            return Err(bounds::at(
                tree.position,
                format!("the first line must be the graph without nodes, a map, not {kind}"),
            ));
        }
        None => Vec::new(),
    };
    if let Some((key, _)) = entries.iter().find(|(key, _)| key.text == "nodes") {
        reader.errors.add(&Path::Key(&Path::Root, "nodes"), key.position, || {
            "the first line must not have nodes; put each node on its own line, with its id".to_owned()
        });
        reader.is_faithful = false;
    }
    let path = Path::Key(&Path::Root, "nodes");
    let mut nodes = Vec::new();
    for (text, line) in lines {
        nodes.extend(reader.line(text, line, &Path::Index(&path, nodes.len()), 2)?);
    }
    let position = nodes.first().map_or((1, 1), |node| node.position);
    let key = Key { text: Cow::Borrowed("nodes"), position };
    entries.push((key, Tree { value: Value::List(nodes), position }));
    let tree = Tree { value: Value::Map(entries), position: (1, 1) };
    Ok(Parsed { tree, errors: reader.errors, is_faithful: reader.is_faithful, tags: BareTags::default() })
}

struct Reader {
    bounds: Bounds,
    errors: Errors,
    is_faithful: bool,
}

impl Reader {
    /// Parses a line. For invalid JSON, records an error and returns `None`, so that reading continues.
    fn line<'a>(
        &mut self,
        text: &'a str,
        line: usize,
        path: &Path<'_>,
        depth: usize,
    ) -> Result<Option<Tree<'a>>, Fault> {
        match json::read_value(text, json::Dialect::Strict, path, depth, line, &mut self.bounds, &mut self.errors) {
            Ok(tree) => Ok(Some(tree)),
            Err(ParseError::Limit(error)) => Err(error),
            Err(ParseError::Syntax(error)) => {
                self.is_faithful = false;
                self.errors.add(&Path::Root, error.position.unwrap_or((1, 1)), || error.message);
                Ok(None)
            }
        }
    }
}
