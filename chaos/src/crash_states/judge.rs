//! Decides whether the contents recovered after a crash or damage are valid.

use crate::crash_states::contents::{Contents, difference};
use crate::crash_states::subject::Refusal;

/// The result of checking one recovery.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Verdict {
    /// The store has the contents that it had after this many steps.
    Sound(usize),
    /// The store refused to open and reported damage.
    Refused(String),
    /// The store has wrong contents, failed to open without a valid reason, or recovered too slowly.
    Violation(String),
}

/// After a crash, the store must hold every acknowledged step and no step that never started.
pub(crate) fn after_crash(
    history: &[Contents],
    acknowledged: usize,
    began: usize,
    found: &Result<Contents, Refusal>,
) -> Verdict {
    match found {
        Err(refusal) => {
            Verdict::Violation(format!("nothing durable was damaged, and it does not open: {}", refusal.text))
        }
        Ok(contents) => match history[acknowledged..=began].iter().position(|state| state == contents) {
            Some(more) => Verdict::Sound(acknowledged + more),
            None => Verdict::Violation(describe_mismatch(history, acknowledged, contents)),
        },
    }
}

/// After damage, the store must either report the damage or return its contents unchanged.
pub(crate) fn after_damage(history: &[Contents], found: &Result<Contents, Refusal>) -> Verdict {
    let last = history.len() - 1;
    match found {
        Err(refusal) if refusal.damage => Verdict::Refused(refusal.text.clone()),
        Err(refusal) => Verdict::Violation(format!("the error does not name the damage: {}", refusal.text)),
        Ok(contents) if *contents == history[last] => Verdict::Sound(last),
        Ok(contents) => Verdict::Violation(describe_mismatch(history, last, contents)),
    }
}

fn describe_mismatch(history: &[Contents], acknowledged: usize, found: &Contents) -> String {
    match history[..acknowledged].iter().rposition(|state| state == found) {
        Some(steps) => format!(
            "{acknowledged} steps were promised, but only {steps} were recovered: {}",
            difference(found, &history[acknowledged])
        ),
        None => format!(
            "the store never had these contents; compared with the {acknowledged} promised steps: {}",
            difference(found, &history[acknowledged])
        ),
    }
}
