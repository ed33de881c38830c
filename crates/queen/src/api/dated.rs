//! Responses that carry the exact log index that they reflect.

use antfarm_model::LogIndex;
use axum::Json;
use axum::http::{HeaderName, HeaderValue};
use axum::response::{IntoResponse, Response};
use serde::Serialize;

/// On every response: a log index that it reflects. A client that streams events after that index misses no change.
pub(super) const INDEX: HeaderName = HeaderName::from_static(antfarm_api::headers::INDEX);

/// A view with the exact log index at which it was read. A client that applies the events after that index misses no
/// change and counts none twice.
pub(super) struct Dated<T> {
    pub(super) at: LogIndex,
    pub(super) view: T,
}

impl<T: Serialize> IntoResponse for Dated<T> {
    fn into_response(self) -> Response {
        ([(INDEX, HeaderValue::from(self.at.0))], Json(self.view)).into_response()
    }
}
