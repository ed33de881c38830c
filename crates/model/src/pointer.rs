//! Evaluates JSON pointers (RFC 6901) on JSON text without building a tree.

mod index;

use std::borrow::Cow;
use std::fmt;

use serde::de::{DeserializeSeed, Deserializer, Error, IgnoredAny, MapAccess, SeqAccess, Visitor};
use serde_json::value::RawValue;

use crate::released_float;
pub use index::PointerIndex;

/// The maximum number of steps (slash-separated segments) in a pointer.
pub const MAX_STEPS: usize = 64;

/// No version of Antfarm finds a number out of range if its magnitude is below this.
const SAFE_MAGNITUDE: f64 = 1e308;

/// Why a text is not a valid pointer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum InvalidPointer {
    /// The pointer is not empty and does not begin with a slash.
    #[error("a JSON pointer begins with '/', as in /rows/0")]
    NoSlash,
    /// A tilde is not followed by 0 or 1.
    #[error("in a JSON pointer '~' is allowed only in '~0' (for '~') and '~1' (for '/')")]
    BadEscape,
    /// The pointer has more than [`MAX_STEPS`] steps.
    #[error("a JSON pointer has at most {MAX_STEPS} steps")]
    TooLong,
}

/// Checks the syntax of a pointer.
pub fn check(pointer: &str) -> Result<(), InvalidPointer> {
    if !pointer.is_empty() && !pointer.starts_with('/') {
        return Err(InvalidPointer::NoSlash);
    }
    if pointer.split('~').skip(1).any(|after| !after.starts_with(['0', '1'])) {
        return Err(InvalidPointer::BadEscape);
    }
    if pointer.split('/').skip(1).count() > MAX_STEPS { Err(InvalidPointer::TooLong) } else { Ok(()) }
}

/// The slice of `json` that `pointer` selects. Returns `None` if there is no such part or the JSON is invalid.
///
/// If an object has duplicate keys, the last one wins, as in most JSON parsers. Takes time linear in the text.
pub fn find<'a>(json: &'a str, pointer: &str) -> Option<&'a str> {
    if pointer.is_empty() {
        return Some(json.trim_ascii());
    }
    check(pointer).ok()?;
    let follow = |numbers| {
        let mut reader = serde_json::Deserializer::from_str(json);
        let found = Rest(pointer, numbers).deserialize(&mut reader).ok()?;
        reader.end().ok().map(|()| found)
    };
    follow(Numbers::Parsed).or_else(|| follow(Numbers::Released))?.map(RawValue::get)
}

/// The number of items, if `json` is a list. Scans the whole text.
pub fn list_len(json: &str) -> Option<usize> {
    serde_json::from_str::<Vec<IgnoredAny>>(json).ok().map(|items| items.len())
}

/// Splits a non-empty pointer into its first step, unescaped, and the remaining pointer.
pub(crate) fn split_first(pointer: &str) -> Option<(Cow<'_, str>, &str)> {
    let steps = pointer.strip_prefix('/')?;
    let end = steps.find('/').unwrap_or(steps.len());
    Some((unescape(&steps[..end]), &steps[end..]))
}

/// Parses a step as an array index, which RFC 6901 requires to be decimal without leading zeros.
pub(crate) fn index(step: &str) -> Option<usize> {
    let canonical = step == "0" || (!step.starts_with('0') && step.bytes().all(|byte| byte.is_ascii_digit()));
    step.parse().ok().filter(|_| canonical)
}

fn unescape(step: &str) -> Cow<'_, str> {
    if step.contains('~') { Cow::Owned(step.replace("~1", "/").replace("~0", "~")) } else { Cow::Borrowed(step) }
}

/// Whether a JSON value is a number that is out of range. A step into one fails the lookup even if a duplicate key
/// shadows it. That affects the replicated state, so the range must never change.
fn is_out_of_range(json: &str) -> bool {
    json.parse::<f64>().is_ok_and(|number| number.abs() >= SAFE_MAGNITUDE) && released_float::parse(json).is_none()
}

/// How a lookup treats a step into a number.
#[derive(Clone, Copy)]
enum Numbers {
    /// It gives up if the number may be out of range.
    Parsed,
    /// It asks [`is_out_of_range`]. That needs the value's text, which costs another scan per step.
    Released,
}

/// The part of a pointer that is still to be followed. Deserializes to the value that this part selects.
#[derive(Clone, Copy)]
struct Rest<'p>(&'p str, Numbers);

impl<'de> DeserializeSeed<'de> for Rest<'_> {
    type Value = Option<&'de RawValue>;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Self::Value, D::Error> {
        let Some((wanted, rest)) = split_first(self.0) else {
            return serde::Deserialize::deserialize(deserializer).map(Some);
        };
        let step = Step { wanted, rest: Self(rest, self.1) };
        let value: &RawValue = match self.1 {
            Numbers::Parsed => return deserializer.deserialize_any(step),
            Numbers::Released => serde::Deserialize::deserialize(deserializer)?,
        };
        if value.get().starts_with(['{', '[', '"']) {
            value.deserialize_any(step).map_err(D::Error::custom)
        } else if is_out_of_range(value.get()) {
            Err(D::Error::custom("the number is out of range"))
        } else {
            Ok(None)
        }
    }
}

/// Selects the member `wanted` of an array or object, and follows `rest` from there.
struct Step<'p> {
    wanted: Cow<'p, str>,
    rest: Rest<'p>,
}

impl<'de> Visitor<'de> for Step<'_> {
    type Value = Option<&'de RawValue>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("any JSON value")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Self::Value, A::Error> {
        let mut found = None;
        while let Some(key) = map.next_key_seed(Key)? {
            if key == self.wanted {
                found = map.next_value_seed(self.rest)?;
            } else {
                map.next_value::<IgnoredAny>()?;
            }
        }
        Ok(found)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<Self::Value, A::Error> {
        let mut found = None;
        if let Some(wanted) = index(&self.wanted) {
            for _ in 0..wanted {
                if list.next_element::<IgnoredAny>()?.is_none() {
                    return Ok(None);
                }
            }
            found = list.next_element_seed(self.rest)?.flatten();
        }
        while list.next_element::<IgnoredAny>()?.is_some() {}
        Ok(found)
    }

    fn visit_unit<E>(self) -> Result<Self::Value, E> {
        Ok(None)
    }

    fn visit_bool<E>(self, _: bool) -> Result<Self::Value, E> {
        Ok(None)
    }

    fn visit_i64<E>(self, _: i64) -> Result<Self::Value, E> {
        Ok(None)
    }

    fn visit_u64<E>(self, _: u64) -> Result<Self::Value, E> {
        Ok(None)
    }

    fn visit_f64<E: Error>(self, number: f64) -> Result<Self::Value, E> {
        if number.abs() < SAFE_MAGNITUDE { Ok(None) } else { Err(E::custom("the number may be out of range")) }
    }

    fn visit_str<E>(self, _: &str) -> Result<Self::Value, E> {
        Ok(None)
    }
}

/// Deserializes an object's key, borrowing it if it has no escapes.
struct Key;

impl<'de> DeserializeSeed<'de> for Key {
    type Value = Cow<'de, str>;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Self::Value, D::Error> {
        deserializer.deserialize_str(self)
    }
}

impl<'de> Visitor<'de> for Key {
    type Value = Cow<'de, str>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a key")
    }

    fn visit_borrowed_str<E>(self, key: &'de str) -> Result<Self::Value, E> {
        Ok(Cow::Borrowed(key))
    }

    fn visit_str<E>(self, key: &str) -> Result<Self::Value, E> {
        Ok(Cow::Owned(key.to_owned()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Replicas of all versions must agree on this, and serde_json 1.0.157 refuses such a value.
    #[test]
    fn a_key_that_serde_json_uses_internally_is_ordinary_data() {
        let item = r#"{"$serde_json::private::RawValue":"1"}"#;
        let json = format!(r#"{{"list":[{item}]}}"#);
        assert_eq!(find(&json, "/list/0"), Some(item));
        assert_eq!(find(&json, "/list"), Some(&*format!("[{item}]")));
    }

    #[test]
    fn the_rfc_6901_examples_select_the_expected_values() {
        let json = r#"{"foo": ["bar", "baz"], "": 0, "a/b": 1, "c%d": 2, "e^f": 3, "g|h": 4, "i\\j": 5, "k\"l": 6, " ": 7, "m~n": 8}"#;
        let cases = [
            ("", Some(json)),
            ("/foo", Some(r#"["bar", "baz"]"#)),
            ("/foo/0", Some(r#""bar""#)),
            ("/", Some("0")),
            ("/a~1b", Some("1")),
            ("/c%d", Some("2")),
            ("/e^f", Some("3")),
            ("/g|h", Some("4")),
            ("/i\\j", Some("5")),
            ("/k\"l", Some("6")),
            ("/ ", Some("7")),
            ("/m~0n", Some("8")),
            ("/foo/2", None),
            ("/foo/-", None),
            ("/foo/00", None),
            ("/foo/0/x", None),
            ("/bar", None),
            ("foo", None),
        ];
        for (pointer, part) in cases {
            assert_eq!(find(json, pointer), part, "{pointer}");
        }
    }

    #[test]
    fn pointer_escapes_are_decoded_only_once() {
        assert_eq!(find(r#"{"~1": 1, "/": 2}"#, "/~01"), Some("1"));
        assert_eq!(find(r#"{"~1": 1, "/": 2}"#, "/~1"), Some("2"));
    }

    #[test]
    fn the_value_selected_by_a_pointer_keeps_its_exact_text() {
        let json = r#" {"x": {"n": 123456789012345678901234567890.10, "big": 1e999}} "#;
        assert_eq!(find(json, "/x/n"), Some("123456789012345678901234567890.10"));
        assert_eq!(find(json, "/x/big"), Some("1e999"));
        assert_eq!(find(json, ""), Some(json.trim()));
    }

    #[test]
    fn a_pointer_selects_the_last_of_duplicate_keys() {
        assert_eq!(find(r#"{"a": {"b": 1}, "a": 2}"#, "/a"), Some("2"));
        assert_eq!(find(r#"{"a": {"b": 1}, "a": 2}"#, "/a/b"), None);
    }

    #[test]
    fn a_shadowed_number_is_out_of_range_exactly_if_it_was_in_released_versions() {
        for (number, found) in [
            ("1.7976931348623157e308", Some("1")),
            ("1.79769313486231581e308", Some("1")),
            ("1.7976931348623158e308", None),
            ("-1.7976931348623158e308", None),
            ("1e999", None),
        ] {
            let json = format!(r#"[{{"a": {number}, "a": [1]{:200}}}]"#, "");
            assert_eq!(find(&json, "/0/a/0"), found, "{number}");
            assert_eq!(PointerIndex::new(&json).is_some(), found.is_some(), "{number}");
        }
    }

    #[test]
    fn a_pointer_selects_nothing_in_invalid_json() {
        for json in ["", "{", r#"{"a": 1"#, r#"{"a": 1} x"#, "[1,]"] {
            assert_eq!(find(json, "/a"), None, "{json}");
            assert_eq!(find(json, "/0"), None, "{json}");
        }
    }

    #[test]
    fn a_value_nested_100000_levels_deep_is_selected_without_a_stack_overflow() {
        let json = format!(r#"{{"a": {}{}}}"#, "[".repeat(100_000), "]".repeat(100_000));
        assert_eq!(find(&json, "/a").map(str::len), Some(200_000));
        assert_eq!(find(&json, "/b"), None);
    }

    #[test]
    fn malformed_pointers_are_refused() {
        assert_eq!(check(""), Ok(()));
        assert_eq!(check("/a~0b/~1"), Ok(()));
        assert_eq!(check("a"), Err(InvalidPointer::NoSlash));
        assert_eq!(check("/a~"), Err(InvalidPointer::BadEscape));
        assert_eq!(check("/a~2"), Err(InvalidPointer::BadEscape));
        assert_eq!(check(&"/a".repeat(65)), Err(InvalidPointer::TooLong));
    }
}
