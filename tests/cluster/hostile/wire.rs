//! Raw access to a queen's HTTP port, for requests that need not be valid.

use std::io::{ErrorKind, Read, Write};
use std::net::TcpStream;
use std::time::Duration;

use antfarm_testkit::{Answer, Queen};

/// The time limit for a queen to respond or close the connection.
pub(crate) const RESPONSE_TIMEOUT: Duration = Duration::from_secs(90);

/// A connection to the HTTP port of a queen.
pub(crate) fn connect(queen: &Queen) -> TcpStream {
    let address = queen.http().url();
    let stream = TcpStream::connect(address.trim_start_matches("http://")).expect("a queen takes connections");
    stream.set_read_timeout(Some(RESPONSE_TIMEOUT)).expect("a timeout can be set");
    stream
}

/// Posts any bytes as a graph with the content type `kind`. Reads the response while writing, because a refusal may
/// arrive before the whole body is sent.
pub(crate) fn post(queen: &Queen, kind: &str, body: &[u8]) -> Answer {
    let head = format!(
        "POST /v1/graphs HTTP/1.1\r\nhost: x\r\nconnection: close\r\ncontent-type: {kind}\r\ncontent-length: {}\r\n\r\n",
        body.len()
    );
    send(queen, head.as_bytes(), body)
}

/// Sends headers and a body verbatim, and reads the response concurrently.
pub(crate) fn send(queen: &Queen, head: &[u8], body: &[u8]) -> Answer {
    let mut stream = connect(queen);
    let mut writer = stream.try_clone().expect("a connection can be shared");
    let bytes = std::thread::scope(|scope| {
        scope.spawn(move || {
            let _ = writer.write_all(head).and_then(|()| writer.write_all(body)); // the queen may close early
        });
        read_to_close(&mut stream)
    });
    answer(&bytes)
}

/// Reads until the peer closes or resets the connection.
pub(crate) fn read_to_close(stream: &mut TcpStream) -> Vec<u8> {
    let mut bytes = Vec::new();
    match stream.read_to_end(&mut bytes) {
        Err(error) if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::TimedOut) => {
            panic!("the connection was not closed within {RESPONSE_TIMEOUT:?}; so far came {bytes:?}")
        }
        Ok(_) | Err(_) => bytes,
    }
}

fn answer(bytes: &[u8]) -> Answer {
    let text = String::from_utf8_lossy(bytes);
    let (head, body) = text.split_once("\r\n\r\n").unwrap_or_else(|| panic!("no answer came, but {text:?}"));
    let status = head.split(' ').nth(1).and_then(|status| status.parse().ok());
    let headers = head.lines().skip(1).filter_map(|line| line.split_once(": "));
    Answer {
        status: status.unwrap_or_else(|| panic!("no status in {head:?}")),
        headers: headers.map(|(name, value)| (name.to_ascii_lowercase(), value.to_owned())).collect(),
        body: body.to_owned(),
    }
}
