//! A fully received HTTP response.

use antfarm_api::Problem;
use bytes::Bytes;
use http_body_util::{BodyExt, Collected, Limited};
use hyper::StatusCode;
use hyper::body::Incoming;
use serde::de::DeserializeOwned;

use crate::error::ClientError;

/// A fully received HTTP response.
#[derive(Debug, Clone)]
pub struct Answer {
    /// The queen that responded (`host:port`).
    pub server: String,
    /// The HTTP status.
    pub status: StatusCode,
    /// The log index that the response reflects, from the `Antfarm-Index` header.
    pub index: Option<u64>,
    /// The leader's HTTP address (`host:port`), if a follower forwarded the request.
    pub leader: Option<String>,
    /// The body.
    pub body: Bytes,
}

impl Answer {
    /// Parses the body as JSON.
    pub fn json<T: DeserializeOwned>(&self) -> Result<T, ClientError> {
        serde_json::from_slice(&self.body).map_err(|error| self.not_understood(&error.to_string()))
    }

    /// The log index that the response reflects, or an error if the header is missing.
    pub(crate) fn require_index(&self) -> Result<u64, ClientError> {
        self.index.ok_or_else(|| self.not_understood("the response has no log index"))
    }

    /// The body as text.
    pub fn text(&self) -> String {
        String::from_utf8_lossy(&self.body).into_owned()
    }

    /// The problem document (RFC 9457) of an error response, or `None` on success. An error body in another format is
    /// wrapped in a problem document.
    pub(crate) fn problem(&self) -> Option<Problem> {
        (!self.status.is_success()).then(|| self.body_as_problem())
    }

    fn body_as_problem(&self) -> Problem {
        serde_json::from_slice(&self.body).unwrap_or_else(|_| Problem {
            r#type: "about:blank".to_owned(),
            title: self.status.to_string(),
            status: self.status.as_u16(),
            detail: self.describe_foreign_body(),
            faults: Vec::new(),
        })
    }

    fn describe_foreign_body(&self) -> String {
        if self.body.trim_ascii_start().starts_with(b"<") {
            let Self { server, status, .. } = self;
            return format!(
                "{server} returned a web page ({status}); check the URL's scheme and path, and the proxy's log"
            );
        }
        self.text().chars().take(MAX_QUOTE).map(|c| if c.is_whitespace() { ' ' } else { c }).collect()
    }

    /// Describes a 502, 503 or 504 that came from a proxy instead of a queen. For a write, every 5xx status counts,
    /// because the proxy may have failed after it passed the request on.
    pub(crate) fn gateway_error(&self, is_write: bool) -> Option<String> {
        let is_foreign = |problem: Problem| !problem.r#type.starts_with("urn:antfarm:");
        let counts = matches!(self.status.as_u16(), 502..=504) || (is_write && self.status.is_server_error());
        (counts && self.problem().is_some_and(is_foreign)).then(|| format!("a proxy returned {}", self.status))
    }

    fn not_understood(&self, why: &str) -> ClientError {
        ClientError::NotUnderstood { server: self.server.clone(), why: why.to_owned() }
    }
}

/// Reads the error response to a streaming request. Fails with [`ClientError::NoLeader`] if it came from a proxy.
pub(crate) async fn read_problem(server: &str, status: StatusCode, body: Incoming) -> Result<Problem, ClientError> {
    let body = Limited::new(body, MAX_PROBLEM_BYTES).collect().await.map_or_default(Collected::to_bytes);
    let answer = Answer { server: server.to_owned(), status, index: None, leader: None, body };
    match answer.gateway_error(false) {
        Some(why) => Err(ClientError::NoLeader(format!("{server}: {why}"))),
        None => Ok(answer.body_as_problem()),
    }
}

/// Maximum size of the error response to a streaming request.
const MAX_PROBLEM_BYTES: usize = 64 << 10;

/// Maximum number of characters quoted from an error body that is not a problem document.
const MAX_QUOTE: usize = 200;
