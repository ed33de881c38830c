//! A queen reaches the receivers of notifications through an HTTP proxy.

use std::collections::BTreeSet;
use std::io::{self, BufRead as _, BufReader, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::sync::mpsc::{self, Sender};
use std::thread;

use antfarm_testkit::Cluster;

/// Reports the first line of a request. It then refuses a tunnel, and accepts anything else.
fn serve(stream: TcpStream, first_lines: &Sender<String>) -> io::Result<()> {
    let mut stream = BufReader::new(stream);
    let head: Vec<_> = stream.by_ref().lines().map_while(Result::ok).take_while(|line| !line.is_empty()).collect();
    let first = head.first().ok_or(io::ErrorKind::UnexpectedEof)?;
    let length = head.iter().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
    stream.read_exact(&mut vec![0; length.unwrap_or(0)])?;
    first_lines.send(first.clone()).map_err(io::Error::other)?;
    let status = if first.starts_with("CONNECT") { "403 Forbidden" } else { "204 No Content" };
    write!(stream.get_mut(), "HTTP/1.1 {status}\r\n\r\n")
}

#[test]
fn plain_requests_are_forwarded_and_tls_gets_a_tunnel_that_hides_the_path() {
    let proxy = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let address = proxy.local_addr().expect("it is bound");
    let receiver = |scheme| {
        let url = format!("{scheme}://hooks.invalid/private");
        format!("{{name = '{scheme}', url = '{url}', format = 'slack', events = [], proxy = 'http://{address}'}}")
    };
    let settings = format!("notify = [{}, {}]\n", receiver("http"), receiver("https"));
    let cluster = Cluster::spec().foragers(0).queen_settings(&settings).start();
    // The client repeats its request if a queen is slow, so the number of connections varies.
    let (sender, first_lines) = mpsc::channel();
    thread::spawn(move || proxy.incoming().flatten().for_each(|stream| drop(serve(stream, &sender))));
    let printed = cluster.antfarm(&["notify", "test"]).exits(1).stdout;
    assert!(
        printed.contains("accepted") && printed.contains(&format!("proxy {address}: it returned 403")),
        "{printed}"
    );
    let expected = ["CONNECT hooks.invalid:443 HTTP/1.1", "POST http://hooks.invalid/private HTTP/1.1"];
    assert_eq!(first_lines.try_iter().collect::<BTreeSet<_>>(), expected.map(String::from).into());
}
