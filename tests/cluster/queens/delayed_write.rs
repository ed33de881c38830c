//! A write that is delayed in the network cannot undo a later write.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};

use antfarm_testkit::Cluster;

use crate::support::fixtures::SHORT_TIMEOUT;

/// Reads one HTTP request, and rewrites it so that the connection closes after the response.
fn read_request(stream: &TcpStream) -> String {
    let (mut reader, mut head) = (BufReader::new(stream), String::new());
    while !head.ends_with("\r\n\r\n") {
        assert_ne!(reader.read_line(&mut head).expect("the client sends text"), 0, "incomplete request: {head}");
    }
    let length = head.lines().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
    let mut request = head.replacen("\r\n", "\r\nconnection: close\r\n", 1);
    reader.take(length.unwrap_or(0)).read_to_string(&mut request).expect("the body is text");
    request
}

fn exchange(address: &str, request: &str) -> String {
    let mut stream = TcpStream::connect(address).expect("the queen listens");
    stream.set_read_timeout(Some(SHORT_TIMEOUT)).expect("it is not zero");
    stream.write_all(request.as_bytes()).expect("the queen reads");
    let mut response = String::new();
    stream.read_to_string(&mut response).expect("the queen responds");
    response
}

#[test]
fn a_delayed_copy_of_a_tool_apply_request_does_not_undo_a_later_apply() {
    let cluster = Cluster::spec().foragers(0).start();
    let (leader, followers) = cluster.leader_and_followers();
    let (direct, address) = (followers[0].http().url(), leader.http().url().replace("http://", ""));
    let apply = |servers: &str, effects: &str| {
        let manifest = format!("[tools.pay]\ncost_class = \"cpu\"\neffects = \"{effects}\"\n");
        let file = cluster.scratch().write("tools.toml", &manifest);
        let _ = cluster.antfarm(&["--server", servers, "tool", "apply", file.to_str().expect("UTF-8")]).exits(0);
    };
    // On a slow machine the client may switch to the other queen before it writes, so retry until the relay gets the
    // write.
    let held = antfarm_testkit::wait_until("a write to reach the relay", SHORT_TIMEOUT, || {
        let listener = TcpListener::bind("127.0.0.1:0")?;
        let relay = listener.local_addr()?;
        std::thread::scope(|scope| {
            let holder = scope.spawn(|| {
                let mut requests = listener.incoming().flatten().map(|stream| (read_request(&stream), stream));
                requests.find(|(request, stream)| {
                    if request.starts_with("GET") {
                        // Ignore a write error, because the client may have disconnected.
                        let _ = { stream }.write_all(exchange(&address, request).as_bytes());
                    }
                    !request.starts_with("GET")
                })
            });
            apply(&format!("http://{relay},{direct}"), "pure");
            TcpStream::connect(relay)?.write_all(b"END\r\n\r\n")?;
            let (held, _) = holder.join().expect("it does not panic").expect("the listener is open");
            anyhow::ensure!(held.starts_with("PUT"), "no write was held");
            Ok(held)
        })
    });
    apply(&direct, "irrevocable");

    let response = exchange(&address, &held);
    assert!(response.starts_with("HTTP/1.1 200") && response.contains("antfarm-repeated: true"), "{response}");
    let tool = cluster.get("/v1/tools/pay").and_then(|answer| answer.ok()).expect("it exists");
    assert_eq!(tool["effects"], "irrevocable");
}
