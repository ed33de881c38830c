//! Turns a handler's error into a problem document with its headers.

use antfarm_model::Fault;
use axum::body::Body;
use axum::http::{HeaderName, HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};

pub(crate) use antfarm_api::ProblemType as Kind;

/// On responses from a queen that was addressed as the leader but is not. Nothing was changed, so a retry is safe.
pub(crate) const NOT_LEADING: HeaderName = HeaderName::from_static("antfarm-not-leading");

/// A header that marks `request-expired` problems, so that a forwarding queen need not read the body.
pub(crate) const EXPIRED: HeaderName = HeaderName::from_static("antfarm-request-expired");

const CONTENT_TYPE: HeaderValue = HeaderValue::from_static(antfarm_api::Problem::MEDIA_TYPE);

const CHALLENGE: HeaderValue = HeaderValue::from_static(r#"Bearer realm="antfarm""#);

/// The `Retry-After` value of retryable problems, in seconds.
const RETRY_AFTER: HeaderValue = HeaderValue::from_static("1");

/// The error of a handler, sent as an [`antfarm_api::Problem`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Problem {
    pub(crate) kind: Kind,
    pub(crate) detail: String,
    pub(crate) errors: Vec<Fault>,
}

impl Problem {
    pub(crate) fn new(kind: Kind, detail: impl Into<String>) -> Self {
        Self { kind, detail: detail.into(), errors: Vec::new() }
    }

    pub(crate) fn bad_request(detail: impl Into<String>) -> Self {
        Self::new(Kind::BadRequest, detail)
    }

    pub(crate) fn not_found(detail: impl Into<String>) -> Self {
        Self::new(Kind::NotFound, detail)
    }

    pub(crate) fn conflict(detail: impl Into<String>) -> Self {
        Self::new(Kind::Conflict, detail)
    }

    pub(crate) fn overloaded(detail: impl Into<String>) -> Self {
        Self::new(Kind::Overloaded, detail)
    }

    pub(crate) fn not_ready(detail: impl Into<String>) -> Self {
        Self::new(Kind::NotReady, detail)
    }

    /// The problem for an invalid document. It lists every error.
    pub(crate) fn invalid(errors: Vec<Fault>) -> Self {
        let detail = match errors.as_slice() {
            [] => "the document is not valid".to_owned(),
            [one] => one.to_string(),
            [first, rest @ ..] => format!("{first} (and {} more)", rest.len()),
        };
        Self { kind: Kind::Invalid, detail, errors }
    }

    pub(crate) fn no_leader() -> Self {
        Self::new(Kind::NoLeader, "this queen is not the leader, and nothing was changed: try another queen")
    }

    /// The problem for a request that succeeded, but whose resource was removed before the response was built.
    pub(crate) fn request_applied(reason: &impl std::fmt::Display) -> Self {
        Self::new(Kind::RequestApplied, format!("the request took effect, but its result cannot be shown: {reason}"))
    }

    pub(crate) fn outcome_unknown() -> Self {
        Self::new(
            Kind::OutcomeUnknown,
            "leadership was lost before the request was applied, so it may or may not take effect",
        )
    }

    fn document(&self) -> String {
        let faults = self.errors.iter().cloned().map(Into::into).collect();
        let document = antfarm_api::Problem { faults, ..antfarm_api::Problem::new(self.kind, self.detail.clone()) };
        serde_json::to_string(&document).expect("strings and numbers serialize to JSON")
    }
}

impl IntoResponse for Problem {
    fn into_response(self) -> Response {
        let kind = self.kind;
        let mut response = Response::new(Body::from(self.document()));
        *response.status_mut() = StatusCode::from_u16(kind.status()).expect("problem types have valid statuses");
        let headers = response.headers_mut();
        headers.insert(header::CONTENT_TYPE, CONTENT_TYPE);
        if kind == Kind::NoLeader {
            headers.insert(NOT_LEADING, HeaderValue::from_static("true"));
        }
        if kind == Kind::RequestExpired {
            headers.insert(EXPIRED, HeaderValue::from_static("true"));
        }
        if kind == Kind::Unauthorized {
            headers.insert(header::WWW_AUTHENTICATE, CHALLENGE);
        }
        if kind.is_retryable() {
            headers.insert(header::RETRY_AFTER, RETRY_AFTER);
        }
        response.extensions_mut().insert(self);
        response
    }
}

/// Whether a retry or duplicate of the request may still take effect despite this error. Uses only the status and
/// headers, because a forwarded body is passed on unread.
pub(crate) fn is_inconclusive(response: &Response) -> bool {
    let status = response.status();
    status.is_server_error()
        || [StatusCode::UNAUTHORIZED, StatusCode::FORBIDDEN].contains(&status)
        || response.headers().contains_key(header::RETRY_AFTER)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn forwarding_queens_and_clients_agree_on_which_errors_rule_out_success_for_every_copy_of_a_request() {
        for &kind in Kind::ALL {
            let ends_all_copies = kind.is_conclusive() || kind == Kind::RequestExpired;
            assert_eq!(is_inconclusive(&Problem::new(kind, "").into_response()), !ends_all_copies, "{kind:?}");
        }
    }

    #[test]
    fn a_problem_document_has_its_type_and_every_error_with_its_position() {
        let error = |path: &str, position| Fault { path: path.into(), position, message: "is wrong".into() };
        let problem = Problem::invalid(vec![error("nodes.a", Some((3, 5))), error("", None)]);
        let document: serde_json::Value = serde_json::from_str(&problem.document()).expect("it is JSON");
        assert_eq!(
            document,
            serde_json::json!({
                "type": "urn:antfarm:problem:invalid",
                "title": "The document has errors",
                "status": 422,
                "detail": "3:5: nodes.a: is wrong (and 1 more)",
                "faults": [
                    {"path": "nodes.a", "line": 3, "column": 5, "message": "is wrong"},
                    {"path": "", "line": null, "column": null, "message": "is wrong"},
                ],
            })
        );
    }

    #[test]
    fn only_retryable_problems_have_a_retry_after_header() {
        let response = Problem::overloaded("too much").into_response();
        assert_eq!(response.status(), StatusCode::TOO_MANY_REQUESTS);
        assert_eq!(response.headers()[header::RETRY_AFTER], "1");
        assert_eq!(response.headers()[header::CONTENT_TYPE], "application/problem+json");
        assert!(Problem::conflict("no").into_response().headers().get(header::RETRY_AFTER).is_none());
    }

    #[test]
    fn a_no_leader_error_has_the_not_leading_header_but_an_unknown_outcome_error_does_not() {
        assert!(Problem::no_leader().into_response().headers().contains_key(NOT_LEADING));
        assert!(!Problem::outcome_unknown().into_response().headers().contains_key(NOT_LEADING));
    }
}
