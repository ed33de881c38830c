//! `antfarm fence`: keeps stale attempts from having side effects.

use std::env;
use std::ffi::{OsStr, OsString};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use antfarm_model::{Fence as Token, Span};
use anyhow::Context;
use clap::Args;
use serde_json::json;

use crate::console::Console;
use crate::exit::{Exit, Stop};
use crate::fence::{Entry, FenceError, Fences, Key, KeyLock};

/// Check a fencing token to block side effects of stale attempts
///
/// A tool calls this before a side effect. It compares the attempt's fencing token (fence) with the highest one
/// recorded for the same key, and stores the higher of the two on disk. A lower token is stale and is refused, because
/// a newer attempt has started. An equal token is the same attempt and is admitted.
///
/// With a COMMAND, it locks the key and executes the command in its place, so the check and the effect are atomic.
/// After a newer attempt is admitted, an older command with that key never starts. A command that has started, and
/// every process that inherited its open files, must exit before a newer attempt is admitted. Without a COMMAND, an
/// attempt can become stale between the check and its next action.
///
/// It protects only attempts that share the fence directory, so put that directory on the disk or network file system
/// that the effect writes to. docs/fencing.md lists the limits and has recipes for databases and object stores, which
/// are better at checking fencing tokens themselves.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../help/fence.txt"))]
pub(crate) struct Fence {
    /// Fence directory
    #[arg(long, value_name = "DIR", env = "ANTFARM_FENCE_DIR")]
    dir: PathBuf,
    /// Key of the protected resource [default: graph, node and index of this attempt]
    ///
    /// Any bytes. Fencing tokens of different nodes are unrelated: use a custom key only if all attempts that share it
    /// should exclude each other in assignment order.
    #[arg(long = "fence-key", id = "fence_key", value_name = "KEY", allow_hyphen_values = true)]
    key: Option<OsString>,
    /// Fencing token of this attempt
    #[arg(long = "fence", value_name = "N", env = "ANTFARM_FENCE", required_unless_present = "init")]
    #[arg(value_parser = clap::value_parser!(u64).range(1..))]
    own: Option<u64>,
    /// How long to wait for another attempt with this key to finish
    #[arg(long, value_name = "TIME", default_value = "10s")]
    wait: Span,
    /// Create the fence directory; an existing one is left unchanged
    #[arg(long, conflicts_with_all = ["fence_key", "command"])]
    init: bool,
    /// Command to execute in place of this process, after `--`
    #[arg(last = true, value_name = "COMMAND")]
    command: Vec<OsString>,
}

impl Fence {
    pub(crate) fn run(&self, console: &Console) -> anyhow::Result<Exit> {
        let Some(fence) = self.own.filter(|_| !self.init) else { return self.make_folder(console) };
        let key = self.key()?;
        let entry = Fences::open(&self.dir).and_then(|fences| fences.enter(&key, Token(fence), self.wait));
        match entry.map_err(stop)? {
            Entry::Stale(highest) => {
                if console.json() && self.command.is_empty() {
                    let answer =
                        json!({"key": key.to_string(), "fence": fence, "admitted": false, "highest": highest.0});
                    console.result(&answer, String::new)?;
                }
                Err(Stop::fenced(format!(
                    "refused by the fence: an attempt with fencing token {highest} was already admitted for {key}, and this \
                     one has {fence}. A newer attempt was started, so this one must have no further effect; exit with \
                     this status (76)"
                )))
            }
            Entry::Admitted(lock) if !self.command.is_empty() => Err(self.exec_command(&lock)),
            Entry::Admitted(_) => {
                let answer = json!({"key": key.to_string(), "fence": fence, "admitted": true, "highest": fence});
                console.result(&answer, String::new)?;
                Ok(Exit::Done)
            }
        }
    }

    fn make_folder(&self, console: &Console) -> anyhow::Result<Exit> {
        Fences::init(&self.dir).map_err(stop)?;
        console.info(&format!("{} is a fence directory", self.dir.display()));
        Ok(Exit::Done)
    }

    fn key(&self) -> anyhow::Result<Key> {
        let bytes = match &self.key {
            Some(key) => key.as_bytes().to_vec(),
            None => own_key(|name| env::var_os(name)).ok_or_else(|| {
                Stop::usage(
                    "no key: pass --fence-key, or run this in a tool, where ANTFARM_GRAPH and ANTFARM_NODE are set",
                )
            })?,
        };
        Key::new(&bytes).map_err(|why| Stop::usage(why.to_string()))
    }

    /// Executes the command in place of this process, passing it the lock. Returns only on failure, when nothing has
    /// run and the lock can safely be released.
    fn exec_command(&self, lock: &KeyLock) -> anyhow::Error {
        let Some((program, arguments)) = self.command.split_first() else {
            return Stop::usage("there is no command");
        };
        if let Err(error) = lock.keep_across_exec().context("cannot pass the lock to the command") {
            return error;
        }
        let error = Command::new(program).args(arguments).exec();
        Stop::usage(format!("{} could not be started: {error}", Path::new(program).display()))
    }
}

/// The default fence key of the attempt that runs this process: `graph/node` or `graph/node/index`.
fn own_key(variable: impl Fn(&str) -> Option<OsString>) -> Option<Vec<u8>> {
    let set = |name| variable(name).filter(|value| !value.is_empty());
    let (graph, node) = (set("ANTFARM_GRAPH")?, set("ANTFARM_NODE")?);
    let parts: Vec<OsString> = [graph, node].into_iter().chain(set("ANTFARM_ARRAY_INDEX")).collect();
    Some(parts.join(OsStr::new("/")).as_bytes().to_vec())
}

fn stop(error: FenceError) -> anyhow::Error {
    if matches!(error, FenceError::Locked { .. }) { Stop::temporary(error.to_string()) } else { error.into() }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn own(variables: &[(&str, &str)]) -> Option<String> {
        let find = |name: &str| variables.iter().find(|(known, _)| *known == name).map(|(_, value)| value.into());
        own_key(find).map(|key| String::from_utf8(key).expect("UTF-8"))
    }

    #[test]
    fn the_default_fence_key_is_the_graph_node_and_array_index() {
        let node = [("ANTFARM_GRAPH", "nightly"), ("ANTFARM_NODE", "clean")];
        assert_eq!(own(&node).as_deref(), Some("nightly/clean"));
        let instance = [node[0], node[1], ("ANTFARM_ARRAY_INDEX", "3")];
        assert_eq!(own(&instance).as_deref(), Some("nightly/clean/3"));
    }

    #[test]
    fn there_is_no_default_fence_key_without_both_a_graph_and_a_node() {
        assert_eq!(own(&[]), None);
        assert_eq!(own(&[("ANTFARM_GRAPH", "nightly")]), None);
        assert_eq!(own(&[("ANTFARM_GRAPH", "nightly"), ("ANTFARM_NODE", "")]), None);
    }
}
