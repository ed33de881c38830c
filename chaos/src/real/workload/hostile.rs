//! A misbehaving client that sends random bytes to the queens' ports and invalid requests to their API.

use std::io::{ErrorKind, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use crate::history::{HostileEnd, RecordWriter, What};
use crate::random::Random;
use crate::real::harness::{Harness, TIMEOUT};

/// The interval between messages.
const SEND_INTERVAL: Duration = Duration::from_millis(700);

/// The connect and read timeout. If a queen has neither responded nor closed the connection by then, the message is
/// recorded as ignored.
const CLOSE_TIMEOUT: Duration = Duration::from_millis(400);

/// The maximum number of random bytes in a message.
const MAX_NOISE: u64 = 4_096;

/// The invalid requests, as method, path and body.
const INVALID_REQUESTS: [(&str, &str, &str); 5] = [
    ("POST", "/v1/graphs", "\u{0}{\"id\": \"hostile\", \"nodes\": {{{{"),
    ("PUT", "/v1/tools/hostile", "{\"effects\": \"harmless\"}"),
    ("POST", "/v1/cluster/transfer", "{\"to\": \"me\"}"),
    ("POST", "/v1/graphs/hostile/nodes/none/decide", "{\"verdict\": \"succeed\", \"fence\": -1}"),
    ("POST", "/v1/foragers/hostile/drain", ""),
];

/// Sends random bytes and invalid requests until the run ends.
pub(in crate::real) fn send_garbage(harness: &Harness<'_>, mut random: Random) {
    let mut records = harness.recorder.writer("hostile");
    while harness.is_open() {
        let queen = harness.any_queen(&mut random);
        let network = &harness.cluster.network;
        match random.below(3) {
            0 => noise(&mut records, queen, (network.raft(queen), "noise to the port of peers"), &mut random),
            1 => noise(&mut records, queen, (network.http(queen), "noise to the port of clients"), &mut random),
            _ => invalid_request(harness, &mut records, queen, &mut random),
        }
        std::thread::sleep(SEND_INTERVAL);
    }
}

fn invalid_request(harness: &Harness<'_>, records: &mut RecordWriter<'_>, queen: u16, random: &mut Random) {
    let (method, path, body) = INVALID_REQUESTS[random.pick(INVALID_REQUESTS.len()).unwrap_or(0)];
    let http = harness.cluster.http(queen).within(TIMEOUT);
    let answer = if method == "PUT" { http.put(path, body) } else { http.post(path, body) };
    let Ok(answer) = answer else { return }; // the queen is down or unreachable
    let end = if answer.status < 300 { HostileEnd::Accepted } else { HostileEnd::Refused };
    records.write(What::Hostile { to: format!("queen-{queen}"), sent: format!("{method} {path}"), end });
}

/// Sends random bytes behind a length prefix, which is enormous in half of the cases.
fn noise(records: &mut RecordWriter<'_>, queen: u16, (to, sent): (SocketAddr, &str), random: &mut Random) {
    let length = if random.percent(50) { u32::MAX } else { 64 };
    let noise = (0..random.below(MAX_NOISE)).map(|_| random.next().to_le_bytes()[0]);
    let bytes: Vec<u8> = length.to_le_bytes().into_iter().chain(noise).collect();
    let Ok(mut stream) = TcpStream::connect_timeout(&to, CLOSE_TIMEOUT) else { return };
    let _ = stream.set_read_timeout(Some(CLOSE_TIMEOUT));
    let _ = stream.write_all(&bytes); // the queen may have closed the connection already
    let mut answer = Vec::new();
    let end = match stream.take(MAX_NOISE).read_to_end(&mut answer) {
        Ok(_) if answer.starts_with(b"HTTP/1.1 2") => HostileEnd::Accepted,
        Ok(0) => HostileEnd::Ignored,
        Ok(_) => HostileEnd::Refused,
        Err(error) if error.kind() == ErrorKind::Interrupted => return,
        Err(_) => HostileEnd::Ignored,
    };
    records.write(What::Hostile { to: format!("queen-{queen}"), sent: sent.to_owned(), end });
}
