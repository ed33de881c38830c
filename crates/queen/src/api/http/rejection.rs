//! Rewrites axum's plain-text errors as problem documents.

use axum::body::to_bytes;
use axum::http::header;
use axum::response::{IntoResponse, Response};

use super::problem::{Kind, Problem};

/// Maximum size of an error body that is copied into `detail`.
const MAX_DETAIL_BYTES: usize = 4 << 10;

/// Converts an error response without a problem document into one, and returns any other response unchanged.
///
/// Rewriting the response covers every extractor, and also responses forwarded from a leader of an older version.
pub(crate) async fn as_problem(response: Response) -> Response {
    let status = response.status().as_u16();
    let is_problem = |media_type| media_type == antfarm_api::Problem::MEDIA_TYPE;
    if status < 400 || response.headers().get(header::CONTENT_TYPE).is_some_and(is_problem) {
        return response;
    }
    let fallback = if status < 500 { Kind::BadRequest } else { Kind::Internal };
    let kind = Kind::ALL.iter().copied().find(|kind| kind.status() == status).unwrap_or(fallback);
    let (mut parts, body) = response.into_parts();
    let text = to_bytes(body, MAX_DETAIL_BYTES).await.unwrap_or_default();
    let detail = if text.is_empty() { kind.title().into() } else { String::from_utf8_lossy(&text) };
    parts.headers.remove(header::CONTENT_TYPE);
    parts.headers.remove(header::CONTENT_LENGTH);
    (parts.headers, Problem::new(kind, detail)).into_response()
}
