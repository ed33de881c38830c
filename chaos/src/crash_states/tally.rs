//! Counts the verdicts of recoveries by kind of crash or damage.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use crate::crash_states::damage::DamageClass;
use crate::crash_states::enumeration::Class;
use crate::crash_states::judge::Verdict;

/// The number of violation messages kept for each row. Further violations are only counted.
const SHOWN_VIOLATIONS: usize = 3;

/// A row of the results table.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Row {
    Crash(Class),
    /// A second recovery, on the files that the first recovery left.
    Again,
    /// A crash during a recovery or after it.
    InRecovery,
    Damage(DamageClass),
}

impl fmt::Display for Row {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Crash(class) => write!(f, "{class}"),
            Self::Again => f.write_str("recovered again"),
            Self::InRecovery => f.write_str("crash in or after recovery"),
            Self::Damage(class) => write!(f, "{class}"),
        }
    }
}

/// The verdict counts and the slowest recovery for one row of the results table.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Counts {
    pub(crate) sound: usize,
    pub(crate) refused: usize,
    pub(crate) violations: usize,
    pub(crate) slowest: Duration,
}

/// The verdicts of all recoveries of one store.
#[derive(Debug, Default)]
pub(crate) struct Tally {
    /// The number of crash states before sampling.
    pub(crate) enumerated: usize,
    pub(crate) rows: BTreeMap<Row, Counts>,
    /// The messages of each row's first violations.
    violations: BTreeMap<Row, Vec<String>>,
}

impl Tally {
    /// An empty tally for this many crash states.
    pub(crate) fn of(enumerated: usize) -> Self {
        Self { enumerated, ..Self::default() }
    }

    /// Adds one recovery's verdict to `row`. `place` describes the crash state, and is called only for a violation.
    pub(crate) fn count(&mut self, row: Row, verdict: &Verdict, took: Duration, place: impl FnOnce() -> String) {
        let counts = self.rows.entry(row).or_default();
        counts.slowest = counts.slowest.max(took);
        match verdict {
            Verdict::Sound(_) => counts.sound += 1,
            Verdict::Refused(_) => counts.refused += 1,
            Verdict::Violation(what) => {
                counts.violations += 1;
                if counts.violations <= SHOWN_VIOLATIONS {
                    self.violations.entry(row).or_default().push(format!("{}\n    {what}", place()));
                }
            }
        }
    }

    /// Merges another tally into this one.
    pub(crate) fn add(&mut self, other: Self) {
        self.enumerated += other.enumerated;
        for (row, more) in other.rows {
            let counts = self.rows.entry(row).or_default();
            counts.sound += more.sound;
            counts.refused += more.refused;
            counts.violations += more.violations;
            counts.slowest = counts.slowest.max(more.slowest);
        }
        for (row, more) in other.violations {
            let messages = self.violations.entry(row).or_default();
            messages.extend(more);
            messages.truncate(SHOWN_VIOLATIONS);
        }
    }

    /// The messages of each row's first violations.
    pub(crate) fn messages(&self) -> impl Iterator<Item = &String> {
        self.violations.values().flatten()
    }

    /// The total number of violations.
    pub(crate) fn violated(&self) -> usize {
        self.rows.values().map(|counts| counts.violations).sum()
    }

    /// The number of violations, excluding those after damage that the store need not detect.
    pub(crate) fn violations_of(&self, must_detect: &[DamageClass]) -> usize {
        let fatal = self.rows.iter().filter(|(row, _)| match row {
            Row::Damage(class) => must_detect.contains(class),
            Row::Crash(_) | Row::Again | Row::InRecovery => true,
        });
        fatal.map(|(_, counts)| counts.violations).sum()
    }

    /// How many states were recovered.
    pub(crate) fn examined(&self) -> usize {
        self.rows.values().map(|counts| counts.sound + counts.refused + counts.violations).sum()
    }
}

impl fmt::Display for Tally {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "  {:<28}{:>9}{:>9}{:>9}{:>11}{:>11}", "", "states", "sound", "refused", "violations", "slowest")?;
        for (row, counts) in &self.rows {
            let Counts { sound, refused, violations, slowest } = counts;
            let states = sound + refused + violations;
            let slowest = format!("{:.1} ms", slowest.as_secs_f64() * 1e3);
            writeln!(f, "  {:<28}{states:>9}{sound:>9}{refused:>9}{violations:>11}{slowest:>11}", row.to_string())?;
        }
        Ok(())
    }
}
