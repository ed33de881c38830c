//! Names that earlier releases exported.

use std::process::ExitStatus;

use crate::console::Console;
use crate::local_cluster::{child, supervise};

/// The former name of [`supervise::Supervision`].
#[deprecated(note = "use `Supervision`")]
pub type Surroundings = supervise::Supervision;

/// The former name of [`child::was_terminated`].
#[deprecated(note = "use `was_terminated`")]
pub fn was_told_to_end(status: ExitStatus) -> bool {
    child::was_terminated(status)
}

/// The former name of [`child::describe_exit`].
#[deprecated(note = "use `describe_exit`")]
pub fn how(status: ExitStatus) -> String {
    child::describe_exit(status)
}

impl Console {
    /// The former name of [`Console::info`].
    #[deprecated(note = "use `info`")]
    pub fn say(&self, text: &str) {
        self.info(text);
    }

    /// The former name of [`Console::notice`].
    #[deprecated(note = "use `notice`")]
    pub fn tell(&self, text: &str) {
        self.notice(text);
    }
}
