//! Parses YAML 1.2 into a [`Tree`]. Accepts only JSON values, and expands aliases and merge keys within a budget.

use std::borrow::Cow;
use std::collections::BTreeMap;

use granit_parser::{ErrorKind, Event, Options, Parser, ScalarStyle, ScanError, Span, StrInput};

use crate::Fault;

use super::bare_tags::BareTags;
use super::bounds::{self, Bounds, Extent, MAX_DEPTH};
use super::errors::Errors;
use super::path::Path;
use super::quote::quote;
use super::read::{ParseError, Parsed};
use super::{Key, Position, Tree, Value, duplicates, yaml_merge, yaml_scalar};

/// YAML's limit on the characters of a key that is not marked with `?`.
const LONGEST_SIMPLE_KEY: usize = 1024;

/// The tag prefix that `!!` abbreviates.
const TAG_NAMESPACE: &str = "tag:yaml.org,2002:";

/// Reads a text that is one YAML document. Empty documents before and after it are ignored.
pub(super) fn read(text: &str, bounds: Bounds) -> Result<Parsed<'_>, ParseError> {
    match read_with(text, bounds.clone(), options(true)) {
        // Retry leniently if a closing bracket is indented like its key, which is common but violates the
        // specification. The strict parser runs first, because it reports an unclosed bracket or quote as early as the
        // next line.
        Err(ParseError::Syntax(error)) if is_at_closing_bracket(text, &error) => {
            read_with(text, bounds, options(false))
        }
        Err(ParseError::Syntax(mut error)) => {
            let lines = error.position.map_or(0, |(line, _)| line as usize);
            if let Some(index) = text.lines().take(lines).position(|line| line.contains('\u{a0}')) {
                error.message = format!("{}; line {} has a no-break space (U+00A0)", error.message, index + 1);
            }
            Err(ParseError::Syntax(error))
        }
        read => read,
    }
}

fn is_at_closing_bracket(text: &str, error: &Fault) -> bool {
    let line = error.position.and_then(|(line, _)| text.lines().nth(line.checked_sub(1)? as usize));
    line.is_some_and(|line| line.trim_start().starts_with([']', '}']))
}

fn read_with(text: &str, bounds: Bounds, options: Options) -> Result<Parsed<'_>, ParseError> {
    let parser = Parser::new_from_str_with_options(text, options);
    let mut reader = Reader {
        parser,
        bounds,
        errors: Errors::default(),
        is_faithful: true,
        anchors: BTreeMap::new(),
        is_1_1: false,
        tags: BareTags::default(),
    };
    let mut found: Option<Tree<'_>> = None;
    loop {
        let (event, document) = reader.next_document()?;
        let Event::DocumentStart { version, .. } = event else {
            let empty = || ParseError::Syntax(bounds::at(start(&document), "the document is empty".to_owned()));
            return Ok(Parsed {
                tree: found.ok_or_else(empty)?,
                errors: reader.errors,
                is_faithful: reader.is_faithful,
                tags: reader.tags,
            });
        };
        reader.is_1_1 = version.is_some_and(|version| (version.major, version.minor) < (1, 2));
        let (event, span) = reader.next()?;
        if found.as_ref().is_none_or(|tree| tree.value == Value::Null) {
            found = Some(reader.node(event, &span, &Path::Root, 0)?);
        } else if !event.scalar().is_some_and(|(text, style)| style.is_plain() && yaml_scalar::is_null(text)) {
            let message = "a second YAML document begins here; only one is accepted";
            return Err(ParseError::Syntax(bounds::at(start(&document), message.to_owned())));
        }
    }
}

/// The YAML parser's options. Its depth limits exceed `MAX_DEPTH`, so that this crate's own depth error is reported
/// first.
fn options(is_strict: bool) -> Options {
    granit_parser::options! {
        strict_indentation: is_strict,
        emit_unresolved_aliases: true,
        simple_key_max_lookahead: LONGEST_SIMPLE_KEY,
        flow_nesting_limit: MAX_DEPTH + 2,
        block_nesting_limit: MAX_DEPTH + 2,
    }
}

struct Reader<'a> {
    parser: Parser<'a, StrInput<'a>>,
    bounds: Bounds,
    errors: Errors,
    is_faithful: bool,
    /// The fully parsed values that have an anchor, keyed by the parser's anchor id.
    anchors: BTreeMap<usize, (Tree<'a>, Extent)>,
    tags: BareTags,
    /// Whether the document declares `%YAML 1.1`.
    is_1_1: bool,
}

impl<'a> Reader<'a> {
    #[expect(clippy::wildcard_enum_match_arm, reason = "the parser's events may grow; whatever else comes is no value")]
    fn node(&mut self, event: Event<'a>, span: &Span, path: &Path<'_>, depth: usize) -> Result<Tree<'a>, ParseError> {
        let position = start(span);
        self.bounds.count(depth, position).map_err(ParseError::Limit)?;
        let anchor = event.anchor_id().filter(|id| *id > 0 && !event.is_alias());
        let tag = self.tag(&event, path, position);
        let value = match event {
            Event::Scalar { value: text, style, .. } => {
                let shown = text.clone();
                self.scalar(text, style, tag).unwrap_or_else(|why| {
                    self.refuse(path, position, || format!("{}: {why}", quote(&shown)));
                    Value::Null
                })
            }
            Event::SequenceStart { .. } => self.list(path, depth)?,
            Event::MappingStart { .. } => self.map(path, depth)?,
            Event::Alias { anchor_id, .. } => self.alias(anchor_id, path, depth, position)?,
            Event::UnresolvedAlias { name, .. } => {
                self.refuse(path, position, || {
                    format!("no anchor named {} is defined above; quote a string that starts with *", quote(&name))
                });
                Value::Null
            }
            other => return Err(unexpected(&other, position)),
        };
        let tree = Tree { value, position };
        if let Some(id) = anchor {
            let extent = Extent::of(&tree);
            self.bounds.count_copy(extent, 0, position).map_err(ParseError::Limit)?;
            self.anchors.insert(id, (tree.clone(), extent));
        }
        Ok(tree)
    }

    fn scalar(&self, text: Cow<'a, str>, style: ScalarStyle, tag: Option<&str>) -> Result<Value<'a>, &'static str> {
        match tag {
            Some(tag) => yaml_scalar::resolve_tagged(text, tag),
            None if !style.is_plain() => Ok(Value::String(text)),
            None if self.is_1_1 && yaml_scalar::differs_in_1_1(&text) => {
                Err("YAML 1.1 and 1.2 read this differently; quote it, or write true, false or a plain number")
            }
            None => yaml_scalar::resolve(text),
        }
    }

    fn alias(&mut self, id: usize, path: &Path<'_>, depth: usize, position: Position) -> Result<Value<'a>, ParseError> {
        let Some((tree, extent)) = self.anchors.get(&id) else {
            self.refuse(path, position, || "an alias cannot be used inside the value that it names".to_owned());
            return Ok(Value::Null);
        };
        self.bounds.count_copy(*extent, depth, position).map_err(ParseError::Limit)?;
        if self.tags.contains(tree) {
            self.tags.0.insert(position);
        }
        Ok(tree.value.clone())
    }

    /// The name of the event's tag, if it has one that is supported for its kind of value.
    fn tag(&mut self, event: &Event<'a>, path: &Path<'_>, position: Position) -> Option<&'static str> {
        let tag = event.tag()?;
        let supported: &[&'static str] = if matches!(event, Event::Scalar { .. }) {
            &["str", "int", "float", "bool", "null", "timestamp", "merge"]
        } else if matches!(event, Event::SequenceStart { .. }) {
            &["seq"]
        } else {
            &["map"]
        };
        if tag.original() == "!" && matches!(event, Event::Scalar { .. }) {
            self.tags.0.insert(position);
        }
        let name = tag.suffix_in_namespace(TAG_NAMESPACE);
        // A bare `!` tag only prevents a plain scalar from being resolved as a number, boolean or null.
        let found = supported.iter().find(|known| name.as_deref() == Some(known) || tag.original() == "!");
        if found.is_none() {
            self.refuse(path, position, || {
                format!(
                    "the tag {} is not supported here; remove it, or quote a string that starts with !",
                    quote(&tag.original())
                )
            });
        }
        found.copied()
    }

    fn list(&mut self, path: &Path<'_>, depth: usize) -> Result<Value<'a>, ParseError> {
        let mut items = Vec::new();
        loop {
            let (event, span) = self.next()?;
            if matches!(event, Event::SequenceEnd { .. }) {
                return Ok(Value::List(items));
            }
            items.push(self.node(event, &span, &Path::Index(path, items.len()), depth + 1)?);
        }
    }

    fn map(&mut self, path: &Path<'_>, depth: usize) -> Result<Value<'a>, ParseError> {
        let mut entries = Vec::new();
        let mut merge = None;
        loop {
            let (event, span) = self.next()?;
            if matches!(event, Event::MappingEnd { .. }) {
                break;
            }
            let position = start(&span);
            let is_plain = matches!(event, Event::Scalar { style: ScalarStyle::Plain { .. }, tag: None, .. });
            let is_merge = event.scalar().is_some_and(|(text, _)| text == "<<")
                && event
                    .tag()
                    .map_or(is_plain, |tag| tag.suffix_in_namespace(TAG_NAMESPACE).as_deref() == Some("merge"));
            let key = Key { position, text: self.key(event, &span, path, depth + 1)? };
            let (event, span) = self.next()?;
            let value = self.node(event, &span, &Path::Key(path, &key.text), depth + 1)?;
            if is_plain && key.text.starts_with("$ref:") && value.value == Value::Null {
                self.refuse(path, position, || {
                    format!("a space is missing after \"$ref:\"; write {{$ref: {:.64}}}", &key.text["$ref:".len()..])
                });
            }
            if !is_merge {
                entries.push((key, value));
            } else if merge.replace((entries.len(), value)).is_some() {
                self.refuse(path, position, || "duplicate merge key; write <<: [*first, *second]".to_owned());
            }
        }
        duplicates::remove(&mut entries, path, &mut self.errors);
        if let Some((index, source)) = merge {
            let (index, position) = (index.min(entries.len()), source.position);
            if yaml_merge::merge(&mut entries, index, source).is_none() && self.is_faithful {
                self.refuse(path, position, || {
                    "a merge key (<<) needs a map or a list of maps; quote \"<<\" to use it as a key".to_owned()
                });
            }
        }
        Ok(Value::Map(entries))
    }

    /// Reads a key, which must be a string. Any other key is reported and replaced by a placeholder text.
    fn key(
        &mut self,
        event: Event<'a>,
        span: &Span,
        path: &Path<'_>,
        depth: usize,
    ) -> Result<Cow<'a, str>, ParseError> {
        let position = start(span);
        if let Event::Scalar { value: text, style, anchor_id: 0, tag: None, .. } = &event {
            let is_plain = style.is_plain();
            if is_plain && !matches!(yaml_scalar::resolve(Cow::Borrowed(&**text)), Ok(Value::String(_))) {
                self.refuse(path, position, || format!("a key must be a string; put it in quotes: {}", quote(text)));
            }
            return Ok(text.clone());
        }
        let value = self.node(event, span, path, depth)?.value;
        if let Value::String(text) = value {
            return Ok(text);
        }
        let is_template =
            matches!(&value, Value::Map(entries) if entries.len() == 1 && entries[0].1.value == Value::Null);
        let hint = if is_template { "; quote a string that starts with {{" } else { "" };
        self.refuse(path, position, || format!("a key must be a string{hint}"));
        Ok(Cow::Owned(format!("key at {}:{}", position.0, position.1)))
    }

    /// Records an error, and marks the tree as not faithfully representing the text.
    fn refuse(&mut self, path: &Path<'_>, position: Position, message: impl FnOnce() -> String) {
        self.is_faithful = false;
        self.errors.add(path, position, message);
    }

    fn next(&mut self) -> Result<(Event<'a>, Span), ParseError> {
        match self.parser.next_event() {
            Some(Ok((event, span))) => Ok((event, span)),
            Some(Err(error)) => Err(scan_error(&error)),
            None => Ok((Event::stream_end(), Span::default())),
        }
    }

    /// The start of the next document, or the end of the text.
    fn next_document(&mut self) -> Result<(Event<'a>, Span), ParseError> {
        loop {
            let (event, span) = self.next()?;
            if !matches!(event, Event::StreamStart { .. } | Event::DocumentEnd { .. }) {
                return Ok((event, span));
            }
        }
    }
}

fn start(span: &Span) -> Position {
    bounds::position(span.start.line(), span.start.col() + 1)
}

fn scan_error(error: &ScanError) -> ParseError {
    let position = bounds::position(error.marker().line(), error.marker().col() + 1);
    if matches!(error.kind(), ErrorKind::RecursionLimitExceeded) {
        return ParseError::Limit(bounds::too_deep(position));
    }
    let lacks_separator =
        matches!(error.kind(), ErrorKind::ExpectedFlowMappingSeparator | ErrorKind::ExpectedFlowSequenceSeparator);
    let hint = if lacks_separator {
        "; a text with brackets, such as 'fan[3]', needs quotes here"
    } else if error.info().starts_with("invalid indentation") {
        "; indent with spaces, aligned with the neighbouring lines, and close every brace, bracket and quote above"
    } else {
        ""
    };
    ParseError::Syntax(bounds::at(position, format!("invalid YAML: {}{hint}", error.info())))
}

fn unexpected(event: &Event<'_>, position: Position) -> ParseError {
    ParseError::Syntax(bounds::at(position, format!("invalid YAML: a value is missing here ({event:?})")))
}
