//! Defines the tools: runs built-in ones, and prepares the start of programs.

mod arguments;
mod built_in;
mod job;
mod program;
mod tools;

pub(crate) use built_in::run as run_built_in;
pub(crate) use job::{Context, Job};
pub(crate) use program::prepare;
pub(crate) use tools::{Program, Tool, Tools};
