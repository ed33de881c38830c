//! Limits on a document: its bytes, values and depth, and what aliases and parameters may add.

use crate::{Fault, Limits};

use super::{Position, Tree, Value, errors};

/// The maximum nesting depth of lists and maps.
pub const MAX_DEPTH: usize = 64;

/// A document may contain this many values (excluding keys) for each node that `Limits::nodes` allows.
pub const VALUES_PER_NODE: u64 = 8;

/// The maximum number of values that aliases may add to a document. Parameters have a separate budget of this size.
const MAX_COPIED_VALUES: u64 = 500_000;

/// The maximum bytes of keys and scalars that aliases may add to a document. Parameters have a separate budget of this
/// size.
const MAX_COPIED_BYTES: u64 = 32 << 20;

/// Whether a document might use aliases or parameters. If so, its size does not bound the cost of reading it.
pub fn may_expand(bytes: &[u8]) -> bool {
    // Bytes that are not UTF-8 are refused before they are parsed.
    std::str::from_utf8(bytes).is_ok_and(|text| {
        (text.contains('&') && text.contains('*')) || ["$param", "params", "{{"].iter().any(|it| text.contains(it))
    })
}

/// Counts a document's values and expansions, and fails when they exceed the limits.
#[derive(Clone)]
pub(super) struct Bounds {
    values: u64,
    max_values: u64,
    copied_values: u64,
    copied_bytes: u64,
    max_copied_bytes: u64,
}

/// The size of a tree.
#[derive(Clone, Copy, Default)]
pub(super) struct Extent {
    /// The number of values in the tree, at any depth.
    values: u64,
    /// The total bytes of the tree's keys and scalars.
    bytes: u64,
    /// The tree's nesting depth.
    levels: usize,
}

impl Extent {
    pub(super) fn of(tree: &Tree<'_>) -> Self {
        let add = |sum: Self, (key, child): (&str, &Tree<'_>)| {
            let child = Self::of(child);
            Self {
                values: sum.values + 1 + child.values,
                bytes: sum.bytes + key.len() as u64 + child.bytes,
                levels: sum.levels.max(1 + child.levels),
            }
        };
        match &tree.value {
            Value::Null | Value::Bool(_) => Self::default(),
            Value::Number(text) | Value::String(text) => Self { bytes: text.len() as u64, ..Self::default() },
            Value::List(items) => items.iter().map(|item| ("", item)).fold(Self::default(), add),
            Value::Map(entries) => entries.iter().map(|(key, value)| (&*key.text, value)).fold(Self::default(), add),
        }
    }
}

impl Bounds {
    pub(super) fn new(limits: &Limits) -> Self {
        Self {
            values: 0,
            max_values: u64::from(limits.nodes) * VALUES_PER_NODE,
            copied_values: 0,
            copied_bytes: 0,
            max_copied_bytes: limits.graph_bytes.min(MAX_COPIED_BYTES),
        }
    }

    /// Counts an alias or parameter expansion that replaces one value at `depth`. Call this before copying the value.
    pub(super) fn count_copy(&mut self, extent: Extent, depth: usize, position: Position) -> Result<(), Fault> {
        if depth + extent.levels > MAX_DEPTH {
            return Err(too_deep(position));
        }
        self.copied_values += extent.values;
        self.copied_bytes += extent.bytes;
        let (values, bytes) = (self.max_values.min(MAX_COPIED_VALUES), self.max_copied_bytes);
        let limit = if self.copied_values > values {
            format!("{values} values")
        } else if self.copied_bytes > bytes {
            format!("{bytes} bytes")
        } else {
            return Ok(());
        };
        Err(at(position, format!("aliases or parameters expand to more than {limit}; use fewer or smaller ones")))
    }

    /// Counts one value that is nested inside `depth` lists and maps.
    pub(super) fn count(&mut self, depth: usize, position: Position) -> Result<(), Fault> {
        self.values += 1;
        if depth > MAX_DEPTH {
            return Err(too_deep(position));
        }
        if self.values > self.max_values {
            let message = format!("the document has more than {} values; split it", self.max_values);
            return Err(at(position, message));
        }
        Ok(())
    }
}

/// The error for a value nested more than [`MAX_DEPTH`] levels deep.
pub(super) fn too_deep(position: Position) -> Fault {
    at(position, format!("lists and maps are nested more than {MAX_DEPTH} deep; flatten the document"))
}

/// Checks that the bytes are UTF-8 and within the size limit, and strips a byte order mark.
pub(super) fn text<'a>(bytes: &'a [u8], limits: &Limits) -> Result<&'a str, Fault> {
    if bytes.len() as u64 > limits.graph_bytes {
        let (length, limit) = (bytes.len(), limits.graph_bytes);
        return Err(errors::document_error(format!("the document has {length} bytes; at most {limit} are accepted")));
    }
    match std::str::from_utf8(bytes) {
        Ok(text) => Ok(text.strip_prefix('\u{feff}').unwrap_or(text)),
        Err(_) if bytes.starts_with(b"\xff\xfe") || bytes.starts_with(b"\xfe\xff") => {
            Err(at((1, 1), "the document is not UTF-8 but UTF-16; save it as UTF-8".to_owned()))
        }
        Err(error) => {
            let before = String::from_utf8_lossy(&bytes[..error.valid_up_to()]);
            let line = before.matches('\n').count() + 1;
            let column = before.rsplit('\n').next().map_or(0, |last| last.chars().count()) + 1;
            let message = format!("the document is not UTF-8: invalid byte {:#04x}", bytes[error.valid_up_to()]);
            Err(at(position(line, column), message))
        }
    }
}

/// An error in the text itself, which has a position but no path.
pub(super) fn at(position: Position, message: String) -> Fault {
    Fault { position: Some(position), ..errors::document_error(message) }
}

/// Converts a 1-based line and column to a position, saturating at `u32::MAX`.
pub(super) fn position(line: usize, column: usize) -> Position {
    let fit = |number| u32::try_from(number).unwrap_or(u32::MAX);
    (fit(line), fit(column))
}
