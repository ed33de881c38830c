//! The digest that identifies a `for_each` item in idempotency keys. External systems store those keys, so the digest
//! must never change.

use std::collections::BTreeMap;

use serde_json::value::RawValue;
use sha2::{Digest, Sha256};

/// The nesting depth beyond which values are hashed as plain text. This bounds the cost, since each level rescans its
/// contents.
const MAX_DEPTH: usize = 16;

/// The first 128 bits of the SHA-256 of a JSON value.
///
/// Whitespace, key order and string escapes do not affect the digest. Numbers are hashed as text, so that large numbers
/// lose no precision.
pub fn item_digest(json: &str) -> [u8; 16] {
    let mut hash = Sha256::new();
    add_value(&mut hash, json.trim_ascii(), MAX_DEPTH);
    let digest = hash.finalize();
    std::array::from_fn(|at| digest[at])
}

fn add_value(hash: &mut Sha256, json: &str, depth: usize) {
    let first = json.bytes().next().filter(|_| depth > 0);
    if first == Some(b'"')
        && let Ok(text) = serde_json::from_str::<String>(json)
    {
        add_text(hash, b'"', &text);
    } else if first == Some(b'[')
        && let Ok(elements) = serde_json::from_str::<Vec<&RawValue>>(json)
    {
        add_header(hash, b'[', elements.len());
        for element in elements {
            add_value(hash, element.get(), depth - 1);
        }
    } else if first == Some(b'{')
        && let Ok(fields) = serde_json::from_str::<BTreeMap<String, &RawValue>>(json)
    {
        add_header(hash, b'{', fields.len());
        for (key, value) in fields {
            add_text(hash, b'"', &key);
            add_value(hash, value.get(), depth - 1);
        }
    } else {
        add_text(hash, b'=', json);
    }
}

fn add_text(hash: &mut Sha256, tag: u8, text: &str) {
    add_header(hash, tag, text.len());
    hash.update(text);
}

fn add_header(hash: &mut Sha256, tag: u8, len: usize) {
    hash.update([tag]);
    hash.update((len as u64).to_le_bytes());
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn whitespace_key_order_and_escapes_do_not_change_an_item_digest() {
        assert_eq!(item_digest(r#"{"a":[1,"é/"],"b":null}"#), item_digest(r#" { "b": null, "a": [1, "\u00e9\/"] } "#));
    }

    #[test]
    fn different_json_values_have_different_item_digests() {
        let deep = |leaf| format!("{}{leaf}{}", "[".repeat(100_000), "]".repeat(100_000));
        let (one, two) = (deep(1), deep(2));
        let values = [
            "1",
            r#""1""#,
            "[1]",
            "[[1],2]",
            "[[1,2]]",
            r#"["a","b"]"#,
            r#"["ab",""]"#,
            r#"{"a":"b"}"#,
            "100000000000000000000001",
            "100000000000000000000002",
            "1e999",
            r#""\ud800""#,
            r#""\ud801""#,
            &one,
            &two,
        ];
        assert_eq!(BTreeSet::from(values.map(item_digest)).len(), values.len());
    }
}
