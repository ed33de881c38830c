//! The keys of the archive's objects, and positions in its lists.

use std::fmt;

use antfarm_model::{BatchId, Elapsed, Namespace, Series};

use crate::keys::ARCHIVE;

/// Objects are grouped by the hour, so that expiry lists only the oldest ones.
pub(super) const HOUR_MS: u64 = 3_600_000;

/// A position in a list. It stays valid while entries are added.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Cursor {
    /// The page to read next.
    pub page: BatchId,
    pub(super) skipped: usize,
}

impl Cursor {
    pub(super) const MAX_BYTES: u64 = 128;

    /// Reads what `Display` wrote.
    pub fn parse(text: &str) -> Option<Self> {
        let mut parts = text.splitn(4, '-');
        let (namespace, at) = (parts.next()?.parse().ok()?, Elapsed(parts.next()?.parse().ok()?));
        let nonce = u64::from_str_radix(parts.next()?, 16).ok()?;
        Some(Self { page: BatchId { at, namespace, nonce }, skipped: parts.next()?.parse().ok()? })
    }
}

impl fmt::Display for Cursor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let BatchId { at, namespace, nonce } = self.page;
        write!(f, "{namespace}-{}-{nonce:016x}-{}", at.0, self.skipped)
    }
}

pub(super) fn root(namespace: Namespace) -> String {
    format!("{ARCHIVE}/{namespace}")
}

pub(super) fn head(namespace: Namespace, series: Series) -> String {
    format!("{}/{}.head", root(namespace), series.as_str())
}

pub(super) fn hour(namespace: Namespace, hour: u64) -> String {
    format!("{}/{hour}", root(namespace))
}

pub(super) fn page(batch: BatchId) -> String {
    object(batch, "page")
}

pub(super) fn table(batch: BatchId) -> String {
    object(batch, "table")
}

pub(super) fn block(batch: BatchId, number: u64) -> String {
    object(batch, number)
}

fn object(BatchId { at, namespace, nonce }: BatchId, suffix: impl fmt::Display) -> String {
    format!("{}/{}-{nonce:016x}.{suffix}", hour(namespace, at.0 / HOUR_MS), at.0)
}

/// When the object with this name below an [`hour`] was written.
pub(super) fn written_at(name: &str) -> Option<Elapsed> {
    name.split_once('-')?.0.parse().ok().map(Elapsed)
}
