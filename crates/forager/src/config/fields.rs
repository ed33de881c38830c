//! Serde adapters for values that have no TOML type.

/// A duration, such as `2s`.
pub(super) mod span {
    use antfarm_model::Span;
    use serde::de::Error as _;
    use serde::{Deserializer, Serializer};

    #[expect(clippy::trivially_copy_pass_by_ref, reason = "serde gives a reference")]
    pub(in crate::config) fn serialize<S: Serializer>(span: &Span, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(span)
    }

    pub(in crate::config) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Span, D::Error> {
        Span::deserialize_text::<D, String>(deserializer)?.parse().map_err(D::Error::custom)
    }
}
