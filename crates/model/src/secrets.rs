//! The names of the secrets that foragers have and nodes use. Their values never leave a forager.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::document::did_you_mean;
use crate::{InvalidVariable, check_variable_name};

/// Valid names of secrets, sorted and without duplicates. Clones share the list, and an empty one allocates nothing.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SecretNames(Option<Arc<Box<[String]>>>);

/// Why names cannot be those of secrets. No message repeats a name, because it may be a value that was pasted by mistake.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum InvalidSecretName {
    /// A program gets a secret as the environment variable of that name.
    #[error(transparent)]
    Variable(#[from] InvalidVariable),
    /// The name is longer than [`SecretNames::MAX_NAME_BYTES`].
    #[error("a secret's name has at most {} characters", SecretNames::MAX_NAME_BYTES)]
    TooLong,
    /// There are more than [`SecretNames::MAX`] names.
    #[error("at most {} secrets are allowed", SecretNames::MAX)]
    TooMany,
}

impl SecretNames {
    /// The most secrets that a node uses or a forager has.
    pub const MAX: usize = 256;
    /// The maximum length of a name.
    pub const MAX_NAME_BYTES: usize = 128;
    /// No names.
    pub const NONE: Self = Self(None);

    /// Checks and sorts the names, and drops repeated ones.
    pub fn new(names: impl IntoIterator<Item = impl Into<String>>) -> Result<Self, InvalidSecretName> {
        let mut names: Vec<String> = names.into_iter().map(Into::into).collect();
        names.iter().try_for_each(|name| Self::check(name))?;
        names.sort_unstable();
        names.dedup();
        if names.len() > Self::MAX { Err(InvalidSecretName::TooMany) } else { Ok(Self::of_sorted(names)) }
    }

    fn of_sorted(names: Vec<String>) -> Self {
        Self((!names.is_empty()).then(|| Arc::new(names.into())))
    }

    /// Checks one name.
    pub fn check(name: &str) -> Result<(), InvalidSecretName> {
        check_variable_name(name)?;
        if name.len() > Self::MAX_NAME_BYTES { Err(InvalidSecretName::TooLong) } else { Ok(()) }
    }

    /// The names, in ascending order.
    pub fn as_slice(&self) -> &[String] {
        self.0.as_ref().map_or(&[], |names| names)
    }

    /// Whether there are no names.
    pub const fn is_empty(&self) -> bool {
        self.0.is_none()
    }

    /// Whether this name is among them. O(log n).
    pub fn contains(&self, name: &str) -> bool {
        self.as_slice().binary_search_by(|own| own.as_str().cmp(name)).is_ok()
    }

    /// Whether `other` has all of these names.
    pub fn is_subset(&self, other: &Self) -> bool {
        self.as_slice().iter().all(|name| other.contains(name))
    }

    /// Why a node with these secrets can run on none of the foragers that have `offered`; `None` if one has them all.
    pub fn missing_from<'a>(&self, offered: impl Iterator<Item = &'a Self>) -> Option<MissingSecrets> {
        let mut known = BTreeSet::new();
        for names in offered {
            if self.is_subset(names) {
                return None;
            }
            known.extend(names.as_slice().iter().map(String::as_str));
        }
        let nowhere: Vec<String> = self.as_slice().iter().filter(|name| !known.contains(&***name)).cloned().collect();
        let Some(first) = nowhere.first() else {
            return (!self.is_empty()).then(|| MissingSecrets::NotTogether(self.clone()));
        };
        let suggestion = did_you_mean(first, known.into_iter().filter(|name| !self.contains(name)).take(4 * Self::MAX));
        Some(MissingSecrets::Nowhere { names: Self::of_sorted(nowhere), suggestion })
    }

    /// An upper bound on the stored size in bytes, which also approximates the size in memory.
    pub fn bytes(&self) -> usize {
        self.as_slice().iter().map(|name| 48 + name.len()).sum()
    }
}

impl fmt::Display for SecretNames {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.as_slice().join(", "))
    }
}

impl Serialize for SecretNames {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.as_slice().serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for SecretNames {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Self::new(Vec::<String>::deserialize(deserializer)?).map_err(serde::de::Error::custom)
    }
}

/// The secrets for which a node waits. It is displayed as what no forager has, such as `the secret DB_PASSWORD`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum MissingSecrets {
    /// No forager has any of these.
    Nowhere {
        /// The secrets.
        names: SecretNames,
        /// A similar name that a forager has, as `; did you mean "NAME"?`, or else empty.
        suggestion: String,
    },
    /// Each of these is on some forager, but no forager has them all.
    NotTogether(SecretNames),
}

impl MissingSecrets {
    /// How an operator provides the secrets.
    pub fn remedy(&self) -> String {
        let (names, suggestion) = match self {
            Self::Nowhere { names, suggestion } => (names, suggestion.as_str()),
            Self::NotTogether(names) => (names, ""),
        };
        let (them, name) = if let [name] = names.as_slice() { ("it", name.as_str()) } else { ("them", "NAME") };
        format!(
            "add {them} to `[secrets]` in the forager's configuration and reload that forager, or use \
             `antfarm dev --secret {name}=FILE`{suggestion}"
        )
    }
}

impl fmt::Display for MissingSecrets {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Nowhere { names, .. } if names.as_slice().len() == 1 => write!(f, "the secret {names}"),
            Self::Nowhere { names, .. } => write!(f, "the secrets {names}"),
            Self::NotTogether(names) => write!(f, "all of the secrets {names}"),
        }
    }
}
