//! Collects a bounded number of errors for one document.

use crate::Fault;

use std::collections::BTreeSet;

use super::{Position, path::Path};

/// The maximum number of errors that are reported individually. Further errors are only counted.
pub const MAX_FAULTS: usize = 100;

/// The length at which an error's path is truncated. The error's line and column still locate the value.
const LONGEST_PATH_BYTES: usize = 512;

/// Collects errors. Messages beyond [`MAX_FAULTS`] are never formatted.
#[derive(Default)]
pub(super) struct Errors {
    kept: Vec<Fault>,
    more: usize,
    /// While a sub-graph is checked, the values that depend on arguments which are not known yet. Their errors are
    /// dropped, because the leader checks them when it starts the child.
    pub(super) unknown: BTreeSet<Position>,
}

impl Errors {
    pub(super) fn add(&mut self, path: &Path<'_>, position: Position, message: impl FnOnce() -> String) {
        if self.unknown.contains(&position) {
            return;
        }
        if self.kept.len() < MAX_FAULTS {
            self.kept.push(Fault { path: shown(path), position: Some(position), message: message() });
        } else {
            self.more += 1;
        }
    }

    /// Collects the errors of a document that stands at `path` within this one.
    pub(super) fn nested<T>(&mut self, path: &Path<'_>, read: impl FnOnce(&mut Self) -> T) -> T {
        let first = self.kept.len();
        let value = read(self);
        for error in &mut self.kept[first..] {
            let dot = if error.path.is_empty() || error.path.starts_with('[') { "" } else { "." };
            error.path = format!("{}{dot}{}", shown(path), error.path);
        }
        value
    }

    /// Collects errors even about values that are not known yet.
    pub(super) fn strictly<T>(&mut self, read: impl FnOnce(&mut Self) -> T) -> T {
        let unknown = std::mem::take(&mut self.unknown);
        let value = read(self);
        self.unknown = unknown;
        value
    }

    pub(super) fn is_empty(&self) -> bool {
        self.kept.is_empty()
    }

    pub(super) fn count(&self) -> usize {
        self.kept.len() + self.more
    }

    /// Whether the error limit is reached, so that further errors are only counted.
    pub(super) fn is_full(&self) -> bool {
        self.kept.len() == MAX_FAULTS
    }

    /// Returns the errors in document order.
    pub(super) fn finish(mut self) -> Vec<Fault> {
        self.kept.sort_by_key(|error| error.position);
        if self.more > 0 {
            let message = match self.more {
                1 => "and 1 more error".to_owned(),
                more => format!("and {more} more errors"),
            };
            self.kept.push(Fault { path: String::new(), position: None, message });
        }
        self.kept
    }
}

fn shown(path: &Path<'_>) -> String {
    let whole = path.to_string();
    if whole.len() <= LONGEST_PATH_BYTES {
        return whole;
    }
    format!("{}…", &whole[..whole.floor_char_boundary(LONGEST_PATH_BYTES)])
}

/// An error about the document as a whole.
pub(super) fn document_error(message: String) -> Fault {
    Fault { path: String::new(), position: None, message }
}
