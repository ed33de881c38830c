//! A strict JSON (RFC 8259) parser that produces a [`Tree`].

use std::borrow::Cow;

use super::bare_tags::BareTags;
use super::bounds::{self, Bounds};
use super::errors::Errors;
use super::path::Path;
use super::read::{ParseError, Parsed};
use super::{Key, Position, Tree, Value, duplicates, json_string};

/// Which extensions to RFC 8259 are accepted.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Dialect {
    /// No extensions.
    Strict,
    /// Accepts trailing commas and `#` comments. Unlike other YAML syntax, these two extensions cannot turn a typo into
    /// a valid value.
    Tolerant,
}

/// Reads a text that is one JSON value.
pub(super) fn read(text: &str, mut bounds: Bounds, dialect: Dialect) -> Result<Parsed<'_>, ParseError> {
    let mut errors = Errors::default();
    let tree = read_value(text, dialect, &Path::Root, 0, 1, &mut bounds, &mut errors)?;
    Ok(Parsed { tree, errors, is_faithful: true, tags: BareTags::default() })
}

/// Reads one JSON value that may be part of a larger document: at `path`, `depth` levels deep, on line `line`.
pub(super) fn read_value<'a>(
    text: &'a str,
    dialect: Dialect,
    path: &Path<'_>,
    depth: usize,
    line: usize,
    bounds: &mut Bounds,
    errors: &mut Errors,
) -> Result<Tree<'a>, ParseError> {
    let mut reader = Reader { text, at: 0, line, line_start: 0, continuation_bytes: 0, dialect, bounds, errors };
    let tree = reader.value(path, depth)?;
    reader.skip_space();
    if reader.at < text.len() { Err(reader.unexpected("the end of the document")) } else { Ok(tree) }
}

struct Reader<'a, 'r> {
    text: &'a str,
    at: usize,
    line: usize,
    line_start: usize,
    /// The number of UTF-8 continuation bytes so far in this line. They are subtracted so that columns count
    /// characters.
    continuation_bytes: usize,
    dialect: Dialect,
    bounds: &'r mut Bounds,
    errors: &'r mut Errors,
}

impl<'a> Reader<'a, '_> {
    fn value(&mut self, path: &Path<'_>, depth: usize) -> Result<Tree<'a>, ParseError> {
        self.skip_space();
        let position = self.position();
        self.bounds.count(depth, position).map_err(ParseError::Limit)?;
        let value = match self.next() {
            Some(b'{') => self.map(path, depth)?,
            Some(b'[') => self.list(path, depth)?,
            Some(b'"') => Value::String(self.string()?),
            Some(b'-') if self.text[self.at..].starts_with("-Infinity") => return Err(self.not_a_value()),
            Some(b'-' | b'0'..=b'9') => Value::Number(Cow::Borrowed(self.number()?)),
            Some(b't') => self.word("true", Value::Bool(true))?,
            Some(b'f') => self.word("false", Value::Bool(false))?,
            Some(b'n') => self.word("null", Value::Null)?,
            _ => return Err(self.not_a_value()),
        };
        Ok(Tree { value, position })
    }

    fn map(&mut self, path: &Path<'_>, depth: usize) -> Result<Value<'a>, ParseError> {
        self.at += 1;
        let mut entries = Vec::new();
        self.skip_space();
        let mut is_closed = self.take(b'}');
        while !is_closed {
            let position = self.position();
            if self.next() != Some(b'"') {
                return Err(self.unexpected("a key in double quotes"));
            }
            let key = Key { text: self.string()?, position };
            self.skip_space();
            if !self.take(b':') {
                return Err(self.unexpected("':' after the key"));
            }
            let value = self.value(&Path::Key(path, &key.text), depth + 1)?;
            entries.push((key, value));
            is_closed = self.after_member(b'}')?;
        }
        duplicates::remove(&mut entries, path, self.errors);
        Ok(Value::Map(entries))
    }

    fn list(&mut self, path: &Path<'_>, depth: usize) -> Result<Value<'a>, ParseError> {
        self.at += 1;
        let mut items = Vec::new();
        self.skip_space();
        let mut is_closed = self.take(b']');
        while !is_closed {
            items.push(self.value(&Path::Index(path, items.len()), depth + 1)?);
            is_closed = self.after_member(b']')?;
        }
        Ok(Value::List(items))
    }

    /// Reads the closing `bracket`, or a comma and the space after it. Returns whether the map or list has ended.
    fn after_member(&mut self, bracket: u8) -> Result<bool, ParseError> {
        self.skip_space();
        if self.take(bracket) {
            return Ok(true);
        }
        if !self.take(b',') {
            return Err(self.unexpected(&format!("',' or '{}'", char::from(bracket))));
        }
        self.skip_space();
        Ok(self.dialect == Dialect::Tolerant && self.take(bracket))
    }

    fn string(&mut self) -> Result<Cow<'a, str>, ParseError> {
        let (string, end) = json_string::read(self.text, self.at).map_err(|error| {
            self.advance(error.at);
            self.syntax(error.message)
        })?;
        self.advance(end);
        Ok(string)
    }

    fn number(&mut self) -> Result<&'a str, ParseError> {
        let start = self.at;
        let read = json_string::number(self.text, start);
        self.at = *read.as_ref().unwrap_or_else(|error| &error.at);
        match read {
            Ok(end) => Ok(&self.text[start..end]),
            Err(error) => Err(self.syntax(error.message)),
        }
    }

    fn word(&mut self, word: &str, value: Value<'a>) -> Result<Value<'a>, ParseError> {
        if !self.text[self.at..].starts_with(word) {
            return Err(self.unexpected("a value"));
        }
        self.at += word.len();
        Ok(value)
    }

    fn next(&self) -> Option<u8> {
        self.text.as_bytes().get(self.at).copied()
    }

    fn take(&mut self, byte: u8) -> bool {
        let is_next = self.next() == Some(byte);
        self.at += usize::from(is_next);
        is_next
    }

    fn skip_space(&mut self) {
        while let Some(byte) = self.next() {
            match byte {
                b' ' | b'\t' | b'\r' => self.at += 1,
                b'\n' => {
                    self.at += 1;
                    self.line += 1;
                    self.line_start = self.at;
                    self.continuation_bytes = 0;
                }
                b'#' if self.dialect == Dialect::Tolerant && self.text[..self.at].ends_with([' ', '\t', '\n']) => {
                    let length = self.text[self.at..].find(['\n', '\r']).unwrap_or(self.text.len() - self.at);
                    self.advance(self.at + length);
                }
                _ => break,
            }
        }
    }

    /// Advances to the byte offset `end` in the current line, and counts the UTF-8 continuation bytes passed.
    fn advance(&mut self, end: usize) {
        let passed = &self.text.as_bytes()[self.at..end];
        if !passed.is_ascii() {
            self.continuation_bytes += passed.iter().filter(|byte| *byte & 0xC0 == 0x80).count();
        }
        self.at = end;
    }

    fn position(&self) -> Position {
        bounds::position(self.line, self.at - self.line_start - self.continuation_bytes + 1)
    }

    /// The error for a missing value, which names the words that Python and JavaScript print in place of JSON.
    fn not_a_value(&self) -> ParseError {
        let words = ["NaN", "Infinity", "-Infinity", "None", "undefined"];
        match words.into_iter().find(|word| self.text[self.at..].starts_with(word)) {
            Some(word) => self.syntax(&format!("JSON has no {word}; write null or a string")),
            None => self.unexpected("a value"),
        }
    }

    fn unexpected(&self, expected: &str) -> ParseError {
        match self.text[self.at..].chars().next() {
            Some(found @ ('/' | '#')) => {
                self.syntax(&format!("expected {expected}, found {found:?}; JSON has no comments"))
            }
            Some(found) => self.syntax(&format!("expected {expected}, found {found:?}")),
            None => self.syntax(&format!("expected {expected}, but the document ends here")),
        }
    }

    fn syntax(&self, message: &str) -> ParseError {
        ParseError::Syntax(bounds::at(self.position(), format!("invalid JSON: {message}")))
    }
}
