//! Selects the parser for a document: JSON, YAML or NDJSON.

use crate::{Fault, Limits};

use super::bare_tags::BareTags;
use super::bounds::{self, Bounds};
use super::errors::Errors;
use super::json::Dialect;
use super::{Format, Tree, json, ndjson, yaml};

/// The result of parsing a whole document, with any recoverable errors.
pub(super) struct Parsed<'a> {
    /// The parsed tree. It keeps only the first occurrence of a duplicate key.
    pub(super) tree: Tree<'a>,
    /// The recoverable errors that parsing found, such as duplicate keys.
    pub(super) errors: Errors,
    /// Whether the tree faithfully represents the text, so that checking it yields meaningful errors.
    pub(super) is_faithful: bool,
    pub(super) tags: BareTags,
}

/// An error that stops parsing before the end of the document.
pub(super) enum ParseError {
    /// The text has a syntax error.
    Syntax(Fault),
    /// The document exceeds a limit on values, nesting depth or alias expansion.
    Limit(Fault),
}

impl ParseError {
    pub(super) fn into_fault(self) -> Fault {
        match self {
            Self::Syntax(error) | Self::Limit(error) => error,
        }
    }
}

/// Parses a JSON or YAML document, selecting the parser as [`Format::Detect`] does.
///
/// JSON follows RFC 8259. YAML follows version 1.2 with its core schema and merge keys, limited to one document and to
/// numbers that JSON can represent. Reports only syntax errors, duplicate keys and exceeded limits.
pub fn parse<'a>(bytes: &'a [u8], limits: &Limits) -> Result<Tree<'a>, Vec<Fault>> {
    parse_as(bytes, limits, Format::Detect)
}

/// Like [`parse`], for a document in this format.
pub(super) fn parse_as<'a>(bytes: &'a [u8], limits: &Limits, format: Format) -> Result<Tree<'a>, Vec<Fault>> {
    parse_with_tags(bytes, limits, format).map(|(tree, _)| tree)
}

/// Like [`parse_as`], for a document that may contain a graph.
pub(super) fn parse_with_tags<'a>(
    bytes: &'a [u8],
    limits: &Limits,
    format: Format,
) -> Result<(Tree<'a>, BareTags), Vec<Fault>> {
    let reading = read(bytes, limits, format).map_err(|error| vec![error])?;
    if reading.errors.is_empty() { Ok((reading.tree, reading.tags)) } else { Err(reading.errors.finish()) }
}

pub(super) fn read<'a>(bytes: &'a [u8], limits: &Limits, format: Format) -> Result<Parsed<'a>, Fault> {
    if format == Format::Ndjson {
        return ndjson::read(bytes, limits);
    }
    let text = bounds::text(bytes, limits)?;
    let as_json = |dialect| json::read(text, Bounds::new(limits), dialect);
    let as_yaml = || yaml::read(text, Bounds::new(limits));
    let read = match format {
        Format::Json => as_json(Dialect::Strict),
        Format::Detect if looks_like_json(text) => as_json(Dialect::Tolerant),
        // The JSON reader is faster, and accepts some JSON that the YAML parser does not, such as tabs and long keys.
        Format::Yaml | Format::Detect | Format::Ndjson if text.trim_ascii_start().starts_with(['{', '[']) => {
            return match as_json(Dialect::Strict) {
                Err(ParseError::Syntax(error)) => as_yaml().map_err(|cause| match cause {
                    ParseError::Syntax(_) if looks_like_json(text) => error,
                    ParseError::Syntax(error) | ParseError::Limit(error) => error,
                }),
                read => read.map_err(ParseError::into_fault),
            };
        }
        Format::Yaml | Format::Detect | Format::Ndjson => return as_yaml().map_err(ParseError::into_fault),
    };
    read.map_err(|cause| match cause {
        ParseError::Syntax(mut error)
            if !looks_like_json(text) && text.trim_ascii_start().starts_with(|c| c != '/') =>
        {
            error.message.push_str("; if this is YAML, name the file .yaml or send it as application/yaml");
            error
        }
        ParseError::Syntax(error) | ParseError::Limit(error) => error,
    })
}

/// Whether a text starts as JSON does: a bracket, then a quoted key, a number, another bracket or a `//` comment.
fn looks_like_json(text: &str) -> bool {
    let inside = text.trim_ascii_start().strip_prefix(['{', '[']).map(str::trim_ascii_start);
    inside.is_some_and(|inside| inside.starts_with(|c: char| c.is_ascii_digit() || "\"{}[]/".contains(c)))
}
