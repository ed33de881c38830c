//! A minimal HTTP client for one queen, independent of the client library under test.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::io::{BufRead, BufReader, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::{Duration, Instant};

use anyhow::{Context, bail, ensure};
use serde_json::Value;

/// The timeout for connecting to a queen on loopback.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);

/// The default read timeout, which exceeds the longest long poll that a test requests from a queen.
const READ_TIMEOUT: Duration = Duration::from_secs(30);

/// The maximum size of a response body, in bytes.
const MAX_RESPONSE_BYTES: usize = 256 << 20;

/// The timeout for reading a whole response body.
const BODY_TIMEOUT: Duration = Duration::from_mins(1);

/// An HTTP client for one queen.
#[derive(Debug, Clone, Copy)]
pub struct Http {
    address: SocketAddr,
    timeout: Duration,
}

/// An HTTP response.
#[derive(Debug, Clone)]
pub struct Answer {
    /// The status code.
    pub status: u16,
    /// The headers, keyed by lowercase name.
    pub headers: BTreeMap<String, String>,
    /// The body.
    pub body: String,
}

impl Http {
    /// Creates a client for the queen at `address`.
    pub fn at(address: SocketAddr) -> Self {
        Self { address, timeout: READ_TIMEOUT }
    }

    /// Sets the read timeout. It also caps the timeout for connecting.
    #[must_use]
    pub fn within(self, timeout: Duration) -> Self {
        Self { timeout, ..self }
    }

    /// The queen's HTTP address.
    pub(crate) fn address(self) -> SocketAddr {
        self.address
    }

    /// The queen's base URL, as `http://host:port`.
    pub fn url(self) -> String {
        format!("http://{}", self.address)
    }

    /// Sends a GET request. Any HTTP status is `Ok`; only the lack of a valid response is an error.
    pub fn get(self, path: &str) -> anyhow::Result<Answer> {
        self.request("GET", path, "")
    }

    /// Sends a POST request with a JSON body.
    pub fn post(self, path: &str, body: &str) -> anyhow::Result<Answer> {
        self.request("POST", path, body)
    }

    /// Sends a PUT request with a JSON body.
    pub fn put(self, path: &str, body: &str) -> anyhow::Result<Answer> {
        self.request("PUT", path, body)
    }

    /// Sends a DELETE request.
    pub fn delete(self, path: &str) -> anyhow::Result<Answer> {
        self.request("DELETE", path, "")
    }

    fn request(self, method: &str, path: &str, body: &str) -> anyhow::Result<Answer> {
        let (status, headers, reader) = self.open(method, path, &[], body)?;
        let body = read_body(reader).with_context(|| format!("{method} {path} at {}", self.address))?;
        Ok(Answer { status, headers, body })
    }

    /// Sends a request as HTTP/1.0, so that the response body is simply the rest of the stream.
    pub(crate) fn open(
        self,
        method: &str,
        path: &str,
        headers: &[(&str, &str)],
        body: &str,
    ) -> anyhow::Result<(u16, BTreeMap<String, String>, BufReader<TcpStream>)> {
        let mut stream = TcpStream::connect_timeout(&self.address, CONNECT_TIMEOUT.min(self.timeout))
            .with_context(|| format!("{} cannot be reached", self.address))?;
        stream.set_read_timeout(Some(self.timeout))?;
        let host = self.address;
        let mut request = format!("{method} {path} HTTP/1.0\r\nhost: {host}\r\ncontent-type: application/json\r\n");
        write!(request, "content-length: {}\r\n", body.len())?;
        for (name, value) in headers {
            write!(request, "{name}: {value}\r\n")?;
        }
        write!(request, "\r\n{body}")?;
        stream.write_all(request.as_bytes())?;
        let mut reader = BufReader::new(stream);
        let (status, headers) =
            read_head(&mut reader).with_context(|| format!("{method} {path} at {}", self.address))?;
        Ok((status, headers, reader))
    }
}

fn read_head(reader: &mut impl BufRead) -> anyhow::Result<(u16, BTreeMap<String, String>)> {
    let mut line = String::new();
    reader.read_line(&mut line)?;
    let status = line.split(' ').nth(1).with_context(|| format!("invalid status line: {line:?}"))?.parse()?;
    let mut headers = BTreeMap::new();
    loop {
        line.clear();
        ensure!(reader.read_line(&mut line)? > 0, "the response ended inside its headers");
        match line.trim_end().split_once(": ") {
            Some((name, value)) => headers.insert(name.to_ascii_lowercase(), value.to_owned()),
            None if line.trim_end().is_empty() => return Ok((status, headers)),
            None => bail!("invalid header: {line:?}"),
        };
    }
}

/// Reads to the end of the stream, with a deadline because some responses, such as event streams, never end.
fn read_body(mut reader: BufReader<TcpStream>) -> anyhow::Result<String> {
    let deadline = Instant::now() + BODY_TIMEOUT;
    let mut body = Vec::new();
    loop {
        let read = reader.fill_buf().context("cannot read the response body")?;
        if read.is_empty() {
            return Ok(String::from_utf8(body)?);
        }
        body.extend_from_slice(read);
        let length = read.len();
        reader.consume(length);
        ensure!(body.len() <= MAX_RESPONSE_BYTES, "the response has more than {MAX_RESPONSE_BYTES} bytes");
        ensure!(Instant::now() < deadline, "timed out reading the response body");
    }
}

impl Answer {
    /// The body as JSON.
    pub fn json(&self) -> anyhow::Result<Value> {
        serde_json::from_str(&self.body).with_context(|| format!("status {}, not JSON: {:?}", self.status, self.body))
    }

    /// The body as JSON, or an error if the status is not 2xx.
    pub fn ok(&self) -> anyhow::Result<Value> {
        ensure!((200..300).contains(&self.status), "status {}: {}", self.status, self.body);
        if self.body.is_empty() { Ok(Value::Null) } else { self.json() }
    }

    /// The last segment of a problem document's `type`, such as `no-quorum`. `None` if the body is not such a document.
    pub fn problem(&self) -> Option<String> {
        let document = self.json().ok()?;
        let kind = document.get("type")?.as_str()?;
        Some(kind.rsplit(['/', ':']).next().unwrap_or(kind).to_owned())
    }
}
