//! An error in a document, with its location.

use std::fmt;

/// One error in a document. All errors of a document are reported together.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Fault {
    /// The path of the value (`nodes.fetch.args.url`, `nodes[3].after[0]`); empty for the whole document.
    pub path: String,
    /// The 1-based line and column in the text, if known.
    pub position: Option<(u32, u32)>,
    /// A description of the error, usually with how to fix it.
    pub message: String,
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some((line, column)) = self.position {
            write!(f, "{line}:{column}: ")?;
        }
        if !self.path.is_empty() {
            write!(f, "{}: ", self.path)?;
        }
        f.write_str(&self.message)
    }
}
