//! Searches a stream for secrets, both in the raw bytes and under every nesting of escape schemes (`\`, `%`, `&`).
//!
//! Each scheme is decoded by its own copy of the scanner, a branch, so a secret that contains `%41` is still found in
//! JSON. A branch exists only from its first escape until no partial match remains; at other times it would equal its
//! parent. Creating a branch copies only the partial matches read since the branches were last dropped, which keeps the
//! total time linear.

use std::collections::{BTreeMap, VecDeque};

use super::automaton::{Automaton, State};
use super::escape::{Decoded, MAX_ESCAPE_BYTES, decode};

/// How many encodings may be nested, as in a URL in JSON in a JSON string.
const MAX_NESTING: u8 = 3;

/// The first byte of each scheme's escapes.
const INTRODUCERS: [u8; 3] = *b"\\%&";

/// The minimum word length after which a line break may be Base64 line wrapping. Encoders wrap at 60, 64 or 76
/// characters.
const MIN_WRAPPED_LINE_BYTES: usize = 60;

/// The shortest prefix of a secret that is masked at the end of a truncated stream. Ordinary text can end with a
/// shorter prefix.
const MIN_FRAGMENT_BYTES: usize = 8;

/// A decoded byte, and the range of the stream that it came from.
#[derive(Debug, Clone, Copy)]
pub(super) struct Symbol {
    pub(super) byte: u8,
    pub(super) start: u64,
    pub(super) end: u64,
}

/// The automaton that finds the patterns, and the matches so far: for each start position, the end of the longest
/// match.
pub(super) struct Search<'a> {
    pub(super) automaton: &'a Automaton,
    pub(super) found: &'a mut BTreeMap<u64, u64>,
}

impl Search<'_> {
    pub(super) fn record(&mut self, start: u64, end: u64) {
        let longest = self.found.entry(start).or_default();
        *longest = end.max(*longest);
    }
}

#[derive(Clone)]
pub(super) struct Scanner {
    state: State,
    /// The stream position of each byte of the partial match that `state` represents.
    starts: VecDeque<u64>,
    /// The number of bytes since the last white space.
    word_bytes: usize,
    /// Whether the last byte was the `\r` of a wrapped line.
    in_line_break: bool,
    /// How many more layers of encoding may be decoded.
    nesting: u8,
    branches: Vec<Branch>,
}

#[derive(Clone)]
struct Branch {
    scheme: Scheme,
    /// The bytes of an escape sequence that is not complete yet.
    partial_escape: Vec<Symbol>,
    scanner: Scanner,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Scheme {
    /// Escapes that start with this byte.
    Escapes(u8),
    /// Line breaks inside a long word, as in wrapped Base64.
    Wrapping,
}

impl Scanner {
    pub(super) fn new() -> Self {
        let (starts, branches) = (VecDeque::new(), Vec::new());
        Self { state: State::START, starts, word_bytes: 0, in_line_break: false, nesting: MAX_NESTING, branches }
    }

    pub(super) fn push(&mut self, symbol: Symbol, search: &mut Search<'_>) {
        let wraps = self.is_wrap(symbol.byte);
        if INTRODUCERS.contains(&symbol.byte) {
            self.open(Scheme::Escapes(symbol.byte));
        } else if wraps && self.state != State::START {
            self.open(Scheme::Wrapping);
        }
        self.advance(symbol, search);
        for branch in &mut self.branches {
            if !(wraps && branch.scheme == Scheme::Wrapping) {
                branch.push(symbol, search);
            }
        }
        if self.state == State::START && self.branches.iter().all(Branch::is_idle) {
            self.branches.clear();
        }
    }

    /// Treats unfinished escapes as plain text.
    pub(super) fn finish(&mut self, search: &mut Search<'_>) {
        for branch in &mut self.branches {
            while !branch.partial_escape.is_empty() {
                branch.reject(search);
            }
            branch.scanner.finish(search);
        }
    }

    /// The earliest stream position of a partial match that later bytes could still complete.
    pub(super) fn undecided_from(&self) -> Option<u64> {
        let escapes = self.branches.iter().filter_map(|branch| Some(branch.partial_escape.first()?.start));
        let nested = self.branches.iter().filter_map(|branch| branch.scanner.undecided_from());
        escapes.chain(nested).chain(self.starts.front().copied()).min()
    }

    /// The start of a secret's prefix at the end of the stream, if that prefix is long enough to mask.
    pub(super) fn fragment_start(&self) -> Option<u64> {
        let own = self.starts.front().copied().filter(|_| self.starts.len() >= MIN_FRAGMENT_BYTES);
        self.branches.iter().filter_map(|branch| branch.scanner.fragment_start()).chain(own).min()
    }

    /// Whether the next byte is part of a line break after a long word.
    fn is_wrap(&mut self, byte: u8) -> bool {
        let is_long = self.word_bytes >= MIN_WRAPPED_LINE_BYTES;
        let wraps = (is_long && matches!(byte, b'\r' | b'\n')) || (self.in_line_break && byte == b'\n');
        self.in_line_break = wraps && byte == b'\r';
        self.word_bytes = if byte.is_ascii_whitespace() { 0 } else { self.word_bytes.saturating_add(1) };
        wraps
    }

    fn advance(&mut self, symbol: Symbol, search: &mut Search<'_>) {
        self.state = search.automaton.next(self.state, symbol.byte);
        if self.state == State::START {
            return self.starts.clear();
        }
        let depth = search.automaton.depth(self.state);
        self.starts.push_back(symbol.start);
        while self.starts.len() > depth {
            self.starts.pop_front();
        }
        if let matched @ 1.. = search.automaton.matched(self.state) {
            search.record(self.starts[depth - matched], symbol.end);
        }
    }

    fn open(&mut self, scheme: Scheme) {
        if self.nesting > 0 && self.branches.iter().all(|branch| branch.scheme != scheme) {
            let nesting = if scheme == Scheme::Wrapping { 0 } else { self.nesting - 1 };
            let mut scanner = self.copy(nesting);
            scanner.word_bytes = scanner.word_bytes.saturating_sub(1); // the copy has not received the current byte yet
            self.branches.push(Branch { scheme, partial_escape: Vec::new(), scanner });
        }
    }

    /// Copies the scanner, omitting branches that decode more than `nesting` layers of encoding.
    fn copy(&self, nesting: u8) -> Self {
        let branches = self.branches.iter().filter(|_| nesting > 0).map(|branch| Branch {
            scheme: branch.scheme,
            partial_escape: branch.partial_escape.clone(),
            scanner: branch.scanner.copy(branch.scanner.nesting.min(nesting - 1)),
        });
        Self { starts: self.starts.clone(), nesting, branches: branches.collect(), ..*self }
    }
}

impl Branch {
    fn is_idle(&self) -> bool {
        self.partial_escape.is_empty() && self.scanner.state == State::START && self.scanner.branches.is_empty()
    }

    fn push(&mut self, symbol: Symbol, search: &mut Search<'_>) {
        if self.partial_escape.is_empty() && self.scheme != Scheme::Escapes(symbol.byte) {
            return self.scanner.push(symbol, search);
        }
        self.partial_escape.push(symbol);
        let mut bytes = [0; MAX_ESCAPE_BYTES];
        bytes.iter_mut().zip(&self.partial_escape).for_each(|(byte, earlier)| *byte = earlier.byte);
        let mut buffer = [0; 4];
        let decoded: &[u8] = match decode(&bytes[..self.partial_escape.len()]) {
            Decoded::Incomplete => return,
            Decoded::Invalid => return self.reject(search),
            Decoded::Byte(byte) => &[byte],
            Decoded::Character(character) => character.encode_utf8(&mut buffer).as_bytes(),
        };
        let start = self.partial_escape[0].start;
        self.partial_escape.clear();
        for &byte in decoded {
            self.scanner.push(Symbol { byte, start, end: symbol.end }, search);
        }
    }

    /// Abandons an invalid escape: passes its first byte on unchanged, and rescans the rest, which may contain another
    /// escape.
    fn reject(&mut self, search: &mut Search<'_>) {
        let partial_escape = std::mem::take(&mut self.partial_escape);
        let Some((first, rest)) = partial_escape.split_first() else { return };
        self.scanner.push(*first, search);
        for symbol in rest {
            self.push(*symbol, search);
        }
    }
}
