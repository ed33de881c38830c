//! Tests the S3 client against a scripted server on loopback, always with explicit credentials.

mod buckets;

use std::fmt::Write as _;

use antfarm_env::{Listener, Net, Stream, TcpNetwork};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use super::*;
use crate::backend::s3::{S3Backend, Variables};
use crate::{StoreConfig, keys};

const OK: &str = "200 OK";
const HEADERS: &str = "etag: \"1\"\r\nlast-modified: Thu, 01 Jan 2026 00:00:00 GMT\r\n";

struct Server {
    listener: Box<dyn Listener>,
    connection: Option<Stream>,
    keys: TempDir,
}

impl Server {
    async fn start() -> (Self, Store) {
        Self::start_with(|_| {}).await
    }

    async fn start_with(amend: impl FnOnce(&mut StoreConfig)) -> (Self, Store) {
        let listener = Net::new(TcpNetwork).listen("127.0.0.1:0").await.expect("a free port");
        let server = Self { listener, connection: None, keys: directory() };
        server.set_key("first");
        let mut config = StoreConfig::new("s3://ants/farm");
        config.endpoint = Some(format!("http://{}", server.listener.local_address()));
        config.credentials_file = Some(server.keys.path().join("credentials"));
        amend(&mut config);
        let backend = S3Backend::new(&config, "ants", "farm", Variables::new(), crate::pool::Pool::default(), env());
        (server, Store::with_backend(Arc::new(backend), &config.url, env()))
    }

    fn set_key(&self, id: &str) {
        let text = format!("[default]\naws_access_key_id = {id}\naws_secret_access_key = hidden\n");
        fs::write(self.keys.path().join("credentials"), text).expect("a file");
    }

    /// Reads one request from the current connection, or from a new one if there is none. Returns its head.
    async fn receive(&mut self) -> String {
        if self.connection.is_none() {
            self.connection = Some(self.listener.accept().await.expect("a connection").0);
        }
        let (connection, mut head) = (self.connection.as_mut().expect("it is open"), String::new());
        while !head.ends_with("\r\n\r\n") {
            head.push(connection.read_u8().await.expect("a request").into());
        }
        let length = head.lines().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
        connection.read_exact(&mut vec![0; length.unwrap_or(0)]).await.expect("a body");
        head
    }

    async fn serve(&mut self, status: &str, body: &str) -> String {
        let head = self.receive().await;
        self.respond(status, body).await;
        head
    }

    /// Leaves a request unanswered for 20 s of the runtime's clock, and waits until the client closes the connection.
    async fn stall(&mut self) {
        self.receive().await;
        tokio::time::pause();
        tokio::time::advance(Duration::from_secs(20)).await;
        tokio::time::resume();
        self.connection.take().expect("it is open").read_u8().await.expect_err("the client gives up");
    }

    /// Answers every request as `answer` says, each on a connection of its own. `None` cuts the connection.
    async fn serve_all(&mut self, mut answer: impl FnMut(&str) -> Option<(&'static str, String)>) -> ! {
        loop {
            if let Some((status, body)) = answer(&self.receive().await) {
                self.respond(&format!("{status}\r\nconnection: close"), &body).await;
            }
            self.connection = None;
        }
    }

    async fn respond(&mut self, status: &str, body: &str) {
        let mut response = format!("HTTP/1.1 {status}\r\n{HEADERS}");
        write!(response, "content-length: {}\r\n\r\n{body}", body.len()).expect("a string");
        self.connection.as_mut().expect("it is open").write_all(response.as_bytes()).await.expect("the client reads");
    }

    /// Answers every GET and HEAD with this object, each on a connection of its own.
    async fn serve_object(&mut self, object: &[u8]) -> ! {
        loop {
            let (head, size) = (self.receive().await, object.len());
            let range = head.lines().find_map(|line| line.strip_prefix("range: bytes=")?.split_once('-'));
            let offset = |text: &str| text.parse::<usize>().expect("an offset");
            let (status, body) = match range.map(|(first, last)| (offset(first), offset(last).min(size - 1))) {
                None => (OK.to_owned(), object),
                Some((first, _)) if first >= size => ("416 Range Not Satisfiable".to_owned(), &object[..0]),
                Some((first, last)) => {
                    (format!("206 Partial\r\ncontent-range: bytes {first}-{last}/{size}"), &object[first..=last])
                }
            };
            let response =
                format!("HTTP/1.1 {status}\r\n{HEADERS}connection: close\r\ncontent-length: {}\r\n\r\n", body.len());
            let mut connection = self.connection.take().expect("it is open");
            connection.write_all(response.as_bytes()).await.expect("the client reads");
            if head.starts_with("GET") {
                let _ = connection.write_all(body).await; // the client abandons an object that is too large
            }
        }
    }
}

#[tokio::test]
async fn a_backup_is_read_whole_if_it_exceeds_the_largest_response_or_ends_with_a_full_part() {
    for size in [crate::backend::MAX_READ_BYTES + 1, 32 << 20] {
        let ((mut server, store), backup) = (Server::start().await, sizes::object(size));
        tokio::select! {
            read = store.read_backup("1.backup.gz", None) => {
                assert!(read.expect("it is readable").is_some_and(|read| read == backup), "{size} bytes");
            }
            never = server.serve_object(&backup) => match never {},
        }
    }
}

#[tokio::test]
async fn requests_share_a_connection_and_are_signed_with_the_current_key_but_without_their_payload() {
    let (mut server, store) = Server::start().await;
    for id in ["first", "rotated"] {
        server.set_key(id);
        let (result, head) = tokio::join!(store.write_marker(MARKER), server.serve(OK, ""));
        assert_eq!(result, Ok(()));
        assert!(head.starts_with(&format!("PUT /ants/farm/{} HTTP/1.1", keys::marker(MARKER))), "{head}");
        assert!(head.contains(&format!("Credential={id}/")) && head.contains("UNSIGNED-PAYLOAD"), "{head}");
        tokio::task::yield_now().await;
    }
}

#[tokio::test]
async fn a_request_on_a_connection_that_the_server_closes_is_repeated_on_a_new_one() {
    let (mut server, store) = Server::start().await;
    assert_eq!(tokio::join!(store.has_marker(MARKER), server.serve(OK, "x")).0, Ok(true));
    tokio::task::yield_now().await;
    let close = async {
        server.receive().await;
        server.connection = None;
        server.serve(OK, "x").await
    };
    assert_eq!(tokio::join!(store.has_marker(MARKER), close).0, Ok(true));
}

#[tokio::test]
async fn an_error_names_the_status_and_the_code_but_repeats_nothing_else() {
    for (status, code, expected) in [
        ("404 Not Found", "NoSuchKey", Ok(false)),
        ("404 Not Found", "NoSuchBucket", Err("404 Not Found (NoSuchBucket)")),
        ("403 Forbidden", "SignatureDoesNotMatch", Err("403 Forbidden (SignatureDoesNotMatch)")),
        ("503 Service Unavailable", "SlowDown", Err("503 Service Unavailable (SlowDown)")),
    ] {
        let (mut server, store) = Server::start().await;
        let body = format!("<Error><Code>{code}</Code><CanonicalRequest>a token</CanonicalRequest></Error>");
        let result = tokio::select! {
            result = store.has_marker(MARKER) => result,
            never = server.serve_all(|_| Some((status, body.clone()))) => match never {},
        };
        let message = |cause| format!("cannot read from the store s3://ants/farm: the server returned {cause}");
        assert_eq!(result.map_err(|error| error.to_string()), expected.map_err(message));
    }
}

#[tokio::test]
async fn a_request_without_a_response_is_repeated_once() {
    let (mut server, store) = Server::start().await;
    let answer_second = async {
        server.stall().await;
        server.serve(OK, "x").await
    };
    assert_eq!(tokio::join!(store.has_marker(MARKER), answer_second).0, Ok(true));

    let (mut server, store) = Server::start().await;
    let answer_none = async {
        server.stall().await;
        server.stall().await;
    };
    let error = tokio::join!(store.has_marker(MARKER), answer_none).0.expect_err("there is no response");
    assert!(error.to_string().ends_with("no response within 20 s"), "{error}");
}

#[tokio::test]
async fn an_unusable_credentials_file_is_named_without_its_content() {
    let (server, store) = Server::start().await;
    server.set_key("two words");
    let error = store.has_marker(MARKER).await.expect_err("the key is invalid").to_string();
    assert!(error.contains("/credentials lacks a valid aws_access_key_id") && !error.contains("hidden"), "{error}");
}
