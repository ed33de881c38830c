//! The value of the `Idempotency-Key` header.

use std::fmt;
use std::str::FromStr;

/// An idempotency key: identifies a write request, so that it takes effect at most once however often it arrives.
///
/// A key of the form `antfarm.POSITION.TEXT` contains a log position from `GET /v1/cluster/position`. The cluster
/// refuses such a key once the position is so old that the stored response may have expired. Any other key is chosen by
/// the caller, and the cluster stores it for a fixed time.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RequestKey {
    text: String,
    position: Option<u64>,
}

/// Why a string is not a valid [`RequestKey`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum InvalidRequestKey {
    /// The key is empty, too long or not printable ASCII.
    Characters,
    /// The key starts with `antfarm.`, but is not of the form `antfarm.POSITION.TEXT`.
    Reserved,
}

impl RequestKey {
    /// The maximum length of a key, including any enclosing quotes.
    pub const MAX_BYTES: usize = 255;

    const PREFIX: &str = "antfarm.";

    /// Builds a key from a recent log position and 128 random bits.
    pub fn at(position: u64, [high, low]: [u64; 2]) -> Self {
        Self { text: format!("{}{position}.{high:016x}{low:016x}", Self::PREFIX), position: Some(position) }
    }

    /// The log position in the key, or `None` for a key that the caller chose.
    pub fn position(&self) -> Option<u64> {
        self.position
    }

    /// The key, without quotes.
    pub fn as_str(&self) -> &str {
        &self.text
    }
}

impl FromStr for RequestKey {
    type Err = InvalidRequestKey;

    /// Accepts the key with or without double quotes.
    fn from_str(value: &str) -> Result<Self, Self::Err> {
        let text = value.strip_prefix('"').and_then(|rest| rest.strip_suffix('"')).unwrap_or(value);
        if text.is_empty() || value.len() > Self::MAX_BYTES || !text.bytes().all(|byte| (b' '..=b'~').contains(&byte)) {
            return Err(InvalidRequestKey::Characters);
        }
        let position = text.strip_prefix(Self::PREFIX).map(|rest| {
            let parts = rest.split_once('.').filter(|(_, unique)| !unique.is_empty());
            parts.and_then(|(position, _)| position.parse().ok()).ok_or(InvalidRequestKey::Reserved)
        });
        Ok(Self { text: text.to_owned(), position: position.transpose()? })
    }
}

impl fmt::Display for InvalidRequestKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Characters => write!(
                f,
                "Idempotency-Key must have 1 to {} printable ASCII characters, including any enclosing quotes",
                RequestKey::MAX_BYTES
            ),
            Self::Reserved => f.write_str(
                "an Idempotency-Key that starts with `antfarm.` must be antfarm.POSITION.TEXT, with a position from GET \
                 /v1/cluster/position",
            ),
        }
    }
}

impl std::error::Error for InvalidRequestKey {}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_idempotency_key_and_its_position_round_trip_through_the_header() {
        let key = RequestKey::at(u64::MAX, [1, 2]);
        assert_eq!(key.as_str().parse(), Ok(key.clone()));
        assert_eq!(format!("\"{}\"", key.as_str()).parse(), Ok(key));
        assert_eq!("order 17".parse().map(|key: RequestKey| key.position()), Ok(None));
    }

    #[test]
    fn enclosing_quotes_count_toward_the_length_limit() {
        let quoted = |length| format!("\"{}\"", "k".repeat(length)).parse().map(|key: RequestKey| key.as_str().len());
        assert_eq!(quoted(253), Ok(253));
        assert_eq!(quoted(254), Err(InvalidRequestKey::Characters));
        assert!("k".repeat(255).parse::<RequestKey>().is_ok());
    }

    #[test]
    fn malformed_idempotency_keys_are_refused() {
        for text in ["", "\"\"", "é", "a\tb", &"k".repeat(256)] {
            assert_eq!(text.parse::<RequestKey>(), Err(InvalidRequestKey::Characters), "{text:?}");
        }
        for text in ["antfarm.", "antfarm.7", "antfarm.7.", "antfarm.x.y", "antfarm.18446744073709551616.y"] {
            assert_eq!(text.parse::<RequestKey>(), Err(InvalidRequestKey::Reserved), "{text:?}");
        }
    }
}
