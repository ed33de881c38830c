//! The `shell` of a node with `run`, which is compiled into the command.
//!
//! Foragers always start `/bin/sh`. A command for bash therefore becomes a script that replaces `sh` with bash, so a
//! forager of any version runs it correctly.

use std::borrow::Cow;

use crate::document::errors::Errors;
use crate::document::place::Place;

/// Precedes the quoted command. It is part of a graph's digest, so a change would make resubmissions conflict.
///
/// Without `--norc`, bash reads `~/.bashrc` when it appears to have been started by sshd.
const START_BASH: &str = "command -v bash >/dev/null || \
    { echo 'the node has shell: bash, but bash is not in PATH on this forager' >&2; exit 127; }\n\
    exec bash --norc -eo pipefail -c -- ";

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
            Self::Bash => Cow::Owned(format!("{START_BASH}'{}'", command.replace('\'', r"'\''"))),
        }
    }
}
