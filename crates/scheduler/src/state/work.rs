//! The units of work that can be blamed on a forager: a tool, or one command of the shell tool.

use antfarm_model::{NodeNo, SHELL_TOOL, ToolNo};

use super::{Shape, hash_pair};

/// All Python tasks have one command. It ends like this, and their first argument names the function.
const PYTHON_START: &str = "/_start.py";
const FIRST_ARGUMENT: &str = "\",\"args\":[\"";

/// What a count of failures or a quarantine covers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Work {
    Tool(ToolNo),
    Command(CommandDigest),
}

/// Identifies a `run` command or a Python task, together with its bundle. It is stored, so its derivation is fixed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct CommandDigest(pub(crate) u64);

impl Shape {
    /// The command of a node with `run`. O(length of the command).
    pub(crate) fn command(&self, node: NodeNo) -> Option<Work> {
        let node = self.node(node).filter(|node| node.tool.as_str() == SHELL_TOOL)?;
        let bundle = self.bundle().map_or_default(|digest| digest.0);
        let hash = hash_pair([&bundle, without_arguments(node.json())]);
        Some(Work::Command(CommandDigest(u64::from_le_bytes(*hash.first_chunk()?))))
    }

    /// A node's tool, followed by its command if it has one.
    pub(crate) fn work(&self, node: NodeNo) -> impl Iterator<Item = Work> + Clone + use<> {
        [Work::Tool(self.tool(node).tool)].into_iter().chain(self.command(node))
    }
}

/// The start of the [shell tool's arguments](SHELL_TOOL) that selects the code to run.
fn without_arguments(json: &str) -> &[u8] {
    let bytes = json.as_bytes();
    let (command, rest) = bytes.split_at(json.find(":\"").map_or(0, |at| end_of_string(bytes, at + 2)));
    if command.ends_with(PYTHON_START.as_bytes()) && rest.starts_with(FIRST_ARGUMENT.as_bytes()) {
        &bytes[..end_of_string(bytes, command.len() + FIRST_ARGUMENT.len())]
    } else {
        command
    }
}

/// The position of the quote that closes the JSON string whose contents start `at` there.
fn end_of_string(json: &[u8], mut at: usize) -> usize {
    while let Some(byte) = json.get(at).filter(|byte| **byte != b'"') {
        at += if *byte == b'\\' { 2 } else { 1 };
    }
    at.min(json.len())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_command_and_a_python_tasks_name_select_the_code() {
        for (code, rest) in [
            (r#"{"run":"echo \"$A\" \\"#, r#"","env":{"A":"1"}}"#),
            (r#"{"worker":"./serve"#, r#"","args":["a.csv"]}"#),
            (r#"{"worker":"exec python3 _py/_start.py","args":["jobs:train"#, r#"",[1]]}"#),
            (r#"{"run":"unfinished\"#, ""),
            ("", "null"),
        ] {
            assert_eq!(without_arguments(&format!("{code}{rest}")), code.as_bytes());
        }
    }
}
