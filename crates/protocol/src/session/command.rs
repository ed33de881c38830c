//! What an attempt runs: a tool, a node's script, or a call of a node's worker.

use std::collections::BTreeMap;

use antfarm_model::{Name, OutputFormat, SHELL_TOOL};
use serde::Deserialize;
use serde_json::value::RawValue;

use crate::json_text::JsonText;

/// The command of an attempt. It keeps the text that the leader rendered, which can have 64 MiB and is part of the
/// review after a restore, and parses it only when the attempt starts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Command {
    /// A built-in or declared tool, with its arguments.
    Tool(JsonText),
    /// A node with `run`.
    Script(Script),
    /// A node with `run` and `persistent`.
    Worker(Worker),
}

impl Command {
    /// The command of a node whose rendered arguments are `args`. Takes constant time.
    pub fn new(tool: &Name, args: JsonText) -> Self {
        match tool.as_str() {
            // The document parser writes this key first.
            SHELL_TOOL if args.as_str().starts_with(r#"{"worker":"#) => Self::Worker(Worker(args)),
            SHELL_TOOL => Self::Script(Script(args)),
            _ => Self::Tool(args),
        }
    }

    /// The rendered arguments.
    pub fn args(&self) -> &JsonText {
        let (Self::Tool(args) | Self::Script(Script(args)) | Self::Worker(Worker(args))) = self;
        args
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Script(JsonText);

impl Script {
    /// `None` if the graph was not made from a document, and gives the shell tool other arguments.
    pub fn call(&self) -> Option<ScriptCall<'_>> {
        serde_json::from_str(self.0.as_str()).ok()
    }
}

#[derive(Deserialize)]
pub struct ScriptCall<'a> {
    /// The script for `/bin/sh`.
    pub run: String,
    pub output: Option<OutputFormat>,
    /// The node's `args`, which become environment variables.
    #[serde(borrow)]
    pub env: BTreeMap<String, &'a RawValue>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Worker(JsonText);

impl Worker {
    /// `None` in the same case as for [`Script::call`].
    pub fn call(&self) -> Option<WorkerCall<'_>> {
        serde_json::from_str(self.0.as_str()).ok()
    }
}

#[derive(Deserialize)]
pub struct WorkerCall<'a> {
    /// The script that starts a worker.
    pub worker: String,
    #[serde(borrow)]
    pub args: &'a RawValue,
}
