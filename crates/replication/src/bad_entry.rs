//! Names the log entry that a replica cannot apply, whether that ends in an error or a panic.

use std::cell::Cell;
use std::io;

use antfarm_model::{FeatureLevel, LogIndex};
use antfarm_scheduler::{CodecError, Entry};

use crate::record::invalid;

thread_local! {
    static APPLYING: Cell<Option<LogIndex>> = const { Cell::new(None) };
}

/// An entry that cannot be applied.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("log entry {index} cannot be applied: {cause}")]
pub struct BadEntry {
    /// The entry's index.
    pub index: LogIndex,
    /// The error, or the message of the panic.
    pub cause: String,
    /// Whether the entry is only too new for this build.
    pub needs_upgrade: bool,
}

impl BadEntry {
    /// For a panic hook: the entry that the current thread is applying, if any. A hook is the only chance to find it,
    /// because optimized builds abort on a panic.
    pub fn of_panic(panic: &std::panic::PanicHookInfo<'_>) -> Option<Self> {
        let cause = format!("`apply` panicked: {}", panic.payload_as_str().unwrap_or("no message"));
        Some(Self { index: APPLYING.get()?, cause, needs_upgrade: false })
    }

    /// The error and the way out.
    pub fn advice(&self) -> String {
        if self.needs_upgrade {
            return self.to_string();
        }
        format!(
            "{self}. If this entry stops every queen, stop them all and run `antfarm cluster recover --config FILE \
             --until {}` on one: that keeps the entries before it. If only this queen stops, replace its data",
            self.index
        )
    }

    pub(crate) fn into_advice(self) -> io::Error {
        invalid(self.advice())
    }
}

/// Marks the current thread as applying an entry, until it is dropped.
pub(crate) struct Applying(LogIndex);

impl Applying {
    pub(crate) fn begin(index: LogIndex) -> Self {
        APPLYING.set(Some(index));
        Self(index)
    }

    pub(crate) fn decode(&self, bytes: &[u8], supported: FeatureLevel) -> Result<Entry, BadEntry> {
        #[cfg(planted_bugs)]
        assert!(!bytes.windows(13).any(|text| text == b"planted-panic"), "this panic was planted");
        let decoded = Entry::decode(bytes).and_then(|entry| entry.check_supported(supported).map(|()| entry));
        decoded.map_err(|error| BadEntry {
            index: self.0,
            cause: error.to_string(),
            needs_upgrade: matches!(error, CodecError::UnknownVersion { .. }),
        })
    }
}

impl Drop for Applying {
    fn drop(&mut self) {
        APPLYING.set(None);
    }
}
