//! Enumerates the disk states that a power loss can leave, up to a bound.

use std::collections::BTreeSet;
use std::fmt;

use crate::crash_states::crash_point::{Change, CrashPoint, Persistence, SECTOR_BYTES};
use crate::crash_states::files::Files;
use crate::crash_states::recorder::Recording;
use crate::random::Random;

/// The kind of failure that produced a crash state.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Class {
    /// Only the process died, so every write so far is visible.
    Killed,
    /// Some unsynced changes are lost.
    Subset,
    /// One write is torn, and the other unsynced changes are all kept or all lost.
    Torn,
    /// A file was extended for a write, but some of the new bytes never reached the disk.
    ZeroFilled,
}

impl fmt::Display for Class {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Killed => "killed",
            Self::Subset => "some unsynced lost",
            Self::Torn => "a write torn",
            Self::ZeroFilled => "grown without content",
        })
    }
}

/// The maximum number of extra states per crash point. In each, an older write survives and the later writes to the
/// same byte range are lost.
const OLDER_WRITES: usize = 8;

/// Limits on the states generated at each crash point.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Bounds {
    /// The maximum number of subsets of the unsynced changes.
    pub(crate) subsets: usize,
    /// The maximum number of writes to tear.
    pub(crate) torn: usize,
}

/// One state of the disk that a crash may leave.
#[derive(Debug, Clone)]
pub(crate) struct CrashState {
    pub(crate) class: Class,
    /// The index of this state's crash point in `Enumeration::crash_points`.
    pub(crate) crash_point: usize,
    pub(crate) outcomes: Vec<Persistence>,
}

impl CrashState {
    /// Describes which changes are lost or torn.
    pub(crate) fn describe(&self, crash_point: &CrashPoint) -> String {
        const SHOWN: usize = 6;
        let odd = crash_point
            .pending
            .iter()
            .zip(&self.outcomes)
            .filter(|(_, persistence)| **persistence != Persistence::Kept);
        let mut text: Vec<String> = odd.map(|(change, persistence)| format!("{change} {persistence}")).collect();
        let more = text.len().saturating_sub(SHOWN);
        text.truncate(SHOWN);
        let kept = self.outcomes.iter().filter(|persistence| **persistence == Persistence::Kept).count();
        format!(
            "{kept} kept, {}{}",
            text.join(", "),
            if more > 0 { format!(", and {more} more") } else { String::new() }
        )
    }
}

/// The distinct crash states of a recording.
#[derive(Debug, Default)]
pub(crate) struct Enumeration {
    pub(crate) crash_points: Vec<CrashPoint>,
    pub(crate) states: Vec<CrashState>,
    seen: BTreeSet<(u64, usize, usize)>,
}

impl Enumeration {
    /// Enumerates the states of all crashes after at least `from` operations.
    pub(crate) fn of(recording: &Recording, from: usize, bounds: Bounds, random: &mut Random) -> Self {
        let mut enumeration = Self::default();
        let mut crash_point = CrashPoint::before(recording);
        for number in 0..=recording.operations.len() {
            if number >= from {
                enumeration.add(crash_point.clone(), bounds, random);
            }
            if let Some(operation) = recording.operations.get(number) {
                crash_point.advance(operation);
            }
        }
        enumeration
    }

    /// The files on disk in a crash state.
    pub(crate) fn files(&self, state: &CrashState) -> Files {
        self.crash_points[state.crash_point].files(&state.outcomes)
    }

    fn add(&mut self, crash_point: CrashPoint, bounds: Bounds, random: &mut Random) {
        let pending = &crash_point.pending;
        let kept = latest(pending, &vec![true; pending.len()]);
        let mut found = vec![(Class::Killed, kept.clone())];
        found.extend(subsets(pending, bounds.subsets, random).into_iter().map(|outcomes| (Class::Subset, outcomes)));
        found.extend(torn(pending, &kept, bounds.torn, random));
        for (class, outcomes) in found {
            if self.seen.insert((
                crash_point.files(&outcomes).fingerprint(),
                crash_point.acknowledged,
                crash_point.began,
            )) {
                self.states.push(CrashState { class, crash_point: self.crash_points.len(), outcomes });
            }
        }
        self.crash_points.push(crash_point);
    }
}

/// Converts `kept` to a `Persistence` for each change. A write is marked as lost if a later write to the same byte
/// range is kept.
fn latest(pending: &[Change], kept: &[bool]) -> Vec<Persistence> {
    let mut outcomes: Vec<_> =
        kept.iter().map(|kept| if *kept { Persistence::Kept } else { Persistence::Lost }).collect();
    for (number, change) in pending.iter().enumerate() {
        let hidden = pending.iter().zip(kept).skip(number + 1).any(|(later, kept)| *kept && later.same_place(change));
        if hidden {
            outcomes[number] = Persistence::Lost;
        }
    }
    outcomes
}

/// Chooses subsets of the pending changes to keep: all subsets if there are at most `limit`, otherwise a sample. The
/// sample prefers the empty set, single changes, all changes but one, and prefixes.
///
/// The subsets use only the last write to each byte range. Up to `OLDER_WRITES` extra states cover the older writes:
/// each picks one older write, loses the later writes to its range, and keeps everything else.
fn subsets(pending: &[Change], limit: usize, random: &mut Random) -> Vec<Vec<Persistence>> {
    let everything = latest(pending, &vec![true; pending.len()]);
    let (last, hidden): (Vec<usize>, Vec<usize>) =
        (0..pending.len()).partition(|place| everything[*place] == Persistence::Kept);
    let count = last.len();
    let every = u32::try_from(count).ok().and_then(|count| 1_usize.checked_shl(count)).filter(|every| *every <= limit);
    let mut subsets: Vec<Vec<bool>> = Vec::new();
    if let Some(every) = every {
        subsets.extend((0..every).map(|bits| (0..count).map(|place| bits >> place & 1 == 1).collect()));
    } else {
        subsets.push(vec![false; count]);
        subsets.extend((0..count).map(|one| (0..count).map(|place| place != one).collect()));
        subsets.extend((0..count).map(|one| (0..count).map(|place| place == one).collect()));
        subsets.extend((0..count).map(|first| (0..count).map(|place| place < first).collect()));
        while subsets.len() > limit {
            subsets.swap_remove(random.pick(subsets.len()).unwrap_or_default());
        }
        while subsets.len() < limit {
            subsets.push((0..count).map(|_| random.percent(50)).collect());
        }
    }
    let mut found: Vec<Vec<Persistence>> = Vec::new();
    for subset in subsets {
        let mut outcomes = vec![Persistence::Lost; pending.len()];
        for (place, kept) in last.iter().zip(subset) {
            outcomes[*place] = if kept { Persistence::Kept } else { Persistence::Lost };
        }
        found.push(outcomes);
    }
    for older in hidden.into_iter().rev().take(OLDER_WRITES) {
        let kept: Vec<bool> =
            (0..pending.len()).map(|place| place <= older || !pending[place].same_place(&pending[older])).collect();
        found.push(latest(pending, &kept));
    }
    found
}

/// Returns crash states in which one pending write is torn, for at most `limit` writes. Each tear yields two states:
/// one keeps all other changes, and one loses them.
fn torn(pending: &[Change], kept: &[Persistence], limit: usize, random: &mut Random) -> Vec<(Class, Vec<Persistence>)> {
    let mut writes: Vec<usize> = (0..pending.len()).filter(|place| kept[*place] == Persistence::Kept).collect();
    writes.retain(|place| matches!(pending[*place], Change::Write { .. }));
    let last = writes.pop();
    while writes.len() >= limit.max(1) {
        writes.swap_remove(random.pick(writes.len()).unwrap_or_default());
    }
    let mut found = Vec::new();
    for place in writes.into_iter().chain(last) {
        let Change::Write { offset, bytes, .. } = &pending[place] else { continue };
        for persistence in tears(*offset, bytes.len()) {
            let class = if matches!(persistence, Persistence::ZeroFilled(_)) { Class::ZeroFilled } else { Class::Torn };
            for others in [kept.to_vec(), vec![Persistence::Lost; pending.len()]] {
                let mut outcomes = others;
                outcomes[place] = persistence;
                found.push((class, outcomes));
            }
        }
    }
    found
}

/// The ways to tear a write within one page: after 1 byte, after 512 bytes, and at its first and last sector boundary.
/// Each tear also has a `ZeroFilled` variant, in which the file is extended to the end of the write. One more variant
/// extends the file but writes nothing.
fn tears(offset: u64, length: usize) -> Vec<Persistence> {
    let sector = usize::try_from(SECTOR_BYTES).expect("a sector fits into memory");
    let in_sector = usize::try_from(offset % SECTOR_BYTES).expect("a sector fits into memory");
    let first = sector - in_sector;
    let last = ((in_sector + length - 1) / sector * sector).saturating_sub(in_sector);
    let counts: BTreeSet<usize> =
        [1, sector, first, last].into_iter().filter(|count| (1..length).contains(count)).collect();
    let torn = counts.iter().map(|count| Persistence::Torn(*count));
    let stretched = std::iter::once(0).chain(counts.iter().copied()).map(Persistence::ZeroFilled);
    torn.chain(stretched).collect()
}
