//! The protocol level 3 message about a forager's persistent workers. The keeper protocol uses the same types, so their
//! binary encoding must not change either.

use serde::{Deserialize, Serialize};

use crate::attempt::AttemptRef;

/// A forager's workers. The leader only shows this report, and bases no decision on it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct WorkerReport {
    /// The workers that are not ready yet.
    pub starting: u32,
    /// The workers that run an attempt.
    pub busy: u32,
    /// The workers without an attempt.
    pub idle: u32,
    /// How many workers the keeper has started.
    pub started: u64,
    /// How many of them failed before they read a request.
    pub crashed: u64,
    /// At most [`WorkerReport::MAX_WAITING`] attempts.
    pub waiting: Vec<WaitingAttempt>,
}

impl WorkerReport {
    /// The maximum number of waiting attempts in one report.
    pub const MAX_WAITING: usize = 256;

    pub(crate) fn is_valid(&self) -> bool {
        self.waiting.len() <= Self::MAX_WAITING
    }
}

/// An attempt that a worker delays.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct WaitingAttempt {
    /// The attempt.
    pub attempt: AttemptRef,
    /// What it waits for.
    pub cause: WorkerWait,
}

/// What an attempt waits for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum WorkerWait {
    /// Its worker is starting.
    Start,
    /// The last worker of its kind crashed at its start, so the next start is delayed.
    Backoff,
    /// Another worker has the slot or the resources that it needs.
    Room,
}

#[cfg(test)]
pub(crate) mod tests {
    use antfarm_model::ProtocolLevel;

    use super::*;
    use crate::Extension;

    pub(crate) const GOLDEN: &str = r#"{"type":"forager.workers","starting":1,"busy":2,"idle":0,"started":7,"crashed":3,"waiting":[{"attempt":{"graph":1,"node":2,"index":0,"fence":77},"cause":"start"}]}"#;

    #[test]
    fn a_worker_report_matches_its_documented_bytes_requires_level_3_and_is_bounded() {
        let decode = |text: &str| Extension::decode_at(text.as_bytes(), ProtocolLevel::V3);
        assert!(include_str!("../DESIGN.md").contains(GOLDEN));
        assert_eq!(Extension::decode_at(GOLDEN.as_bytes(), ProtocolLevel::V2), None);
        let Some(Extension::Workers(one)) = decode(GOLDEN) else { panic!("the example decodes") };
        let repeated = |count| Extension::Workers(WorkerReport { waiting: one.waiting.repeat(count), ..one }).encode();
        assert_eq!(repeated(1), GOLDEN);
        assert!(decode(&repeated(WorkerReport::MAX_WAITING)).is_some());
        assert_eq!(decode(&repeated(WorkerReport::MAX_WAITING + 1)), None);
    }
}
