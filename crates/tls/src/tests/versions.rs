//! Tests which connections accept TLS 1.2.

use std::sync::Arc;

use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::version::TLS12;
use rustls::{ClientConfig, ServerConfig};
use tokio_rustls::TlsAcceptor;

use super::{Host, QUEEN, authority, tcp};
use crate::Trust;
use crate::credentials::{provider, read, roots};
use crate::network::{handshake, server_name};

#[tokio::test]
async fn only_a_client_without_a_certificate_accepts_tls_1_2() {
    let host = Host::new(&authority(), "c", QUEEN);
    let chain = vec![CertificateDer::from_pem_file(&host.files.cert).expect("a certificate")];
    let key = PrivateKeyDer::from_pem_file(&host.files.key).expect("a key");
    let server = ServerConfig::builder_with_provider(provider()).with_protocol_versions(&[&TLS12]).expect("TLS 1.2");
    let server = TlsAcceptor::from(Arc::new(server.with_no_client_auth().with_single_cert(chain, key).expect("valid")));
    let mut listener = tcp().listen("127.0.0.1:0").await.expect("a free port");
    let (address, ca) = (listener.local_address(), Some(&*host.files.ca));

    let external = Trust::load_external(ca).expect("a CA").network(tcp());
    let api_client = Trust::load(ca).expect("a CA").network(tcp());
    for (client, connects) in [(external, true), (api_client, true), (host.net(), false)] {
        let accept = async { server.accept(listener.accept().await?.0).await };
        let (connected, accepted) = tokio::join!(client.connect(&address), accept);
        assert_eq!((connected.is_ok(), accepted.is_ok()), (connects, connects));
    }
}

#[tokio::test]
async fn a_queen_refuses_tls_1_2() {
    let host = Host::new(&authority(), "c", QUEEN);
    let roots = roots(&host.files.ca, &read(&host.files.ca).expect("a file")).expect("a CA").0;
    let client = ClientConfig::builder_with_provider(provider()).with_protocol_versions(&[&TLS12]).expect("TLS 1.2");
    let client = Arc::new(client.with_root_certificates(roots).with_no_client_auth());
    let mut listener = host.net().listen("127.0.0.1:0").await.expect("a free port");
    let address = listener.local_address();

    let dial = async { handshake(client, server_name(&address)?, tcp().connect(&address).await?).await };
    let (connected, accepted) = tokio::join!(dial, async { listener.accept_peer().await?.await });
    assert!(connected.is_err() && accepted.is_err());
}
