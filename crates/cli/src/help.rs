//! The long `--help` text of each command, and the command overview.
//!
//! Each command includes the text file in `help/` that is named after it, with examples, exit statuses, environment
//! variables and related commands. Tests parse every example with the real command-line parser.

mod overview;
#[cfg(test)]
mod shell;
#[cfg(test)]
mod tests;

pub(crate) use overview::grouped;
