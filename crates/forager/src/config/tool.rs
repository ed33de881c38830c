//! The configuration of a tool that is an external program.

use std::path::Path;

use serde::{Deserialize, Serialize};

/// A tool that runs a program on the forager's machine. A graph can name a tool, but cannot define one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ToolProgram {
    /// The program and its arguments. The program is an absolute path or a name in `PATH`. No shell is involved.
    pub command: Vec<String>,
}

impl ToolProgram {
    /// Whether the program is a relative path.
    pub(super) fn is_relative(&self) -> bool {
        self.command.first().is_some_and(|program| program.contains('/') && !program.starts_with('/'))
    }

    pub(super) fn resolve(&mut self, dir: &Path) {
        if self.is_relative()
            && let Some(program) = self.command.first_mut()
        {
            *program = dir.join(&*program).to_string_lossy().into_owned();
        }
    }
}
