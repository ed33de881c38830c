//! Reaches the store through an HTTP proxy.

use antfarm_env::proxy::HttpProxy;
use antfarm_env::{Net, TcpNetwork};
use http::Uri;

#[derive(Debug, Clone)]
pub(super) struct Proxy {
    pub(super) address: String,
    /// The host of the store's endpoint, if one is set.
    store: Option<String>,
}

impl Proxy {
    /// `None` if `url` is invalid.
    pub(super) fn new(url: &str, store: Option<String>) -> Option<Self> {
        Some(Self { address: HttpProxy::address_of(url).ok()?, store })
    }

    /// Whether a request in plain HTTP goes to the proxy. Those for credentials are to local addresses, and must not.
    pub(super) fn forwards(&self, uri: &Uri) -> bool {
        uri.host().zip(self.store.as_deref()).is_some_and(|(host, store)| host.eq_ignore_ascii_case(store))
    }

    /// The network for requests in TLS.
    pub(super) fn tunnels(self) -> Net {
        Net::new(HttpProxy { address: self.address, net: Net::new(TcpNetwork) })
    }
}
