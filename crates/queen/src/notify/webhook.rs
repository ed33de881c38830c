//! Posts a message to a receiver, signed by the rules of Standard Webhooks (<https://www.standardwebhooks.com>).

use std::fs::File;
use std::io::{self, Read as _};
use std::path::Path;

use antfarm_env::Net;
use antfarm_env::proxy::HttpProxy;
use antfarm_tls::Trust;
use axum::body::Body;
use axum::http::{Request, Uri, header};
use base64::Engine as _;
use hyper::client::conn::http1::handshake;
use hyper_util::rt::TokioIo;
use ring::hmac;

use super::Message;
use crate::config::notify::{Receiver, Secret};
use crate::shared::Shared;

/// The most that is read of `url_file` and `secret_file`.
const MAX_FILE_BYTES: u64 = 8 << 10;

/// What a receiver's settings and files say.
struct Target {
    uri: Uri,
    key: Option<Vec<u8>>,
    /// `None` for plain HTTP.
    trust: Option<Trust>,
}

/// Succeeds on a status from 200 to 299. It follows no redirect.
pub(super) async fn post(shared: &Shared, to: &Receiver, message: &Message) -> Result<(), String> {
    let receiver = to.clone();
    let Target { uri, key, trust } = shared.env.blocking(move || load(&receiver)).await?;
    let (host, seconds) = (uri.host().unwrap_or_default(), shared.cluster_wall().0 / 1_000);
    let server = format!("{host}:{}", uri.port_u16().unwrap_or(if is_tls(&uri) { 443 } else { 80 }));
    let (path, net) = (uri.path_and_query().map_or("/", |path| path.as_str()).to_owned(), shared.names.clone());
    let (net, address, target) = match (trust, to.proxy()) {
        (None, None) => (net, server, path),
        (None, Some(proxy)) => (net, proxy, uri.to_string()),
        (Some(trust), None) => (trust.network(net), server, path),
        (Some(trust), Some(address)) => (trust.network(Net::new(HttpProxy { address, net })), server, path),
    };
    let dashboard = to.link.clone().unwrap_or_else(|| own_url(shared));
    let body = message.body(to.format, shared.config.cluster_id.as_str(), &dashboard);
    let mut request = Request::post(target)
        .header(header::HOST, uri.authority().map_or(host, |it| it.as_str()))
        .header(header::CONTENT_TYPE, "application/json")
        .header(header::USER_AGENT, concat!("antfarm/", env!("CARGO_PKG_VERSION")))
        .header("webhook-id", &message.id)
        .header("webhook-timestamp", seconds);
    if let Some(key) = key {
        request = request.header("webhook-signature", signature(&key, &message.id, seconds, &body));
    }
    let request = request.body(Body::from(body)).map_err(|_| "the URL's path is not valid".to_owned())?;
    let exchange = async {
        let stream = net.connect(&address).await?;
        let (mut sender, connection) = handshake(TokioIo::new(stream)).await.map_err(io::Error::other)?;
        let drive = async {
            let _ = connection.await; // the request reports any failure
            std::future::pending().await
        };
        tokio::select! {
            biased;
            response = sender.send_request(request) => response.map(|it| it.status()).map_err(io::Error::other),
            never = drive => never,
        }
    };
    let status = exchange.await.map_err(|error| format!("{address}: {error}"))?;
    if status.is_success() { Ok(()) } else { Err(format!("{address} returned {status}")) }
}

/// Reads the files for each request, so that a change of them needs no restart.
fn load(receiver: &Receiver) -> Result<Target, String> {
    let uri = read(receiver.url.as_ref(), receiver.url_file.as_deref())?.ok_or("it has no URL")?.url()?;
    let key = read(receiver.secret.as_ref(), receiver.secret_file.as_deref())?.map(|it| it.key()).transpose()?;
    let trust = is_tls(&uri).then(|| Trust::load_external(receiver.ca.as_deref())).transpose();
    Ok(Target { uri, key, trust: trust.map_err(|error| error.to_string())? })
}

impl crate::QueenOptions {
    /// Describes each receiver whose files are missing or invalid on this machine.
    #[doc(hidden)]
    pub fn unusable_receivers(&self) -> Vec<String> {
        let problem = |it: &Receiver| Some(format!("[[notify]] {}: {}", it.name(), load(it).err()?));
        self.notify.iter().filter_map(problem).collect()
    }
}

fn read(value: Option<&Secret>, file: Option<&Path>) -> Result<Option<Secret>, String> {
    let Some(path) = file else { return Ok(value.cloned()) };
    let mut text = String::new();
    let read = File::open(path).and_then(|file| file.take(MAX_FILE_BYTES).read_to_string(&mut text));
    read.map(|_| Some(Secret(text))).map_err(|error| format!("cannot read {}: {error}", path.display()))
}

fn is_tls(uri: &Uri) -> bool {
    uri.scheme_str() == Some("https")
}

fn own_url(shared: &Shared) -> String {
    let advertised = shared.replica.members().borrow().get(&shared.config.id).map(|member| member.http.clone());
    let scheme = if shared.tls.is_some() { "https" } else { "http" };
    format!("{scheme}://{}", advertised.as_ref().unwrap_or(&shared.config.http))
}

fn signature(key: &[u8], id: &str, seconds: u64, body: &str) -> String {
    let tag = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key), format!("{id}.{seconds}.{body}").as_bytes());
    format!("v1,{}", base64::engine::general_purpose::STANDARD.encode(tag))
}
