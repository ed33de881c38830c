//! Sub-graphs from files. The client reads them and puts them in place of their names, so a cluster sees only inline ones.

use std::borrow::Cow;
use std::collections::BTreeMap;

use super::bare_tags::BareTags;
use super::bounds::{Bounds, Extent};
use super::quote::quote;
use super::{Format, Key, Position, Tree, Value, read};
use crate::{Fault, Limits, SubGraph};

/// The lines of included files are numbered from here on, beyond those of any document, so a position identifies its file.
const FIRST_LINE: u32 = 1 << 30;

/// Returns the content of a file, whose path is relative to the directory of the including document.
pub type ReadFile<'f> = &'f mut dyn FnMut(&str) -> Result<Vec<u8>, String>;

/// The files that a graph names in `graph` fields, at any depth.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Includes {
    /// Each sub-graph, by the position of its file's name in the including document.
    graphs: BTreeMap<Position, Tree<'static>>,
    /// By the number before its first line: each file's path, and where it is named.
    files: BTreeMap<u32, (String, Position)>,
    pub(super) tags: BareTags,
    bytes: u32,
    errors: Vec<Fault>,
}

impl Includes {
    /// Reads the files that a graph document names. Errors are kept until the document is read with the result.
    pub fn of_document(bytes: &[u8], limits: &Limits, format: Format, read_file: ReadFile<'_>) -> Self {
        let may_include = bytes.windows(5).any(|word| word == b"graph");
        let parsed = may_include.then(|| read::read(bytes, limits, format).ok()).flatten();
        parsed.map_or_default(|parsed| Self::of_tree(parsed.tree, limits, read_file))
    }

    /// Like [`Self::of_document`], for a parsed graph.
    pub fn of_tree(mut graph: Tree<'_>, limits: &Limits, read_file: ReadFile<'_>) -> Self {
        let mut loader = Loader { includes: Self::default(), bounds: Bounds::new(limits), limits, read_file };
        let loaded = each_name(&mut graph, 0, &mut |name, depth| {
            let graph = loader.load(name, "", depth)?;
            loader.includes.graphs.insert(name.position, graph);
            Ok(())
        });
        Self { errors: loaded.err().unwrap_or_default(), ..loader.includes }
    }

    /// Moves an error in an included file to the place that names the file, and adds its own place to the message.
    pub fn locate(&self, error: Fault) -> Fault {
        let Some((line, column)) = error.position else { return error };
        let Some((before, (file, _))) = self.files.range(..line).next_back() else { return error };
        let message = format!("in {}:{}:{column}: {}", file.escape_debug(), line - before, error.message);
        Fault { position: Some(self.outermost((line, column))), message, ..error }
    }

    pub(super) fn locate_all(&self, errors: Vec<Fault>) -> Vec<Fault> {
        errors.into_iter().map(|error| self.locate(error)).collect()
    }

    /// Replaces the files' names with their contents. The errors need [`Self::locate`].
    pub(super) fn insert_into(&self, graph: &mut Tree<'_>) -> Result<(), Vec<Fault>> {
        if !self.errors.is_empty() {
            return Err(self.errors.clone());
        }
        if self.graphs.is_empty() {
            return Ok(());
        }
        each_name(graph, 0, &mut |name, _| {
            if let Some(graph) = self.graphs.get(&name.position) {
                name.value = graph.value.clone();
            }
            Ok(())
        })
    }

    /// Gives every included value the position of its file's name.
    pub(super) fn flatten<'a>(&self, tree: Tree<'a>) -> Tree<'a> {
        if self.graphs.is_empty() { tree } else { moved(tree, &|position| self.outermost(position)) }
    }

    fn outermost(&self, position: Position) -> Position {
        self.files.range(..position.0).next_back().map_or(position, |(_, (_, named_at))| self.outermost(*named_at))
    }
}

struct Loader<'l, 'f> {
    includes: Includes,
    bounds: Bounds,
    limits: &'l Limits,
    read_file: ReadFile<'f>,
}

impl Loader<'_, '_> {
    /// Reads the file that `name` names within `directory`, with the files that it names in turn.
    fn load(&mut self, name: &Tree<'_>, directory: &str, depth: usize) -> Result<Tree<'static>, Vec<Fault>> {
        let Value::String(relative) = &name.value else { unreachable!("`each_name` visits only strings") };
        let path = if relative.starts_with('/') { relative.to_string() } else { format!("{directory}{relative}") };
        let error = |message: String| vec![Fault { path: String::new(), position: Some(name.position), message }];
        if depth > SubGraph::MAX_DEPTH {
            return Err(error(format!(
                "sub-graphs may nest at most {} deep; does {} include itself?",
                SubGraph::MAX_DEPTH,
                quote(&path)
            )));
        }
        let too_large = || {
            error(format!(
                "with {}, the included files are too large; use for_each instead of many nodes",
                quote(&path)
            ))
        };
        let bytes = (self.read_file)(&path).map_err(error)?;
        let before = FIRST_LINE + self.includes.bytes;
        let total = u64::from(self.includes.bytes) + bytes.len() as u64 + 2;
        self.includes.bytes = u32::try_from(total)
            .ok()
            .filter(|it| *it < FIRST_LINE && total <= self.limits.graph_bytes)
            .ok_or_else(too_large)?;
        self.includes.files.insert(before, (path.clone(), name.position));
        let shift = |(line, column): Position| (before + line, column);
        let format = path.rsplit_once('.').map_or(Format::Detect, |(_, extension)| Format::of_extension(extension));
        let shifted = |error: Fault| Fault { position: Some(shift(error.position.unwrap_or((1, 1)))), ..error };
        let (tree, tags) = read::parse_with_tags(&bytes, self.limits, format)
            .map_err(|errors| errors.into_iter().map(shifted).collect::<Vec<_>>())?;
        self.includes.tags.0.extend(tags.0.into_iter().map(shift));
        if !matches!(tree.value, Value::Map(_)) {
            return Err(error(format!("{} must hold a graph, not {}", quote(&path), tree.value.kind())));
        }
        self.bounds.count_copy(Extent::of(&tree), 3 * depth, name.position).map_err(|_| too_large())?;
        let (mut tree, directory) = (moved(tree, &shift), &path[..path.rfind('/').map_or(0, |slash| slash + 1)]);
        each_name(&mut tree, depth, &mut |name, depth| {
            self.load(name, directory, depth).map(|graph| name.value = graph.value)
        })?;
        Ok(tree)
    }
}

type Visit<'v, 'a> = &'v mut dyn FnMut(&mut Tree<'a>, usize) -> Result<(), Vec<Fault>>;

/// Visits each `graph` that is a file's name, with its depth.
fn each_name<'a>(graph: &mut Tree<'a>, depth: usize, visit: Visit<'_, 'a>) -> Result<(), Vec<Fault>> {
    let nodes: Vec<&mut Tree<'a>> = match field(graph, "nodes").map(|nodes| &mut nodes.value) {
        Some(Value::Map(entries)) => entries.iter_mut().map(|(_, node)| node).collect(),
        Some(Value::List(nodes)) => nodes.iter_mut().collect(),
        Some(_) | None => Vec::new(),
    };
    nodes.into_iter().filter_map(|node| field(node, "graph")).try_for_each(|inner| {
        if matches!(inner.value, Value::String(_)) {
            visit(inner, depth + 1)
        } else {
            each_name(inner, depth + 1, visit)
        }
    })
}

fn field<'t, 'a>(map: &'t mut Tree<'a>, name: &str) -> Option<&'t mut Tree<'a>> {
    let Value::Map(entries) = &mut map.value else { return None };
    entries.iter_mut().find(|(key, _)| key.text == name).map(|(_, value)| value)
}

/// A copy of a tree with other positions, which owns its text.
fn moved(tree: Tree<'_>, to: &dyn Fn(Position) -> Position) -> Tree<'static> {
    let owned = |text: Cow<'_, str>| Cow::Owned(text.into_owned());
    let entry =
        |(key, value): (Key<'_>, _)| (Key { text: owned(key.text), position: to(key.position) }, moved(value, to));
    let value = match tree.value {
        Value::Null => Value::Null,
        Value::Bool(value) => Value::Bool(value),
        Value::Number(text) => Value::Number(owned(text)),
        Value::String(text) => Value::String(owned(text)),
        Value::List(items) => Value::List(items.into_iter().map(|item| moved(item, to)).collect()),
        Value::Map(entries) => Value::Map(entries.into_iter().map(entry).collect()),
    };
    Tree { value, position: to(tree.position) }
}
