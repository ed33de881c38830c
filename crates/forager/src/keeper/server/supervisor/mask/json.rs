//! Masks ranges of a JSON text without breaking its syntax.

use std::ops::Range;

use serde::de::IgnoredAny;

use super::MASK;

/// The smallest part of a JSON text that can be replaced.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Unit {
    /// A character or an escape in a string.
    Character,
    /// A number, `true`, `false` or `null`.
    Scalar,
    /// Punctuation or white space, which is never replaced.
    Syntax,
}

/// Masks the sorted, disjoint `ranges` of a JSON text. Inside a string, `***` replaces the range; any other scalar is
/// replaced whole by `"***"`.
///
/// Returns `None` if `text` is not JSON, or if a range has nothing to replace.
pub(super) fn mask(text: &[u8], ranges: &[Range<usize>]) -> Option<Vec<u8>> {
    let document = std::str::from_utf8(text).ok()?;
    serde_json::from_str::<IgnoredAny>(document.trim_start_matches('\u{feff}').trim()).ok()?;
    let mut masked = Vec::with_capacity(text.len());
    let (mut at, mut in_string) = (0, false);
    // `first` is the index of the first range that ends after `at`, `replaced` counts the masked ranges, and
    // `follows_mask` is whether the unit before `at` was masked.
    let (mut first, mut replaced, mut follows_mask) = (0, 0, false);
    while at < text.len() {
        let (unit, length) = next_unit(&document[at..], in_string)?;
        first += ranges[first..].iter().take_while(|range| range.end <= at).count();
        let touching = ranges[first..].iter().take_while(|range| range.start < at + length).count();
        let is_masked = touching > 0 && unit != Unit::Syntax;
        if !is_masked {
            in_string ^= text[at] == b'"';
            masked.extend_from_slice(&text[at..at + length]);
        } else if first > replaced {
            return None;
        } else if unit == Unit::Scalar {
            masked.extend([b"\"", MASK, b"\""].concat());
        } else if !follows_mask || first == replaced {
            masked.extend_from_slice(MASK);
        }
        if is_masked {
            replaced = first + touching;
        }
        (at, follows_mask) = (at + length, is_masked);
    }
    (replaced == ranges.len()).then_some(masked)
}

/// Returns the unit at the start of `rest`, a suffix of valid JSON, and its length.
fn next_unit(rest: &str, in_string: bool) -> Option<(Unit, usize)> {
    let is_scalar = |byte: &u8| byte.is_ascii_alphanumeric() || b"+-.".contains(byte);
    let character_bytes = rest.chars().next()?.len_utf8();
    Some(match (rest.as_bytes(), in_string) {
        ([b'"', ..], _) => (Unit::Syntax, 1),
        ([b'\\', b'u', b'd' | b'D', b'8' | b'9' | b'a' | b'b' | b'A' | b'B', _, _, b'\\', b'u', ..], true) => {
            (Unit::Character, 12)
        }
        ([b'\\', b'u', ..], true) => (Unit::Character, 6),
        ([b'\\', ..], true) => (Unit::Character, 2),
        (_, true) => (Unit::Character, character_bytes),
        (bytes, false) => match bytes.iter().take_while(|byte| is_scalar(byte)).count() {
            0 => (Unit::Syntax, character_bytes),
            length => (Unit::Scalar, length),
        },
    })
}
