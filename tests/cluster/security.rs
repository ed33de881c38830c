//! TLS, certificates, tokens and requests from browsers.

mod browsers;
mod pki;
mod tls_migration;
mod tls_refusals;
mod tls_rotation;
mod tokens;
