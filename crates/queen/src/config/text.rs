//! Durations and sizes in the configuration: `250ms`, `32MiB`.

pub use antfarm_model::Size;

/// Serializes and deserializes a [`Span`](antfarm_model::Span) as a string, for `#[serde(with)]`.
pub(super) mod span {
    use antfarm_model::Span;
    use serde::de::{Deserializer, Error};
    use serde::ser::Serializer;

    #[expect(clippy::trivially_copy_pass_by_ref, reason = "serde calls it with a reference")]
    pub(in super::super) fn serialize<S: Serializer>(span: &Span, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(span)
    }

    pub(in super::super) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Span, D::Error> {
        Span::deserialize_text::<D, String>(deserializer)?.parse().map_err(D::Error::custom)
    }
}

/// Like [`span`], for an option that is skipped if it is `None`.
pub(super) mod optional_span {
    use antfarm_model::Span;
    use serde::{Deserializer, Serialize as _, Serializer};

    #[expect(clippy::ref_option, reason = "serde calls it with a reference")]
    pub(in super::super) fn serialize<S: Serializer>(span: &Option<Span>, serializer: S) -> Result<S::Ok, S::Error> {
        span.map(|span| span.to_string()).serialize(serializer)
    }

    pub(in super::super) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Span>, D::Error> {
        super::span::deserialize(deserializer).map(Some)
    }
}
