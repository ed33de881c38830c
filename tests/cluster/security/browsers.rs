//! A web page cannot use a development cluster through the browser.

use std::io::{BufRead, BufReader, Write};
use std::net::{SocketAddr, TcpStream};

use antfarm_testkit::wait_until;
use anyhow::{Context, ensure};
use serde_json::json;

use crate::support::dev_cluster::Dev;
use crate::support::fixtures::{SHORT_TIMEOUT, single};

const SUBMIT: &str = "POST /v1/graphs HTTP/1.1\r\ncontent-type: text/plain";
const READ: &str = "GET /v1/graphs HTTP/1.1";
const UPGRADE: &str = "GET /v1/forager HTTP/1.1\r\nconnection: upgrade\r\nupgrade: websocket\r\n\
    sec-websocket-version: 13\r\nsec-websocket-key: AAAAAAAAAAAAAAAAAAAAAA==\r\nsec-websocket-protocol: antfarm.v1.json";

/// Sends a request and returns its HTTP status, retrying during an election.
fn status(queen: SocketAddr, request: &str, headers: &str) -> u16 {
    let body = if request == SUBMIT { single("g", "noop", &json!(null)).to_string() } else { String::new() };
    let request = format!("{request}\r\n{headers}\r\ncontent-length: {}\r\n\r\n{body}", body.len());
    wait_until("a response", SHORT_TIMEOUT, || {
        let mut stream = TcpStream::connect(queen)?;
        stream.set_read_timeout(Some(SHORT_TIMEOUT))?;
        stream.write_all(request.as_bytes())?;
        let line = BufReader::new(stream).lines().next().context("no response")??;
        let status = line.split(' ').nth(1).context("no status")?.parse()?;
        ensure!(status != 503, "no leader");
        Ok(status)
    })
}

#[test]
fn every_queen_refuses_requests_whose_origin_or_host_header_names_another_site() {
    let dev = Dev::start(&["--foragers", "0"]);
    for queen in (1..=3).map(|queen| dev.ports.http(queen)) {
        let same_origin = |name| format!("host: {name}:{0}\r\norigin: http://{name}:{0}", queen.port());
        let from = |origin| format!("host: {queen}\r\norigin: {origin}");
        let foreign = [
            from("https://page.example"),
            from("http://127.0.0.1:3000"),
            from("null"),
            same_origin("rebound.example"),
            "host: 127.0.0.1.rebound.example".to_owned(),
        ];
        for request in [SUBMIT, READ, UPGRADE] {
            for headers in &foreign {
                assert_eq!(status(queen, request, headers), 403, "{request}\n{headers}");
            }
            for headers in ["127.0.0.1", "localhost", "[::1]"].map(same_origin) {
                let status = status(queen, request, &headers);
                assert!([101, 200, 201].contains(&status), "{status}: {request}\n{headers}");
            }
        }
    }
}
