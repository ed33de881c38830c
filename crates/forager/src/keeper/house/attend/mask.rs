//! Replaces secrets in a stream of bytes, wherever the reads split it.

use std::borrow::Cow;
use std::fmt::Write as _;

use serde_json::Value;

const MASK: &[u8] = b"***";

/// Shorter lines of a multi-line secret, such as a lone brace, are not masked on their own.
const MIN_LINE_BYTES: usize = 8;

/// The byte strings to mask, indexed by their first byte. Empty if there are none.
pub(super) struct Secrets(Vec<Vec<Vec<u8>>>);

impl Secrets {
    /// Masks each value, each line of it, and their forms inside a JSON string.
    pub(super) fn new<'a>(values: impl Iterator<Item = &'a str>) -> Self {
        let lines = |value: &'a str| value.lines().map(str::trim).filter(|line| line.len() >= MIN_LINE_BYTES);
        let texts = values.flat_map(|value| lines(value).chain([value.trim()]));
        let mut table: Vec<Vec<Vec<u8>>> = Vec::new();
        for pattern in texts.flat_map(spellings).map(String::into_bytes) {
            let Some(first) = pattern.first() else { continue };
            table.resize(256, Vec::new());
            let bucket = &mut table[usize::from(*first)];
            if !bucket.contains(&pattern) {
                bucket.push(pattern);
            }
        }
        Self(table)
    }
}

/// The text itself, escaped for JSON, and escaped to ASCII as Python's `json` module does it.
fn spellings(text: &str) -> [String; 3] {
    let quoted = Value::from(text).to_string();
    let escaped = &quoted[1..quoted.len() - 1];
    let mut ascii = String::new();
    for unit in escaped.encode_utf16() {
        match u8::try_from(unit) {
            Ok(byte) if byte.is_ascii() => ascii.push(byte.into()),
            _ => drop(write!(ascii, "\\u{unit:04x}")),
        }
    }
    [text.to_owned(), escaped.to_owned(), ascii]
}

/// Masks one stream. It holds back only an end that may be the start of a secret.
pub(super) struct Masker<'a> {
    secrets: &'a Secrets,
    pending: Vec<u8>,
    /// The bytes at the start of `pending` that a mask already stands for. Secrets may overlap.
    covered: usize,
}

impl<'a> Masker<'a> {
    pub(super) fn new(secrets: &'a Secrets) -> Self {
        Self { secrets, pending: Vec::new(), covered: 0 }
    }

    /// Returns the bytes that are now safe to keep.
    pub(super) fn push<'b>(&mut self, bytes: &'b [u8]) -> Cow<'b, [u8]> {
        if self.secrets.0.is_empty() {
            return Cow::Borrowed(bytes);
        }
        self.pending.extend_from_slice(bytes);
        Cow::Owned(self.release(false))
    }

    /// Returns the rest when the stream has ended.
    pub(super) fn finish(mut self) -> Vec<u8> {
        self.release(true)
    }

    fn release(&mut self, is_end: bool) -> Vec<u8> {
        let mut safe = Vec::with_capacity(self.pending.len());
        let mut at = 0;
        while let rest @ [first, ..] = &self.pending[at..] {
            let patterns = &self.secrets.0[usize::from(*first)];
            if !is_end && patterns.iter().any(|pattern| pattern.len() > rest.len() && pattern.starts_with(rest)) {
                break;
            }
            let length = patterns.iter().filter(|pattern| rest.starts_with(pattern)).map(Vec::len).max();
            if at >= self.covered {
                safe.extend_from_slice(if length.is_some() { MASK } else { &rest[..1] });
            }
            self.covered = self.covered.max(at + length.unwrap_or(0));
            at += 1;
        }
        self.pending.drain(..at);
        self.covered = self.covered.saturating_sub(at);
        safe
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secrets_are_masked_wherever_reads_split_them() {
        let key = "-----BEGIN-----\nfirst+line\n}\nsecond+line";
        let cases: [(&[&str], &str, &str); 9] = [
            (&[], "hunter2", "hunter2"),
            (&["hunter2"], "a hunter2 hunhunter2hunter2 hunter", "a *** hun****** hunter"),
            (&["abab"], "xabababx", "x***x"),
            (&["abcd", "cdef"], "abcdef abcd cdef", "*** *** ***"),
            (&["abcd", "abcdefgh"], "abcdefgh abcdefg", "*** ***efg"),
            (&["bcde", "abcdefgh"], "abcdef", "a***f"),
            (&["pä\"ss"], r#"pä"ss pä\"ss p\u00e4\"ss"#, "*** *** ***"),
            (&[key], &format!("<{key}>"), "<***>"),
            (&[key], "1: first+line\n2: }", "1: ***\n2: }"),
        ];
        for (values, input, expected) in cases {
            let secrets = Secrets::new(values.iter().copied());
            for size in 1..=input.len() {
                let mut masker = Masker::new(&secrets);
                let mut output: Vec<u8> =
                    input.as_bytes().chunks(size).flat_map(|it| masker.push(it).into_owned()).collect();
                output.extend(masker.finish());
                assert_eq!(String::from_utf8_lossy(&output), expected, "{input:?} in reads of {size}");
            }
        }
    }
}
