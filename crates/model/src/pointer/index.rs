//! An index of one JSON text, so that following a pointer does not read the whole text.

use std::borrow::Cow;
use std::ops::Range;

use serde::de::IgnoredAny;

use super::{MAX_STEPS, check, find, is_out_of_range, split_first};

/// The positions of the members of every large array and object in a JSON text.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct PointerIndex {
    root: Span,
    /// The start offset and member table of each large array or object, sorted by offset.
    tables: Vec<(u32, Table)>,
    /// The decoded keys of all indexed objects, concatenated.
    keys: String,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum Table {
    Array(Box<[Span]>),
    /// Keys and values, sorted by key. Equal keys keep their order.
    Object(Box<[(Span, Span)]>),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
struct Span(u32, u32);

impl PointerIndex {
    /// Values of up to this many bytes are scanned instead of indexed.
    pub const SCAN_BYTES: usize = 128;

    /// Indexes `json` in two passes.
    ///
    /// Returns `None` for a text of 4 GiB or more. Also returns `None` if the text has both duplicate keys and a value
    /// that cannot be decoded, such as `1e999`, because the result of [`find`] then depends on the shadowed values.
    pub fn new(json: &str) -> Option<Self> {
        u32::try_from(json.len()).ok()?;
        if serde_json::from_str::<IgnoredAny>(json).is_err() {
            return Some(Self::default());
        }
        let mut scanner = Scanner { json, ..Scanner::default() };
        let root = scanner.value(0);
        let Scanner { mut tables, mut keys, duplicates, undecodable, .. } = scanner;
        tables.sort_unstable_by_key(|(start, _)| *start);
        tables.shrink_to_fit();
        keys.shrink_to_fit();
        (!(duplicates && undecodable)).then_some(Self { root, tables, keys })
    }

    /// Returns the same value as [`find`] on the indexed text, in O(log n) per step of the pointer.
    pub fn find<'a>(&self, json: &'a str, mut pointer: &str) -> Option<&'a str> {
        if pointer.is_empty() {
            return find(json, pointer);
        }
        check(pointer).ok()?;
        let mut value = self.root;
        while let Some((step, rest)) = split_first(pointer) {
            if value.range().len() <= Self::SCAN_BYTES {
                return find(json.get(value.range())?, pointer);
            }
            let table = self.tables.binary_search_by_key(&value.0, |(start, _)| *start).ok()?;
            value = match &self.tables[table].1 {
                Table::Array(items) => *items.get(super::index(&step)?)?,
                Table::Object(members) => {
                    let end = members.partition_point(|(key, _)| self.keys[key.range()] <= *step);
                    members[..end].last().filter(|(key, _)| self.keys[key.range()] == *step)?.1
                }
            };
            pointer = rest;
        }
        json.get(value.range())
    }

    /// The heap memory that the index uses, in bytes.
    pub fn bytes(&self) -> usize {
        let members = self.tables.iter().map(|(_, table)| match table {
            Table::Array(items) => size_of_val(&**items),
            Table::Object(members) => size_of_val(&**members),
        });
        members.sum::<usize>() + size_of_val(self.tables.as_slice()) + self.keys.len()
    }
}

impl Span {
    fn new(start: usize, end: usize) -> Self {
        let narrow = |offset| u32::try_from(offset).expect("the length of the text was checked");
        Self(narrow(start), narrow(end))
    }

    fn range(self) -> Range<usize> {
        self.0 as usize..self.1 as usize
    }
}

/// Reads a text that is known to be valid JSON.
#[derive(Default)]
struct Scanner<'a> {
    json: &'a str,
    at: usize,
    /// The members read so far of all enclosing arrays and objects. In an object, keys and values alternate.
    open: Vec<Span>,
    tables: Vec<(u32, Table)>,
    keys: String,
    duplicates: bool,
    undecodable: bool,
}

impl Scanner<'_> {
    fn value(&mut self, depth: usize) -> Span {
        let first = self.next_token();
        let start = self.at;
        match first {
            b'[' | b'{' if depth < MAX_STEPS => self.container(depth),
            b'[' | b'{' => self.skip_container(),
            _ => self.scalar(),
        }
        Span::new(start, self.at)
    }

    /// Skips whitespace and separators, and returns the first byte of the next token.
    fn next_token(&mut self) -> u8 {
        loop {
            match self.json.as_bytes()[self.at] {
                b' ' | b'\t' | b'\n' | b'\r' | b',' | b':' => self.at += 1,
                byte => return byte,
            }
        }
    }

    fn container(&mut self, depth: usize) {
        let (start, first) = (self.at, self.open.len());
        self.at += 1;
        while !matches!(self.next_token(), b']' | b'}') {
            let member = self.value(depth + 1);
            self.open.push(member);
        }
        self.at += 1;
        if self.at - start > PointerIndex::SCAN_BYTES {
            let is_array = self.json.as_bytes()[start] == b'[';
            let table = if is_array { Some(Table::Array(self.open[first..].into())) } else { self.object(first) };
            self.tables.extend(table.map(|table| (Span::new(start, self.at).0, table)));
        }
        self.open.truncate(first);
    }

    /// Builds the sorted table for the object whose members start at `open[first]`. Returns `None` if a key cannot be
    /// decoded, since no pointer can select a member of such an object.
    fn object(&mut self, first: usize) -> Option<Table> {
        let mut members = Vec::with_capacity((self.open.len() - first) / 2);
        for pair in self.open[first..].chunks(2) {
            let start = self.keys.len();
            self.keys.push_str(&decode(&self.json[pair[0].range()])?);
            members.push((Span::new(start, self.keys.len()), pair[1]));
        }
        let key = |member: &(Span, Span)| &self.keys.as_bytes()[member.0.range()];
        members.sort_by_key(key);
        self.duplicates |= members.windows(2).any(|pair| key(&pair[0]) == key(&pair[1]));
        Some(Table::Object(members.into()))
    }

    /// Skips, without recursion, an array or object that is nested deeper than any pointer can reach.
    fn skip_container(&mut self) {
        let mut depth = 1;
        self.at += 1;
        while depth > 0 {
            match self.next_token() {
                b'[' | b'{' => (depth, self.at) = (depth + 1, self.at + 1),
                b']' | b'}' => (depth, self.at) = (depth - 1, self.at + 1),
                _ => self.scalar(),
            }
        }
    }

    fn scalar(&mut self) {
        let rest = &self.json[self.at..];
        let bytes = rest.as_bytes();
        let mut len = 1;
        if bytes[0] == b'"' {
            let mut surrogates = false;
            while bytes[len] != b'"' {
                surrogates |= matches!(bytes[len..], [b'\\', b'u', b'd' | b'D', ..]);
                len += if bytes[len] == b'\\' { 2 } else { 1 };
            }
            len += 1;
            self.undecodable |= surrogates && decode(&rest[..len]).is_none();
        } else {
            let ends = |byte: &u8| matches!(byte, b',' | b']' | b'}') || byte.is_ascii_whitespace();
            len = bytes.iter().position(ends).unwrap_or(bytes.len());
            let may_overflow = len >= "9e308".len() && !bytes[0].is_ascii_alphabetic();
            self.undecodable |= may_overflow && is_out_of_range(&rest[..len]);
        }
        self.at += len;
    }
}

fn decode(quoted: &str) -> Option<Cow<'_, str>> {
    if quoted.contains('\\') {
        serde_json::from_str::<String>(quoted).ok().map(Cow::Owned)
    } else {
        Some(Cow::Borrowed(&quoted[1..quoted.len() - 1]))
    }
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;
    use proptest::sample::select;

    use super::*;

    const SCALARS: [&str; 10] = [
        "0",
        "1.79769313486231581e308",
        "1.7976931348623158e308",
        "-1.5e3",
        "1e999",
        "false",
        r#""é]\"\\""#,
        r#""\ud800""#,
        r#""\ud83d\ude00""#,
        "null",
    ];
    const KEYS: [&str; 9] = ["a", "a", r"\u0061", "0", "1", "", "/", "~", r"\udc00"];
    const STEPS: [&str; 8] = ["/a", "/0", "/1", "/", "/~1", "/~0", "/01", ""];

    /// Generates JSON, padded so that some containers are large enough to be indexed and others are not.
    fn json() -> impl Strategy<Value = String> {
        select(&SCALARS[..]).prop_map(String::from).prop_recursive(3, 40, 4, |inner| {
            let member = (select(&KEYS[..]), inner.clone()).prop_map(|(key, value)| format!("\"{key}\" :{value}"));
            prop_oneof![
                (vec(inner, 0..4), 0..200_usize).prop_map(|(all, pad)| format!("[{:pad$}]", all.join(",\n"))),
                (vec(member, 0..4), 0..200_usize).prop_map(|(all, pad)| format!(" {{{:pad$}}}", all.join(","))),
            ]
        })
    }

    proptest! {
        #[test]
        fn an_indexed_lookup_returns_the_same_value_as_a_scan(json in json(), suffix in select(&["", "", "", " ", "]"][..])) {
            let json = json + suffix;
            let index = PointerIndex::new(&json);
            prop_assume!(index.is_some());
            let index = index.expect("it was just checked");
            for number in 0..256 {
                let pointer = [number / 64, number / 8 % 8, number % 8].map(|step| STEPS[step]).concat();
                prop_assert_eq!(index.find(&json, &pointer), find(&json, &pointer), "{}", pointer);
            }
        }
    }

    #[test]
    fn deeply_nested_json_is_indexed_down_to_the_maximum_pointer_length() {
        let json = format!("{}\"]\"{}", "[".repeat(100_000), "]".repeat(100_000));
        let index = PointerIndex::new(&json).expect("it has no keys");
        assert_eq!(index.find(&json, &"/0".repeat(MAX_STEPS)).map(str::len), Some(json.len() - 2 * MAX_STEPS));
    }

    #[test]
    fn no_pointer_index_is_built_if_a_duplicate_key_has_an_out_of_range_number() {
        let json = format!(r#"{{"a": 1e999, "a": [1]{:200}}}"#, "");
        assert_eq!((find(&json, "/a/0"), PointerIndex::new(&json)), (None, None));
    }
}
