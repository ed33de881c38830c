//! The id of a drill, which also prefixes the names of its canaries: the temporary graphs, foragers and tools that it
//! creates.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

/// A drill's id: a random number, written as `drill-` and 16 hexadecimal digits.
///
/// After the drill, the leader removes every graph, forager and tool whose name starts with this id and a dot. The
/// format must therefore not match a name that a user would choose.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct DrillId(pub u64);

/// The text is not a [`DrillId`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("a drill id is `drill-` followed by 16 lowercase hexadecimal digits")]
pub struct InvalidDrillId;

impl DrillId {
    /// The name prefix of the drill's canary graphs, foragers and tools.
    pub fn prefix(self) -> String {
        format!("{self}.")
    }

    /// Whether `name` starts with this drill's prefix, and so names one of the drill's temporary graphs, foragers or
    /// tools.
    pub fn owns(self, name: &str) -> bool {
        Self::owner_of(name) == Some(self)
    }

    /// The drill whose prefix `name` starts with.
    pub fn owner_of(name: &str) -> Option<Self> {
        name.split_once('.')?.0.parse().ok()
    }
}

impl fmt::Display for DrillId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "drill-{:016x}", self.0)
    }
}

impl FromStr for DrillId {
    type Err = InvalidDrillId;

    fn from_str(text: &str) -> Result<Self, InvalidDrillId> {
        let number = text.strip_prefix("drill-").and_then(|digits| u64::from_str_radix(digits, 16).ok());
        number.map(Self).filter(|id| id.to_string() == text).ok_or(InvalidDrillId)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_drill_id_must_be_in_canonical_form_and_matches_only_names_prefixed_with_it() {
        let id = DrillId(0xab);
        assert_eq!("drill-00000000000000ab".parse(), Ok(id));
        for text in ["drill-ab", "drill-00000000000000AB", "drill-+0000000000000ab", "nightly", ""] {
            assert_eq!(text.parse::<DrillId>(), Err(InvalidDrillId), "{text}");
        }
        assert!(id.owns("drill-00000000000000ab.1.write-2"));
        assert!(!id.owns("drill-00000000000000ab") && !id.owns("drill-00000000000000ac.1") && !id.owns("drill-ab.1"));
    }
}
