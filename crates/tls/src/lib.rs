//! TLS 1.3 for queens, foragers and clients, and the certificates that they use.
//!
//! [`Tls`] holds a daemon's credentials and wraps its [`Net`](antfarm_env::Net). [`Trust`] does the same for a client,
//! which has no certificate. [`Authority`] issues certificates.

mod authority;
mod certificate;
mod client_verifier;
mod credentials;
mod daemon;
mod error;
mod listener;
mod network;
mod stream;
#[cfg(test)]
mod tests;
mod trust;

pub use authority::{Authority, AuthorityError, Issued};
pub use certificate::{Certificate, Subject, Validity};
pub use credentials::Files;
pub use daemon::{Expiry, Tls};
pub use error::{LoadError, is_refusal};
pub use trust::Trust;
