//! What Antfarm's own queens and foragers exchange: one enum for each direction, and one record for each attempt.
//!
//! ```text
//!  ToForager ─▶ Encoder ─▶ frames of the session's protocol level ─▶ Decoder ─▶ ToForager
//! ```
//!
//! These types may change in any version. The frames do not, and only [`codec`] knows which of them a level has.

mod assignment;
pub mod codec;
mod command;
mod end;
mod messages;

pub use assignment::{Acceptance, Assignment, Files, Options, Task};
pub use command::{Command, Script, ScriptCall, Worker, WorkerCall};
pub use end::{AttemptEnd, Details, Ending, Failure};
pub use messages::{Profile, ToForager, ToQueen};

/// The fields of a record that this version does not know, by name.
pub type UnknownFields = std::collections::BTreeMap<String, serde_json::Value>;

/// Whether a field is left out of the JSON form.
fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}
