//! Determines a forager's version from its WebSocket handshake.

use antfarm_protocol::{Codec, headers};
use axum::http::{HeaderMap, HeaderValue};

const MAX_BYTES: usize = 64;

/// The version that the forager announces, unless it is malformed. The releases that announce none use the binary
/// codec, and each has its own protocol level.
pub(super) fn forager_version(request: &HeaderMap, codec: Codec) -> Option<&str> {
    let Some(announced) = request.get(headers::VERSION) else {
        return match (codec, request.get(headers::LEVEL).map(HeaderValue::as_bytes)) {
            (Codec::Binary, None) => Some("0.1.0"),
            (Codec::Binary, Some(b"2")) => Some("0.1.1"),
            _ => None,
        };
    };
    let is_plain = announced.as_bytes().iter().all(|byte| byte.is_ascii_alphanumeric() || b".+-_/".contains(byte));
    announced.to_str().ok().filter(|version| is_plain && (1..=MAX_BYTES).contains(&version.len()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_version_is_announced_or_follows_from_the_level_of_a_released_forager() {
        for (name, value, codec, expected) in [
            (headers::VERSION, "0.3.0-rc.1", Codec::Json, Some("0.3.0-rc.1")),
            (headers::VERSION, "<b>", Codec::Binary, None),
            (headers::VERSION, &"1".repeat(MAX_BYTES + 1), Codec::Binary, None),
            (headers::LEVEL, "2", Codec::Binary, Some("0.1.1")),
            (headers::LEVEL, "2", Codec::Json, None),
            ("host", "queen", Codec::Binary, Some("0.1.0")),
        ] {
            let mut request = HeaderMap::new();
            request.insert(name, value.parse().expect("it is a header value"));
            assert_eq!(forager_version(&request, codec), expected, "{request:?}");
        }
    }
}
