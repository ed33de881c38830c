//! Validated names, and the numeric ids that replace them internally.

use std::fmt;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

macro_rules! number {
    ($(#[$doc:meta])* $name:ident($inner:ty)) => {
        $(#[$doc])*
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize)]
        #[serde(transparent)]
        pub struct $name(pub $inner);

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                self.0.fmt(f)
            }
        }
    };
}

number!(
    /// The number of a graph, assigned in the order in which submissions are accepted. Never reused.
    GraphNo(u64)
);
number!(
    /// The position of a node in its graph, from 0.
    NodeNo(u32)
);
number!(
    /// The number of a forager name, assigned at its first registration. `Placement::RegistryOrder` prefers lower
    /// numbers.
    ForagerNo(u32)
);
number!(
    /// The number of a tool name, assigned in order of first appearance.
    ToolNo(u32)
);
number!(
    /// The number of one registration of a forager process. Numbers increase, and are never reused in a cluster.
    Incarnation(u64)
);
number!(
    /// The leader's Raft term as sent to foragers. After a restore it is offset, so that it exceeds all earlier epochs.
    Epoch(u64)
);
number!(
    /// A fencing token, which increases with each attempt of an instance. It is the log index of the assignment's
    /// entry, offset after a restore so that it exceeds all earlier fences.
    Fence(u64)
);
number!(
    /// The position of an entry in the Raft log.
    LogIndex(u64)
);
number!(
    /// The id of a member of the Raft configuration. Never reused in a cluster.
    MemberId(u64)
);

/// A user-chosen name: `[A-Za-z0-9][A-Za-z0-9._-]{0,127}`.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Name(Arc<str>);

/// Why a text is not a valid [`Name`].
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum InvalidName {
    /// The text is empty.
    #[error("a name must not be empty")]
    Empty,
    /// The text has more than 128 characters.
    #[error("a name has at most 128 characters; this one has {0}")]
    TooLong(usize),
    /// The first character is not a letter or digit.
    #[error("a name begins with a letter or a digit (A-Z, a-z, 0-9), not with {0:?}")]
    BadStart(char),
    /// A later character is not allowed.
    #[error("a name consists of A-Z, a-z, 0-9, '.', '_' and '-'; {0:?} is not allowed")]
    BadCharacter(char),
}

/// Which bytes a name may contain. Every queen validates each name of a graph several times.
static IS_NAME_BYTE: [bool; 256] = {
    let (mut table, mut byte) = ([false; 256], 0_u8);
    while byte.is_ascii() {
        table[byte as usize] = byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'_' | b'-');
        byte += 1;
    }
    table
};

impl Name {
    /// The maximum length of a name, in characters.
    pub const MAX_LENGTH: usize = 128;

    /// Validates `text` as a name.
    pub fn new(text: &str) -> Result<Self, InvalidName> {
        let first = text.chars().next().ok_or(InvalidName::Empty)?;
        if !first.is_ascii_alphanumeric() {
            return Err(InvalidName::BadStart(first));
        }
        let bad_at = text.bytes().position(|byte| !IS_NAME_BYTE[usize::from(byte)]);
        if let Some(bad) = bad_at.and_then(|at| text[at..].chars().next()) {
            return Err(InvalidName::BadCharacter(bad));
        }
        if text.len() > Self::MAX_LENGTH {
            return Err(InvalidName::TooLong(text.len()));
        }
        Ok(Self(text.into()))
    }

    /// The name as text.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl Serialize for Name {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&self.0)
    }
}

/// Validates the borrowed text, so that a name takes one allocation.
impl<'de> Deserialize<'de> for Name {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Text;

        impl serde::de::Visitor<'_> for Text {
            type Value = Result<Name, InvalidName>;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a string")
            }

            fn visit_str<E: serde::de::Error>(self, text: &str) -> Result<Self::Value, E> {
                Ok(Name::new(text))
            }

            fn visit_bytes<E: serde::de::Error>(self, bytes: &[u8]) -> Result<Self::Value, E> {
                str::from_utf8(bytes).map(Name::new).map_err(E::custom)
            }
        }

        deserializer.deserialize_string(Text)?.map_err(serde::de::Error::custom)
    }
}

impl fmt::Debug for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&self.0, f)
    }
}

impl fmt::Display for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.0)
    }
}

impl std::str::FromStr for Name {
    type Err = InvalidName;

    fn from_str(text: &str) -> Result<Self, InvalidName> {
        Self::new(text)
    }
}

impl TryFrom<String> for Name {
    type Error = InvalidName;

    fn try_from(text: String) -> Result<Self, InvalidName> {
        Self::new(&text)
    }
}

impl From<Name> for String {
    fn from(name: Name) -> Self {
        name.0.as_ref().into()
    }
}

impl std::borrow::Borrow<str> for Name {
    fn borrow(&self) -> &str {
        &self.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_invalid_name_reports_its_first_bad_character_even_if_that_has_several_bytes() {
        assert!(Name::new("aZ09._-").is_ok());
        for bad in ['/', '\x7f', 'ä', '🐜'] {
            assert_eq!(Name::new(&format!("a{bad} b")), Err(InvalidName::BadCharacter(bad)));
        }
    }
}
