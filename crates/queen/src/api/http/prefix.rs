//! The path below which a proxy serves the API, for the responses that contain a URL.

use antfarm_model::base_url;
use axum::http::HeaderMap;

/// The request's `X-Forwarded-Prefix`, such as `/antfarm`. It is empty unless the header is a plain path.
pub(crate) fn of(request: &HeaderMap) -> &str {
    let prefix = request.get("x-forwarded-prefix").and_then(|prefix| prefix.to_str().ok());
    prefix.map(|prefix| prefix.trim_end_matches('/')).filter(|prefix| base_url::is_path(prefix)).unwrap_or_default()
}
