//! TLS for clients, which verify a queen's certificate and have none of their own.

use std::io;
use std::path::Path;
use std::sync::Arc;

use antfarm_env::{Listener, Net, Network, Stream};
use rustls::{ClientConfig, RootCertStore};

use crate::LoadError;
use crate::credentials::{provider, read, roots};
use crate::network::{Pending, handshake, server_name};
use crate::stream::VerifiedStream;

/// The CAs that a client trusts. A client also accepts TLS 1.2, which is all that some proxies offer.
#[derive(Debug, Clone)]
pub struct Trust(Arc<ClientConfig>);

impl Trust {
    /// Trusts the CA certificates in the PEM file `ca`, or the system's CAs if `ca` is `None`.
    pub fn load(ca: Option<&Path>) -> Result<Self, LoadError> {
        let roots = match ca {
            Some(path) => roots(path, &read(path)?)?.0,
            None => system_roots()?,
        };
        Ok(Self::of(roots))
    }

    /// Trusts the system's CAs and those in the PEM file `ca`. This is for servers outside the cluster, such as an
    /// object store.
    #[doc(hidden)]
    pub fn load_external(ca: Option<&Path>) -> Result<Self, LoadError> {
        let roots = match ca {
            Some(path) => {
                let mut all = Arc::unwrap_or_clone(roots(path, &read(path)?)?.0);
                all.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
                Arc::new(all)
            }
            None => system_roots()?,
        };
        Ok(Self::of(roots))
    }

    fn of(roots: Arc<RootCertStore>) -> Self {
        let builder = ClientConfig::builder_with_provider(provider()).with_safe_default_protocol_versions();
        let builder = builder.expect("ring supports TLS 1.2 and 1.3");
        Self(Arc::new(builder.with_root_certificates(roots).with_no_client_auth()))
    }

    /// Wraps a network in TLS. The result connects to any server, such as a proxy, that has a trusted certificate for
    /// its host name.
    pub fn network(&self, inner: Net) -> Net {
        Net::new(ClientNetwork { trust: self.clone(), inner })
    }
}

fn system_roots() -> Result<Arc<RootCertStore>, LoadError> {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    if roots.is_empty() { Err(LoadError::NoSystemRoots) } else { Ok(Arc::new(roots)) }
}

struct ClientNetwork {
    trust: Trust,
    inner: Net,
}

impl Network for ClientNetwork {
    fn connect<'a>(&'a self, address: &'a str) -> Pending<'a, Stream> {
        Box::pin(async move {
            let (config, name) = (self.trust.0.clone(), server_name(address)?);
            let stream = handshake(config, name, self.inner.connect(address).await?).await?;
            Ok(Box::new(VerifiedStream { stream: stream.into(), check: None }) as Stream)
        })
    }

    fn listen<'a>(&'a self, _: &'a str) -> Pending<'a, Box<dyn Listener>> {
        Box::pin(async {
            Err(io::Error::new(io::ErrorKind::Unsupported, "a client has no certificate to listen with"))
        })
    }
}
