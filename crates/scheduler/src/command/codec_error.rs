//! The error for stored or submitted bytes that do not decode.

/// Why stored bytes could not be decoded.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CodecError {
    /// The header's type tag is not the expected one.
    #[error("the data is of kind {found}, not of kind {expected}: it was stored or sent by something else")]
    WrongKind {
        /// The expected type tag.
        expected: u8,
        /// The type tag in the header; 0 if there is none.
        found: u8,
    },
    /// A newer build wrote the data.
    #[error(
        "the data has format version {found}, but this build reads up to version {known}: run a newer version of antfarm"
    )]
    UnknownVersion {
        /// The version in the header.
        found: u16,
        /// The newest version that this build reads.
        known: u16,
    },
    /// The payload does not decode.
    #[error("cannot decode the data as kind {kind}, version {version}: it is damaged or truncated")]
    Malformed {
        /// The type tag in the header.
        kind: u8,
        /// The version in the header.
        version: u16,
    },
}
