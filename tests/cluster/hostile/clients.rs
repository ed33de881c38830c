//! Slow or malformed clients do not delay other clients.

use std::io::Write;
use std::net::TcpStream;
use std::time::{Duration, Instant};

use antfarm_testkit::Cluster;
use serde_json::json;

use crate::hostile::fixtures::{assert_cluster_survives, one_forager_spec};
use crate::hostile::wire::{connect, read_to_close, send};

/// The time limit for the queen to disconnect a client with incomplete headers. The queen allows 10 s; the rest is
/// slack for a loaded machine.
const HEADER_TIMEOUT: Duration = Duration::from_secs(25);

/// The interval between a slow client's bytes.
const BYTE_INTERVAL: Duration = Duration::from_secs(1);

fn cluster() -> Cluster {
    one_forager_spec().start()
}

/// Writes one byte per second until the queen responds or closes the connection, and returns how long that took.
fn send_slowly(stream: &mut TcpStream, bytes: &[u8]) -> Duration {
    let begun = Instant::now();
    stream.set_read_timeout(Some(BYTE_INTERVAL)).expect("a timeout can be set");
    for byte in bytes.iter().cycle() {
        // The read timeout provides the pause between bytes.
        let closed = stream.write_all(&[*byte]).is_err() || matches!(stream.peek(&mut [0]), Ok(0 | 1));
        if closed || begun.elapsed() > 2 * HEADER_TIMEOUT {
            break;
        }
    }
    begun.elapsed()
}

#[test]
fn a_client_that_sends_its_headers_at_one_byte_per_second_is_disconnected() {
    const CLIENTS: usize = 20;
    let cluster = cluster();
    assert_cluster_survives(&cluster, || {
        std::thread::scope(|scope| {
            let clients: Vec<_> = (0..CLIENTS)
                .map(|number| {
                    let mut stream = connect(&cluster.queens()[number % cluster.queens().len()]);
                    scope.spawn(move || {
                        send_slowly(
                            &mut stream,
                            b"GET /v1/graphs HTTP/1.1\r\nx: yyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyy",
                        )
                    })
                })
                .collect();
            for client in clients {
                let took = client.join().expect("it does not panic");
                assert!(took < HEADER_TIMEOUT, "it was heard for {took:?}");
            }
        });
    });
}

#[test]
fn a_thousand_incomplete_headers_do_not_block_other_clients() {
    let cluster = cluster();
    let leader = cluster.leader();
    let mut slow = Vec::new();
    assert_cluster_survives(&cluster, || {
        for _ in 0..1_000 {
            let mut stream = connect(leader);
            stream.write_all(b"POST /v1/graphs HTTP/1.1\r\nx: ").expect("it is read");
            slow.push(stream);
        }
        let begun = Instant::now();
        for queen in cluster.queens() {
            assert_eq!(queen.http().get("/v1/graphs").expect("it answers").status, 200);
        }
        assert!(begun.elapsed() < Duration::from_secs(9), "it took {:?}", begun.elapsed());
    });
}

#[test]
fn bodies_that_never_arrive_do_not_block_other_clients() {
    let cluster = cluster();
    // Together, these announced body sizes exceed the queen's memory budget for request bodies. If the queen reserved
    // memory for them, the small ones would use up whatever the large ones left.
    let lengths = [33_000_000, 1_000_000, 100_000, 10_000, 1_000].into_iter().flat_map(|length| [length; 12]);
    let leader = cluster.leader();
    let mut silent = Vec::new();
    assert_cluster_survives(&cluster, || {
        for length in lengths.clone() {
            let mut stream = connect(leader);
            let head = format!("POST /v1/graphs HTTP/1.1\r\nhost: x\r\ncontent-length: {length}\r\n\r\n{{");
            stream.write_all(head.as_bytes()).expect("it is read");
            silent.push(stream);
            let mut stream = connect(leader);
            stream
                .write_all(b"POST /v1/graphs HTTP/1.1\r\nhost: x\r\ntransfer-encoding: chunked\r\n\r\n")
                .expect("it is read");
            silent.push(stream);
        }
        let large = json!({"id": "beside-silence", "nodes": {"a": {"tool": "noop", "args": "x".repeat(100_000)}}});
        cluster.submit(&large);
    });
}

#[test]
fn malformed_requests_get_a_4xx_status() {
    let cluster = cluster();
    assert_cluster_survives(&cluster, || {
        let long = format!("GET / HTTP/1.1\r\nx: {}\r\n\r\n", "y".repeat(200_000));
        let many = format!("GET / HTTP/1.1\r\n{}\r\n", "x: y\r\n".repeat(1_000));
        for (head, statuses) in [
            (long.as_str(), &[431][..]),
            (many.as_str(), &[431, 400]),
            ("ants\r\n\r\n", &[400]),
            ("GET /v1/graphs HTTP/1.1\r\nbad header\r\n\r\n", &[400]),
            ("POST /v1/graphs HTTP/1.1\r\nhost: x\r\ncontent-length: -1\r\n\r\n", &[400]),
            ("POST /v1/graphs HTTP/1.1\r\nhost: x\r\ncontent-length: 99999999999999999999\r\n\r\n", &[400]),
            ("POST /v1/graphs HTTP/1.1\r\nhost: x\r\ncontent-length: 1\r\ncontent-length: 2\r\n\r\n", &[400]),
            ("POST /v1/graphs HTTP/1.1\r\nhost: x\r\nconnection: close\r\ncontent-length: 1\r\n\r\n\0", &[422]),
            ("GET /v1/graphs?limit=99999999999999999999 HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n", &[400]),
            ("GET /v1/graphs/%ff%00 HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n", &[400, 404]),
            ("GET /v1/graphs/g/nodes/a[4294967295] HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n", &[400, 404]),
            ("BREW /v1/graphs HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n", &[405]),
        ] {
            let answer = send(cluster.leader(), head.as_bytes(), b"");
            assert!(statuses.contains(&answer.status), "{:?} got {}", head.get(..60), answer.status);
        }
    });
}

#[test]
fn garbage_on_the_raft_port_closes_the_connection_and_causes_no_election_or_restart() {
    let cluster = cluster();
    let status = cluster.leader().status().expect("it answers");
    let members = status["members"].as_array().expect("a list").clone();
    let mut silent = Vec::new();
    assert_cluster_survives(&cluster, || {
        for member in &members {
            let address = member["raft"].as_str().expect("an address");
            silent.extend((0..64).map(|_| TcpStream::connect(address).expect("it takes connections")));
            for bytes in [&b"GET / HTTP/1.1\r\n\r\n"[..], &[0xff; 4_096], &[0; 4_096], b""] {
                let mut stream = TcpStream::connect(address).expect("it takes connections");
                stream.set_read_timeout(Some(HEADER_TIMEOUT)).expect("a timeout can be set");
                let _ = stream.write_all(bytes); // the queen may have closed the connection already
                read_to_close(&mut stream);
            }
        }
    });
}
