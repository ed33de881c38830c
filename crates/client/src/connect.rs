//! Creates a client that uses the system's network, from URLs or from environment variables.

use std::env::{self, VarError};
use std::ffi::OsString;
use std::path::PathBuf;
use std::time::Duration;

use antfarm_env::{Env, Net, SystemEnvironment, TcpNetwork};
use antfarm_model::TokenSecret;
use antfarm_tls::{LoadError, Trust};

use crate::{Client, ClientError};

/// The addresses and credentials of a cluster.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct ConnectOptions {
    /// Queen URLs. An address without a scheme takes the scheme of the others, or else uses TLS if `ca` is set.
    pub servers: Vec<String>,
    /// The API token.
    pub token: Option<TokenSecret>,
    /// A PEM file with the CA certificates to trust. `None` trusts the system's.
    pub ca: Option<PathBuf>,
    /// How long a request waits for a leader; 10 seconds by default.
    pub timeout: Duration,
}

/// Why a client could not be created.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ConnectError {
    /// A queen address is missing or invalid.
    #[error(transparent)]
    Server(#[from] ClientError),
    /// The CA certificates could not be loaded.
    #[error(transparent)]
    Ca(#[from] LoadError),
    /// The path of the CA file is empty. It does not count as unset, because the token could then be sent in plaintext.
    #[error("the path of the CA file is empty; name a file, or unset ANTFARM_CA")]
    EmptyCa,
    /// The environment variable with this name is not valid UTF-8.
    #[error("{0} is not valid UTF-8")]
    NotUnicode(&'static str),
}

impl Client {
    /// Creates a client for comma-separated queen URLs, without a token. See [`ConnectOptions::connect`].
    pub fn connect(urls: &str) -> Result<Self, ConnectError> {
        ConnectOptions::new(urls.split(',')).connect()
    }

    /// Creates a client from the variables of [`ConnectOptions::from_env`]. See [`ConnectOptions::connect`].
    pub fn from_env() -> Result<Self, ConnectError> {
        ConnectOptions::from_env()?.connect()
    }
}

impl ConnectOptions {
    /// The queens of `antfarm dev`.
    pub const DEFAULT_SERVERS: &str = "http://127.0.0.1:7101,http://127.0.0.1:7102,http://127.0.0.1:7103";
    /// The environment variable with the queen URLs, separated by commas.
    pub const SERVER_VARIABLE: &str = "ANTFARM_SERVER";
    /// The environment variable with the API token.
    pub const TOKEN_VARIABLE: &str = "ANTFARM_TOKEN";
    /// The environment variable with the path of the CA file.
    pub const CA_VARIABLE: &str = "ANTFARM_CA";

    /// The default options for these queen URLs.
    pub fn new(servers: impl IntoIterator<Item = impl Into<String>>) -> Self {
        let servers = servers.into_iter().map(Into::into).collect();
        Self { servers, token: None, ca: None, timeout: Duration::from_secs(10) }
    }

    /// Reads `ANTFARM_SERVER`, `ANTFARM_TOKEN` and `ANTFARM_CA`, as the command line does.
    ///
    /// Without `ANTFARM_SERVER`, the servers are [`Self::DEFAULT_SERVERS`].
    pub fn from_env() -> Result<Self, ConnectError> {
        let ca = env::var_os(Self::CA_VARIABLE).map(Self::ca_file).transpose()?;
        let options =
            Self::new(variable(Self::SERVER_VARIABLE)?.as_deref().unwrap_or(Self::DEFAULT_SERVERS).split(','));
        Ok(Self { token: variable(Self::TOKEN_VARIABLE)?.map(Into::into), ca, ..options })
    }

    /// Parses the path of a CA file.
    #[doc(hidden)]
    pub fn ca_file(path: OsString) -> Result<PathBuf, ConnectError> {
        if path.is_empty() { Err(ConnectError::EmptyCa) } else { Ok(path.into()) }
    }

    /// Creates the client. It opens its first connection with its first request.
    ///
    /// # Panics
    ///
    /// Outside a tokio runtime.
    pub fn connect(&self) -> Result<Client, ConnectError> {
        let (env, net) = (Env::new(SystemEnvironment::current()), Net::new(TcpNetwork));
        let token = self.token.as_ref().map(|token| token.expose().to_owned());
        let any = |scheme: &str| self.servers.iter().any(|server| server.trim().starts_with(scheme));
        if any("https://") || (self.ca.is_some() && !any("http://")) {
            let trust = Trust::load(self.ca.as_deref())?;
            return Ok(Client::with_tls(env, (net, &trust), &self.servers, token, self.timeout)?);
        }
        Ok(Client::new(env, net, &self.servers, token, self.timeout)?)
    }
}

fn variable(name: &'static str) -> Result<Option<String>, ConnectError> {
    match env::var(name) {
        Ok(value) => Ok(Some(value)),
        Err(VarError::NotPresent) => Ok(None),
        Err(VarError::NotUnicode(_)) => Err(ConnectError::NotUnicode(name)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn connect_accepts_a_comma_separated_list_of_urls() {
        let client = Client::connect("http://127.0.0.1:1, 127.0.0.1:2").expect("both addresses are valid");
        assert_eq!(client.scheme(), "http://");
        assert_eq!(client.servers(), ["127.0.0.1:1", "127.0.0.1:2"]);
    }

    #[tokio::test]
    async fn an_invalid_url_is_an_error() {
        for urls in ["", "localhost", "http://127.0.0.1:1,"] {
            let result = Client::connect(urls);
            assert!(matches!(result, Err(ConnectError::Server(ClientError::BadServer(_)))), "{urls}: {result:?}");
        }
    }

    #[tokio::test]
    async fn setting_a_ca_enables_tls_unless_the_address_starts_with_http() {
        let connect = |url| ConnectOptions { ca: Some("missing.pem".into()), ..ConnectOptions::new([url]) }.connect();
        assert!(matches!(connect("127.0.0.1:1"), Err(ConnectError::Ca(_))));
        assert_eq!(connect("http://127.0.0.1:1").expect("the CA is not read").scheme(), "http://");
    }
}
