//! The `shell` of a node with `run`, which is compiled into the command.
//!
//! Foragers always start `/bin/sh`. A command for bash therefore becomes a script that replaces `sh` with bash, so a
//! forager of any version runs it correctly. Whatever shows a command to a user removes that script again.

use std::borrow::Cow;

use crate::document::errors::Errors;
use crate::document::json_string;
use crate::document::place::Place;

/// Precedes the quoted command. It is part of a graph's digest, so a change would make resubmissions conflict.
///
/// Without `--norc`, bash reads `~/.bashrc` when it appears to have been started by sshd.
const START_BASH: &str = "command -v bash >/dev/null || \
    { echo 'the node has shell: bash, but bash is not in PATH on this forager' >&2; exit 127; }\n\
    exec bash --norc -eo pipefail -c -- ";

/// A single quote within the quoted command.
const QUOTE: &str = r"'\''";

/// How the shell tool's arguments begin, for a plain and for a persistent node.
const COMMAND_KEYS: [&str; 2] = ["{\"run\":", "{\"worker\":"];

/// The shell that interprets a node's `run`.
#[derive(Clone, Copy, Default)]
pub(super) enum Shell {
    #[default]
    Sh,
    Bash,
}

impl Shell {
    pub(super) fn read(place: Place<'_, '_>, errors: &mut Errors) -> Option<Self> {
        place.one_of(&[("sh", Self::Sh), ("bash", Self::Bash)], errors)
    }

    /// The script for `/bin/sh` that runs `command` in this shell.
    pub(super) fn script(self, command: &str) -> Cow<'_, str> {
        match self {
            Self::Sh => Cow::Borrowed(command),
            Self::Bash => Cow::Owned(format!("{START_BASH}'{}'", command.replace('\'', QUOTE))),
        }
    }
}

/// The command in the shell tool's arguments as its author wrote it, and the name of its shell.
pub fn command_as_written(args: &str) -> Option<(String, &'static str)> {
    let key = COMMAND_KEYS.into_iter().find(|key| args.strip_prefix(key).is_some_and(|rest| rest.starts_with('"')))?;
    let (script, _) = json_string::read(args, key.len()).ok()?;
    let quoted = script.strip_prefix(START_BASH).and_then(|rest| rest.strip_prefix('\'')?.strip_suffix('\''));
    // A script that only resembles ours may do more than run the quoted command.
    let command = quoted.map(|quoted| quoted.replace(QUOTE, "'")).filter(|it| Shell::Bash.script(it) == script);
    Some(command.map_or_else(|| (script.into_owned(), "sh"), |command| (command, "bash")))
}

/// The shell tool's arguments with the author's command and `"shell": "bash"`, or `None` if they have no script for
/// bash. `args` may be cut off, as in a forager's history.
pub fn arguments_as_written(args: &str) -> Option<String> {
    let key = COMMAND_KEYS.into_iter().find(|key| args.starts_with(key))?;
    let escaped = |text: &str| json_string::json_string(text).trim_matches('"').to_owned();
    let quoted = args[key.len()..].strip_prefix(&format!("\"{}'", escaped(START_BASH)))?;
    let Ok((_, end)) = json_string::read(args, key.len()) else {
        return Some(format!("{key}\"{}", quoted.replace(&escaped(QUOTE), "'")));
    };
    let (command, shell) = command_as_written(args).filter(|(_, shell)| *shell == "bash")?;
    Some(format!("{key}{},\"shell\":\"{shell}\"{}", json_string::json_string(&command), &args[end..]))
}
