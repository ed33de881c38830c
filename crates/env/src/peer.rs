//! The other end of a connection.

use std::fmt;

/// The other end of an accepted connection.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Peer {
    /// The address that the peer connected from.
    pub address: String,
    /// The identity in the peer's verified client certificate. `None` without TLS or without a certificate.
    pub identity: Option<Identity>,
    /// Whether the connection uses TLS.
    pub encrypted: bool,
}

/// The role and name that a certificate grants.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Identity {
    /// The queen with this member id.
    Queen(u64),
    /// The forager of this name.
    Forager(String),
}

impl Peer {
    /// A peer without TLS.
    pub fn plaintext(address: String) -> Self {
        Self { address, identity: None, encrypted: false }
    }
}

impl fmt::Display for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Queen(id) => write!(f, "queen {id}"),
            Self::Forager(name) => write!(f, "forager {name}"),
        }
    }
}
