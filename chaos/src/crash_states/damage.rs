//! Generates damage to durable files: flipped bits, and truncated, missing or stale files.

use std::collections::BTreeSet;
use std::fmt;
use std::path::PathBuf;

use crate::crash_states::crash_point::CrashPoint;
use crate::crash_states::files::Files;
use crate::crash_states::subject::RecordedRun;
use crate::random::Random;

/// Up to this file size, every byte is damaged and every truncation is tried. A larger file is damaged at this many
/// random positions, and at all positions near its start and end.
const EVERY_BYTE_BELOW: usize = 16 << 10;

/// A kind of damage.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum DamageClass {
    /// A flipped bit in the workload's data: a payload, vote, fact or snapshot metadata.
    BitOfContent,
    /// A flipped bit in the framing: lengths, checksums, versions, offsets or padding.
    BitOfFrame,
    Truncated,
    Gone,
    /// An older version of a file, from when fewer steps were acknowledged.
    Stale,
}

impl DamageClass {
    pub(crate) const ALL: [Self; 5] = [Self::BitOfContent, Self::BitOfFrame, Self::Truncated, Self::Gone, Self::Stale];
}

impl fmt::Display for DamageClass {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::BitOfContent => "bit flip in content",
            Self::BitOfFrame => "bit flip in lengths, sums",
            Self::Truncated => "file cut short",
            Self::Gone => "file gone",
            Self::Stale => "file from an earlier moment",
        })
    }
}

/// A single corruption of one file.
#[derive(Debug, Clone)]
pub(crate) struct Damaged {
    path: PathBuf,
    what: What,
}

#[derive(Debug, Clone)]
enum What {
    Bit { place: usize, bit: u8, content: bool },
    Length(usize),
    Gone,
    Stale { operations: usize, content: Vec<u8> },
}

impl Damaged {
    pub(crate) fn class(&self) -> DamageClass {
        match self.what {
            What::Bit { content: true, .. } => DamageClass::BitOfContent,
            What::Bit { content: false, .. } => DamageClass::BitOfFrame,
            What::Length(_) => DamageClass::Truncated,
            What::Gone => DamageClass::Gone,
            What::Stale { .. } => DamageClass::Stale,
        }
    }

    /// Returns a copy of the files with this damage.
    pub(crate) fn apply(&self, whole: &Files) -> Files {
        let mut files = whole.clone();
        let file = files.names[&self.path];
        let mut content = files.content(file).to_vec();
        match &self.what {
            What::Bit { place, bit, .. } => content[*place] ^= 1 << bit,
            What::Length(length) => content.truncate(*length),
            What::Gone => drop(files.names.remove(&self.path)),
            What::Stale { content: earlier, .. } => content.clone_from(earlier),
        }
        files.replace(file, content);
        files
    }
}

impl fmt::Display for Damaged {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let path = self.path.display();
        match &self.what {
            What::Bit { place, bit, .. } => write!(f, "bit {bit} of byte {place} of {path}"),
            What::Length(length) => write!(f, "{path} cut to {length} bytes"),
            What::Gone => write!(f, "{path} is gone"),
            What::Stale { operations, .. } => write!(f, "{path} as it was after {operations} operations"),
        }
    }
}

/// Lists the corruptions to try on a workload's final files.
pub(crate) fn of(recorded_run: &RecordedRun, random: &mut Random) -> Vec<Damaged> {
    let whole = recorded_run.recording.files();
    let known: Vec<&Vec<u8>> = recorded_run.history.last().into_iter().flat_map(|contents| contents.values()).collect();
    let mut all = Vec::new();
    for (path, file) in &whole.names {
        let content = whole.content(*file);
        let damaged = |what| Damaged { path: path.clone(), what };
        let is_content = content_places(content, &known);
        for place in places(content.len(), random) {
            let bit = u8::try_from(place % 8).unwrap_or_default();
            all.push(damaged(What::Bit { place, bit, content: is_content[place] }));
        }
        all.extend(places(content.len(), random).into_iter().map(|length| damaged(What::Length(length))));
        all.push(damaged(What::Gone));
    }
    all.extend(stale(recorded_run, &whole));
    all
}

fn places(length: usize, random: &mut Random) -> Vec<usize> {
    const AROUND: usize = 256;
    if length <= EVERY_BYTE_BELOW {
        return (0..length).collect();
    }
    let drawn = (0..EVERY_BYTE_BELOW).filter_map(|_| random.pick(length));
    (0..AROUND).chain(length - AROUND..length).chain(drawn).collect()
}

/// Marks the bytes of a file that hold workload data. A long value may be split on disk, so it is matched in pieces.
fn content_places(file: &[u8], known: &[&Vec<u8>]) -> Vec<bool> {
    const PIECE: usize = 16;
    const SHORTEST: usize = 4;
    let pieces: BTreeSet<&[u8]> =
        known.iter().flat_map(|given| given.as_chunks::<PIECE>().0).map(|piece| &piece[..]).collect();
    let short: Vec<_> = known.iter().filter(|given| (SHORTEST..PIECE).contains(&given.len())).collect();
    let mut is_content = vec![false; file.len()];
    for place in 0..file.len() {
        let rest = &file[place..];
        if rest.get(..PIECE).is_some_and(|window| pieces.contains(window)) {
            is_content[place..place + PIECE].fill(true);
        }
        for given in short.iter().filter(|given| rest.starts_with(given)) {
            is_content[place..place + given.len()].fill(true);
        }
    }
    is_content
}

/// The distinct durable versions of each file from before the last step was acknowledged.
fn stale(recorded_run: &RecordedRun, whole: &Files) -> Vec<Damaged> {
    let mut all: Vec<Damaged> = Vec::new();
    let mut crash_point = CrashPoint::before(&recorded_run.recording);
    for operation in &recorded_run.recording.operations {
        crash_point.advance(operation);
        let earlier = crash_point.durable();
        if crash_point.acknowledged + 1 >= recorded_run.history.len() {
            break;
        }
        for (path, file) in &whole.names {
            let Some(content) = earlier.content_of(path) else { continue };
            let known = all.iter().any(|damaged| {
                damaged.path == *path && matches!(&damaged.what, What::Stale { content: same, .. } if same == content)
            });
            if !known && content != whole.content(*file) {
                let what = What::Stale { operations: crash_point.operations, content: content.to_vec() };
                all.push(Damaged { path: path.clone(), what });
            }
        }
    }
    all
}
