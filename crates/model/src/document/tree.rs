//! The tree of a document: ordered, with positions, borrowed from its text.

use std::borrow::Cow;

use super::json_string;

/// A line and a column, both 1-based. Columns count characters.
pub type Position = (u32, u32);

/// A value and its position in the text. The nesting depth is at most [`MAX_DEPTH`](super::MAX_DEPTH), so recursive
/// traversal is safe.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Tree<'a> {
    /// The value.
    pub value: Value<'a>,
    /// Where the value begins in the text.
    pub position: Position,
}

/// A value of the JSON data model.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Value<'a> {
    /// `null`.
    Null,
    /// `true` or `false`.
    Bool(bool),
    /// A number, kept as JSON text so that precision beyond 2^53 and trailing zeros are preserved.
    Number(Cow<'a, str>),
    /// A string, with its escapes decoded.
    String(Cow<'a, str>),
    /// A list.
    List(Vec<Tree<'a>>),
    /// A map in document order, without duplicate keys.
    Map(Vec<(Key<'a>, Tree<'a>)>),
}

/// A key of a map and where it begins.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Key<'a> {
    /// The key, with its escapes decoded.
    pub text: Cow<'a, str>,
    /// Where the key begins in the text.
    pub position: Position,
}

impl Tree<'_> {
    /// The value of the key `name`, if this is a map that has the key.
    pub(super) fn field(&self, name: &str) -> Option<&Self> {
        let Value::Map(entries) = &self.value else { return None };
        entries.iter().find(|(key, _)| key.text == name).map(|(_, value)| value)
    }

    /// The value of the key `name`, for changing it.
    #[doc(hidden)]
    pub fn field_mut(&mut self, name: &str) -> Option<&mut Self> {
        let Value::Map(entries) = &mut self.value else { return None };
        entries.iter_mut().find(|(key, _)| key.text == name).map(|(_, value)| value)
    }

    /// The text, if this is a string.
    pub(super) fn as_str(&self) -> Option<&str> {
        if let Value::String(text) = &self.value { Some(text) } else { None }
    }

    /// Like [`Self::field`], but only if the map has no other key.
    pub(super) fn only_field(&self, name: &str) -> Option<&Self> {
        let Value::Map(entries) = &self.value else { return None };
        let [(key, value)] = entries.as_slice() else { return None };
        (key.text == name).then_some(value)
    }

    /// Appends the tree as compact JSON, preserving key order and the exact text of numbers.
    pub fn write_json(&self, json: &mut String) {
        match &self.value {
            Value::Null => json.push_str("null"),
            Value::Bool(value) => json.push_str(if *value { "true" } else { "false" }),
            Value::Number(text) => json.push_str(text),
            Value::String(text) => json_string::write(json, text),
            Value::List(items) => {
                json.push('[');
                for (index, item) in items.iter().enumerate() {
                    json.push_str(if index > 0 { "," } else { "" });
                    item.write_json(json);
                }
                json.push(']');
            }
            Value::Map(entries) => {
                json.push('{');
                for (index, (key, value)) in entries.iter().enumerate() {
                    json.push_str(if index > 0 { "," } else { "" });
                    json_string::write(json, &key.text);
                    json.push(':');
                    value.write_json(json);
                }
                json.push('}');
            }
        }
    }
}

impl Value<'_> {
    /// The type's name for error messages, such as `a list`.
    pub(super) fn kind(&self) -> &'static str {
        match self {
            Self::Null => "null",
            Self::Bool(_) => "a boolean",
            Self::Number(_) => "a number",
            Self::String(_) => "a string",
            Self::List(_) => "a list",
            Self::Map(_) => "a map",
        }
    }
}
