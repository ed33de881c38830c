//! The errors of a condition, with short messages in place of the library's.

use cel::{ExecutionError, ParseErrors};

use crate::{MAX_COST, MAX_INPUT_BYTES};

/// How much of a user's text a message repeats.
const MAX_EXCERPT_BYTES: usize = 130;

/// Why a text is not a valid condition.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("line {line}, column {column}: {message}")]
pub struct SyntaxError {
    /// The line within the text, from 1.
    pub line: u32,
    /// The character within the line, from 1.
    pub column: u32,
    /// The cause, without the position.
    pub message: String,
}

/// Why a condition is neither true nor false. A message is one line of less than 500 bytes.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[expect(missing_docs, reason = "the messages describe the variants and their fields")]
pub enum EvaluationError {
    #[error("the value {value} is not a boolean")]
    NotBoolean { value: String },
    #[error("the condition reads {bytes} bytes of JSON; the limit is {MAX_INPUT_BYTES}")]
    InputTooLarge { bytes: usize },
    #[error("cannot read `{name}` as JSON: {cause}")]
    InvalidJson { name: String, cause: String },
    #[error("the condition takes more than {MAX_COST} steps; compute the answer in a node instead")]
    TooCostly,
    #[error("`item` exists only in a node with `for_each`")]
    NoItem,
    #[error("no such key: `{key}`")]
    NoSuchKey { key: String },
    #[error("cannot read a field of a value of type {found}")]
    NoFields { found: String },
    #[error("a list index is out of range")]
    IndexOutOfRange,
    #[error("cannot apply `{operation}` to {types}")]
    WrongOperands { operation: String, types: String },
    #[error("expected {expected}, found {found}")]
    WrongType { expected: String, found: String },
    #[error("division by zero")]
    DivisionByZero,
    #[error("integer overflow")]
    Overflow,
    #[error("a map has the same key twice")]
    DuplicateKey,
    #[error("cannot convert the value to {target}: {cause}")]
    Conversion { target: String, cause: String },
    #[error("the condition uses an operation that is not supported")]
    Unsupported,
}

impl SyntaxError {
    pub(crate) fn at(text: &str, offset: usize, message: impl Into<String>) -> Self {
        let (line, column) = position(text, offset);
        Self { line, column, message: message.into() }
    }

    /// An error in the condition as a whole.
    pub(crate) fn at_start(message: impl Into<String>) -> Self {
        Self { line: 1, column: 1, message: message.into() }
    }

    /// The parser's first error. Its columns count bytes.
    pub(crate) fn of_parser(text: &str, errors: &ParseErrors) -> Self {
        let Some(error) = errors.errors.iter().find(|error| error.pos.0 > 0) else {
            return Self::at_start("the condition is not a valid expression");
        };
        let [line, column] = [error.pos.0, error.pos.1].map(|number| number.unsigned_abs().saturating_sub(1));
        let line_start: usize = text.split_inclusive('\n').take(line).map(str::len).sum();
        let message = (error.msg.replace("Syntax error: mismatched input", "unexpected"))
            .replace(" expecting <EOF>", "; expected an operator")
            .replace(" expecting ", "; expected ")
            .replace("'<EOF>'", "end")
            .replace("<EOF>", "end")
            .replace("invalid argument to has() macro", r#"`has` takes a field: write `has(a.b)` or `"b" in a`"#)
            .replace("unable to unescape string", r#"invalid escape; double the backslash or use r"...""#);
        Self::at(text, line_start + column, excerpt(&message))
    }
}

impl EvaluationError {
    /// The library's own messages would print whole values, with maps in random order.
    #[expect(clippy::wildcard_enum_match_arm, reason = "the other errors belong to features that parsing refuses")]
    pub(crate) fn of_interpreter(error: ExecutionError) -> Self {
        let plain = |types: &str| types.replace("null_type", "null");
        match error {
            ExecutionError::Interrupted => Self::TooCostly,
            ExecutionError::NoSuchKey(key) => Self::NoSuchKey { key: excerpt(&key) },
            ExecutionError::IndexOutOfBounds(_) => Self::IndexOutOfRange,
            ExecutionError::NoSuchOverload(call) => match (call.function(), call.argument_types()) {
                ("_._", [found, _]) => Self::NoFields { found: plain(found) },
                (function, types) => Self::WrongOperands {
                    operation: function.replace(['_', '@'], ""),
                    types: plain(&types.join(" and ")),
                },
            },
            ExecutionError::UnexpectedType { got, want } => Self::WrongType { expected: want, found: plain(&got) },
            // The `KEY` hook has refused the other types.
            ExecutionError::UnsupportedKeyType(_) => {
                Self::WrongType { expected: "a key".into(), found: "double".into() }
            }
            ExecutionError::DivisionByZero(_) | ExecutionError::RemainderByZero(_) => Self::DivisionByZero,
            ExecutionError::Overflow(..) => Self::Overflow,
            ExecutionError::DuplicateKey(_) => Self::DuplicateKey,
            ExecutionError::FunctionError { function, message } => {
                Self::Conversion { target: function, cause: excerpt(&message) }
            }
            _ => Self::Unsupported,
        }
    }
}

/// The line and column of a byte offset.
pub(crate) fn position(text: &str, offset: usize) -> (u32, u32) {
    let before = text.char_indices().take_while(|(at, _)| *at < offset);
    before.fold((1, 1), |(line, column), (_, c)| if c == '\n' { (line + 1, 1) } else { (line, column + 1) })
}

/// The start of a user's text, with control characters escaped.
pub(crate) fn excerpt(text: &str) -> String {
    let mut excerpt = String::new();
    for c in text.chars() {
        if excerpt.len() >= MAX_EXCERPT_BYTES {
            return excerpt + "…";
        } else if c.is_control() {
            excerpt.extend(c.escape_default());
        } else {
            excerpt.push(c);
        }
    }
    excerpt
}
