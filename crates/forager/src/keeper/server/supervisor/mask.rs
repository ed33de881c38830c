//! Replaces secrets in a stream of bytes, even if a secret is split across reads.
//!
//! ```text
//! bytes ─┬─────────────────────────────────▶ automaton ─┐
//!        ├─ decode \… ─┬───────────────────▶ automaton ─┼─▶ ranges of the stream ─▶ ***
//!        │             └─ decode %… ─ … ───▶ automaton ─┤
//!        └─ decode %…, &…; ─ … ────────────▶ automaton ─┘
//! ```
//!
//! Escapes can be mixed freely, so they are decoded before the search. Spellings with few forms, such as Base64, are
//! added as patterns.

mod automaton;
mod escape;
mod json;
mod patterns;
mod scanner;
#[cfg(test)]
mod tests;

use std::borrow::Cow;
use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;

use automaton::Automaton;
use scanner::{Scanner, Search, Symbol};

const MASK: &[u8] = b"***";

/// The secrets of one attempt, compiled for searching.
pub(super) struct Secrets(Option<Automaton>);

impl Secrets {
    pub(super) fn new<'a>(values: impl Iterator<Item = &'a str>) -> Self {
        let patterns: Vec<Vec<u8>> = values.flat_map(patterns::of).collect();
        Self((!patterns.is_empty()).then(|| Automaton::new(&patterns)))
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_none()
    }

    /// Masks a whole text, which its writer may have cut.
    pub(super) fn mask(&self, text: &[u8]) -> Vec<u8> {
        let mut masker = Masker::new(self);
        [masker.push(text).into_owned(), masker.finish(StreamEnd::MaybeCut)].concat()
    }

    /// Masks a whole JSON text so that it stays valid. Returns `None` if it is not JSON, or if a secret in it consists
    /// only of JSON's punctuation.
    pub(super) fn mask_json(&self, text: &[u8]) -> Option<Vec<u8>> {
        let mut masker = Masker::new(self);
        masker.scan(text);
        masker.scan_end(StreamEnd::Complete);
        let mut ranges: Vec<Range<usize>> = Vec::new();
        for (start, end) in masker.found {
            let (start, end) = (usize::try_from(start).ok()?, usize::try_from(end).ok()?);
            match ranges.last_mut().filter(|last| start < last.end) {
                Some(last) => last.end = last.end.max(end),
                None => ranges.push(start..end),
            }
        }
        json::mask(text, &ranges)
    }
}

/// How a stream ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum StreamEnd {
    Complete,
    /// The stream may be truncated. The program may have died while printing a secret, so a prefix of a secret at the
    /// end of the stream is masked too.
    MaybeCut,
}

/// Masks secrets in one stream, in linear time. It buffers only a suffix that may be the start of a secret.
pub(super) struct Masker<'a> {
    secrets: &'a Secrets,
    scanner: Scanner,
    /// The suffix of the stream that has been neither returned nor replaced.
    pending: VecDeque<u8>,
    /// The number of bytes received.
    length: u64,
    /// The start and end of each match that has not been replaced yet.
    found: BTreeMap<u64, u64>,
    /// The stream position at which the last mask ends. A match that starts before this position extends that mask.
    masked_until: u64,
}

impl<'a> Masker<'a> {
    pub(super) fn new(secrets: &'a Secrets) -> Self {
        let (scanner, pending, found) = (Scanner::new(), VecDeque::new(), BTreeMap::new());
        Self { secrets, scanner, pending, length: 0, found, masked_until: 0 }
    }

    /// Consumes the next bytes of the stream, and returns the masked output that is now final.
    pub(super) fn push<'b>(&mut self, bytes: &'b [u8]) -> Cow<'b, [u8]> {
        if self.secrets.is_empty() {
            return Cow::Borrowed(bytes);
        }
        self.pending.extend(bytes);
        self.scan(bytes);
        Cow::Owned(self.release(self.scanner.undecided_from().unwrap_or(self.length)))
    }

    /// Returns the remaining masked output, once the stream has ended.
    pub(super) fn finish(&mut self, end: StreamEnd) -> Vec<u8> {
        self.scan_end(end);
        self.release(self.length)
    }

    /// Returns the remaining masked output of a stream that continues. If this cuts a secret, its rest is still masked.
    pub(super) fn flush(&mut self) -> Vec<u8> {
        if self.pending.is_empty() {
            return Vec::new();
        }
        let scanner = self.scanner.clone();
        let rest = self.finish(StreamEnd::MaybeCut);
        self.scanner = scanner;
        rest
    }

    /// Whether the masker has replaced anything.
    pub(super) fn has_masked(&self) -> bool {
        self.masked_until > 0
    }

    fn scan(&mut self, bytes: &[u8]) {
        let Some(automaton) = &self.secrets.0 else { return };
        let mut search = Search { automaton, found: &mut self.found };
        for &byte in bytes {
            self.scanner.push(Symbol { byte, start: self.length, end: self.length + 1 }, &mut search);
            self.length += 1;
        }
    }

    fn scan_end(&mut self, end: StreamEnd) {
        let Some(automaton) = &self.secrets.0 else { return };
        let mut search = Search { automaton, found: &mut self.found };
        if let Some(start) = self.scanner.fragment_start().filter(|_| end == StreamEnd::MaybeCut) {
            search.record(start, self.length);
        }
        self.scanner.finish(&mut search);
    }

    /// Returns the masked bytes before the position `until`. No further match may start before that position.
    fn release(&mut self, until: u64) -> Vec<u8> {
        let mut safe = Vec::with_capacity(self.pending.len());
        while let Some(first) = self.found.first_entry().filter(|first| *first.key() < until) {
            let (start, end) = first.remove_entry();
            if start >= self.masked_until {
                safe.extend(self.take_before(start));
                safe.extend_from_slice(MASK);
            }
            self.masked_until = self.masked_until.max(end);
            drop(self.take_before(end));
        }
        safe.extend(self.take_before(until));
        safe
    }

    fn take_before(&mut self, position: u64) -> impl Iterator<Item = u8> {
        let kept = usize::try_from(self.length - position).unwrap_or(usize::MAX);
        self.pending.drain(..self.pending.len().saturating_sub(kept))
    }
}
