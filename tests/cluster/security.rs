//! TLS, certificates, tokens and requests from browsers.

mod browsers;
mod company_ca;
mod pki;
mod tls_migration;
mod tls_refusals;
mod tls_rotation;
mod tokens;
