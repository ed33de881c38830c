//! Encodes and decodes the lines of the worker protocol, which `docs/workers.md` specifies.

#[cfg(test)]
mod fuzz;

use std::path::Path;

use antfarm_model::Attacher;
use serde::{Deserialize, Deserializer, Serializer};
use serde_json::value::RawValue;

/// The space that is reserved for a request apart from its arguments.
const ENVELOPE_BYTES: usize = 512;

/// A worker's reply to a request.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Reply<'a> {
    /// The result as JSON, or the failure.
    pub(super) result: Result<&'a str, Failure>,
    pub(super) retire: bool,
    pub(super) warning: Option<String>,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) struct Failure {
    pub(super) message: String,
    pub(super) status: i32,
    pub(super) retry: bool,
}

/// How a line breaks the protocol.
#[derive(Debug, thiserror::Error)]
pub(super) enum Violation {
    #[error("expected a JSON object")]
    NotObject,
    #[error(transparent)]
    Json(#[from] serde_json::Error),
    #[error(r#"expected {{"ready":true}}"#)]
    NotReady,
    #[error("expected the id {0}")]
    Id(u64),
    #[error("expected `result` or `error`")]
    Empty,
    #[error("`status` must be from 1 to 255")]
    Status,
}

/// The fields of all lines that a worker sends.
#[derive(Deserialize)]
struct Line<'a> {
    ready: Option<bool>,
    id: Option<u64>,
    #[serde(borrow, default, deserialize_with = "including_null")]
    result: Option<&'a RawValue>,
    #[serde(borrow)]
    error: Option<&'a RawValue>,
    status: Option<i32>,
    retry: Option<bool>,
    retire: Option<bool>,
    #[serde(borrow)]
    warning: Option<&'a RawValue>,
}

/// Encodes a request with its line ending. `args` must be valid JSON. `attach` is set if the worker may attach files,
/// and has the limit on the result.
pub(super) fn request(
    id: u64,
    args: &str,
    dir: &Path,
    variables: &[(String, String)],
    attach: Option<(Attacher, u64)>,
) -> Vec<u8> {
    let mut line = Vec::with_capacity(args.len() + ENVELOPE_BYTES);
    line.extend_from_slice(format!(r#"{{"id":{id},"args":"#).as_bytes());
    // In valid JSON, a line ending can only be white space.
    line.extend(args.bytes().map(|byte| if matches!(byte, b'\n' | b'\r') { b' ' } else { byte }));
    line.extend_from_slice(br#","dir":"#);
    serde_json::to_writer(&mut line, &dir.to_string_lossy()).expect("a string can be written to memory");
    line.extend_from_slice(br#","env":"#);
    let variables = variables.iter().map(|(name, value)| (name, value));
    serde_json::Serializer::new(&mut line).collect_map(variables).expect("strings can be written to memory");
    if let Some((attacher, result_bytes)) = attach {
        line.extend_from_slice(
            format!(r#","attach":"{}","result_bytes":{result_bytes}"#, attacher.prefix()).as_bytes(),
        );
    }
    line.extend_from_slice(b"}\n");
    line
}

pub(super) fn ready(line: &[u8]) -> Result<(), Violation> {
    if parse(line)?.ready == Some(true) { Ok(()) } else { Err(Violation::NotReady) }
}

/// Decodes the reply to the request `id`.
pub(super) fn reply(line: &[u8], id: u64) -> Result<Reply<'_>, Violation> {
    let line = parse(line)?;
    if line.id != Some(id) {
        return Err(Violation::Id(id));
    }
    let result = match (line.error, line.status.unwrap_or(1)) {
        (None, _) => Ok(line.result.ok_or(Violation::Empty)?.get()),
        (Some(error), status @ 1..=255) => {
            // An error that is not a valid string still shows that the attempt failed.
            let message = serde_json::from_str(error.get()).unwrap_or_else(|_| error.get().to_owned());
            Err(Failure { message, status, retry: line.retry.unwrap_or(true) })
        }
        (Some(_), _) => return Err(Violation::Status),
    };
    // A worker that was written against a release may use this field for a value of another type.
    let warning = line.warning.and_then(|json| serde_json::from_str(json.get()).ok());
    Ok(Reply { result, retire: line.retire.unwrap_or(false), warning })
}

pub(super) fn is_json(text: &[u8]) -> bool {
    serde_json::from_slice::<&RawValue>(text).is_ok()
}

fn parse(line: &[u8]) -> Result<Line<'_>, Violation> {
    // Serde would also read a list as a struct.
    if line.trim_ascii_start().starts_with(b"{") {
        Ok(serde_json::from_slice(line)?)
    } else {
        Err(Violation::NotObject)
    }
}

fn including_null<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<&'de RawValue>, D::Error> {
    Deserialize::deserialize(deserializer).map(Some)
}
