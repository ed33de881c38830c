//! Responses that carry the exact log index that they reflect.

use antfarm_model::LogIndex;
use axum::Json;
use axum::http::{HeaderName, HeaderValue};
use axum::response::{IntoResponse, Response};
use serde::Serialize;

/// On every response: a log index that the response reflects. A client that streams events after that index misses no
/// change.
pub(crate) const INDEX: HeaderName = HeaderName::from_static(antfarm_api::headers::INDEX);

/// A view with the exact log index at which it was read. A client that applies the events after that index misses no
/// change and counts none twice.
pub(crate) struct Indexed<T> {
    pub(crate) at: LogIndex,
    pub(crate) view: T,
}

impl<T: Serialize> IntoResponse for Indexed<T> {
    fn into_response(self) -> Response {
        ([(INDEX, HeaderValue::from(self.at.0))], Json(self.view)).into_response()
    }
}
