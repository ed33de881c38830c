//! Parses the HTTP address of a queen.

use std::fmt;
use std::str::FromStr;
use std::sync::Arc;

use antfarm_model::{MemberId, base_url};
use serde::{Deserialize, Serialize};

/// The HTTP address of a queen. Written `http://host:port` or `host:port`; kept as `host:port`. The address
/// of a proxy may end in a path.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct QueenAddress(Arc<str>);

/// The text is not a valid [`QueenAddress`].
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} is not a queen address: expected http://host:port or host:port, with a /path only for a proxy")]
pub struct InvalidQueenAddress(String);

/// The maximum length of an address.
const MAX_BYTES: usize = 300;

impl QueenAddress {
    /// The address as `host:port`, followed by any path.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// The address of a member behind this proxy.
    pub(crate) fn of_member(&self, member: MemberId) -> Self {
        Self(format!("{self}#{member}").into())
    }

    /// The address of a proxy, and the member to reach through it.
    pub(crate) fn proxy_and_member(&self) -> (&str, &str) {
        self.0.split_once('#').unwrap_or((&self.0, "any"))
    }
}

impl FromStr for QueenAddress {
    type Err = InvalidQueenAddress;

    fn from_str(text: &str) -> Result<Self, InvalidQueenAddress> {
        let invalid = || InvalidQueenAddress(text.chars().take(MAX_BYTES).collect());
        let address = text.strip_prefix("http://").unwrap_or(text);
        let address = base_url::normalize(address, None).ok_or_else(invalid)?;
        let (host, port) = base_url::split(&address).0.rsplit_once(':').ok_or_else(invalid)?;
        let bracketed = host.starts_with('[') == host.ends_with(']') && (host.starts_with('[') || !host.contains(':'));
        let port_is_valid = port.parse::<u16>().is_ok_and(|port| port > 0);
        let valid = bracketed && port_is_valid && address.len() <= MAX_BYTES;
        if valid { Ok(Self(address.into())) } else { Err(invalid()) }
    }
}

impl TryFrom<String> for QueenAddress {
    type Error = InvalidQueenAddress;

    fn try_from(text: String) -> Result<Self, InvalidQueenAddress> {
        text.parse()
    }
}

impl From<QueenAddress> for String {
    fn from(address: QueenAddress) -> Self {
        format!("http://{}", address.0)
    }
}

impl fmt::Display for QueenAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.0)
    }
}
