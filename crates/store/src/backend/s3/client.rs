//! The HTTP client of `object_store`, built on the hyper and rustls that the daemons already contain.

use std::error::Error;
use std::io::{self, ErrorKind};
use std::path::PathBuf;
use std::sync::{Arc, Mutex};

use antfarm_env::{Env, Net, TcpNetwork};
use antfarm_tls::Trust;
use http::header::HOST;
use http::{HeaderValue, Response, Uri};
use http_body_util::{BodyExt as _, Limited};
use hyper::body::Incoming;
use object_store::ClientOptions;
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse, HttpResponseBody, HttpService,
};
use tokio::sync::OnceCell;

use super::connection::{self, Connection};
use super::proxy::Proxy;
use crate::backend::{self, MAX_READ_BYTES};
use crate::{BackendError, lock};

/// The maximum number of connections that are kept for later requests.
const MAX_KEPT_CONNECTIONS: usize = 64;

const MAX_ERROR_BODY_BYTES: usize = 1 << 20;

/// Where `object_store` asks for an instance's credentials.
const METADATA_HOST: &str = "169.254.169.254";

#[derive(Debug, Clone)]
pub(super) struct Client(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    ca: Option<PathBuf>,
    proxy: Option<Proxy>,
    env: Env,
    /// Loaded for the first HTTPS request, so that plain HTTP needs no CA certificates.
    tls: OnceCell<Net>,
    /// A connection is added when its response begins, and becomes ready when that has been read.
    kept: Mutex<Vec<(Server, Connection)>>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct Server {
    address: String,
    is_tls: bool,
}

impl Client {
    pub(super) fn new(ca: Option<PathBuf>, proxy: Option<Proxy>, env: Env) -> Self {
        Self(Arc::new(Shared { ca, proxy, env, tls: OnceCell::new(), kept: Mutex::default() }))
    }
}

impl HttpConnector for Client {
    fn connect(&self, _: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(self.clone()))
    }
}

#[async_trait::async_trait]
impl HttpService for Client {
    async fn call(&self, mut request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let invalid = || HttpError::new(HttpErrorKind::InvalidRequest, BackendError::new("the URL is not valid"));
        let server = take_server(&mut request, self.0.proxy.as_ref()).ok_or_else(invalid)?;
        let response = self.0.send(&server, request).await.map_err(|error| failure(&server, &*error))?;
        let limit = if response.status().is_success() { MAX_READ_BYTES } else { MAX_ERROR_BODY_BYTES };
        let limited = |body| Limited::new(body, limit).map_err(move |error| failure(&server, &*error));
        Ok(response.map(limited).map(HttpResponseBody::new))
    }
}

impl Shared {
    async fn send(
        &self,
        server: &Server,
        request: HttpRequest,
    ) -> Result<Response<Incoming>, Box<dyn Error + Send + Sync>> {
        if let Some(connection) = self.take_ready(server) {
            match self.send_on(connection, server, request.clone()).await {
                // The server may have closed the idle connection. Every request is safe to repeat.
                Err(error) if !is_timeout(&error) => {}
                result => return Ok(result?),
            }
        }
        let net = if server.is_tls { self.tls().await?.clone() } else { Net::new(TcpNetwork) };
        let connection = connection::open(&net, &server.address, &self.env).await?;
        Ok(self.send_on(connection, server, request).await?)
    }

    async fn send_on(
        &self,
        mut connection: Connection,
        server: &Server,
        request: HttpRequest,
    ) -> hyper::Result<Response<Incoming>> {
        let response = connection.send_request(request).await?;
        let mut kept = lock(&self.kept);
        if kept.len() < MAX_KEPT_CONNECTIONS {
            kept.push((server.clone(), connection));
        }
        Ok(response)
    }

    fn take_ready(&self, server: &Server) -> Option<Connection> {
        let mut kept = lock(&self.kept);
        kept.retain(|(_, connection)| !connection.is_closed());
        let position = kept.iter().rposition(|(to, connection)| to == server && connection.is_ready())?;
        Some(kept.remove(position).1)
    }

    async fn tls(&self) -> Result<&Net, BackendError> {
        let (ca, net) = (self.ca.clone(), self.proxy.clone().map_or_else(|| Net::new(TcpNetwork), Proxy::tunnels));
        let load = move || match Trust::load_external(ca.as_deref()) {
            Ok(trust) => Ok(trust.network(net)),
            Err(error) => Err(BackendError::new(error)),
        };
        self.tls.get_or_try_init(|| self.env.blocking(load)).await
    }
}

/// Moves the server from the request's URL into its `Host` header. A proxy for plain HTTP needs the whole URL.
fn take_server(request: &mut HttpRequest, proxy: Option<&Proxy>) -> Option<Server> {
    let uri = request.uri().clone();
    let is_tls = uri.scheme_str()? != "http";
    let port = uri.port_u16().unwrap_or(if is_tls { 443 } else { 80 });
    request.headers_mut().entry(HOST).or_insert(HeaderValue::from_str(uri.authority()?.as_str()).ok()?);
    if let Some(proxy) = proxy.filter(|proxy| !is_tls && proxy.forwards(&uri)) {
        return Some(Server { address: proxy.address.clone(), is_tls });
    }
    *request.uri_mut() = Uri::from(uri.path_and_query()?.clone());
    Some(Server { address: format!("{}:{port}", uri.host()?), is_tls })
}

fn failure(server: &Server, error: &(dyn Error + 'static)) -> HttpError {
    let is_metadata = server.address.starts_with(METADATA_HOST);
    let hint = if is_metadata { "no credentials are configured, and the metadata service failed: " } else { "" };
    let cause = BackendError::new(format_args!("{hint}{}: {}", server.address, root_cause(error)));
    HttpError::new(HttpErrorKind::Unknown, cause.with_kind(kind_of(root_cause(error))))
}

/// A connection that was cut is transient. One that cannot be opened shows an outage.
fn kind_of(cause: &(dyn Error + 'static)) -> backend::ErrorKind {
    use ErrorKind::{BrokenPipe, ConnectionAborted, ConnectionReset, InvalidData, TimedOut, UnexpectedEof};
    match cause.downcast_ref::<io::Error>().map(io::Error::kind) {
        Some(BrokenPipe | ConnectionAborted | ConnectionReset | UnexpectedEof) => backend::ErrorKind::Transient,
        None if cause.is::<hyper::Error>() => backend::ErrorKind::Transient,
        Some(TimedOut) => backend::ErrorKind::Stalled,
        Some(InvalidData) | None => backend::ErrorKind::Other,
        Some(_) => backend::ErrorKind::Outage,
    }
}

fn is_timeout(error: &hyper::Error) -> bool {
    root_cause(error).downcast_ref::<io::Error>().is_some_and(|error| error.kind() == ErrorKind::TimedOut)
}

fn root_cause<'a>(error: &'a (dyn Error + 'static)) -> &'a (dyn Error + 'static) {
    error.source().map_or(error, root_cause)
}
