//! Readiness, the watchdog and journal priorities.

use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::path::Path;

use antfarm_testkit::{Command, Ports, Scratch, binary};

use super::{configure_queen, daemon, signal, wait_for_log};
use crate::support::fixtures::SHORT_TIMEOUT;

/// Reads messages up to one with this line.
fn receive(socket: &UnixDatagram, line: &str) {
    socket.set_read_timeout(Some(SHORT_TIMEOUT)).expect("a valid timeout");
    let mut buffer = [0; 256];
    let is_received = (0..1_000).any(|_| {
        let length = socket.recv(&mut buffer).expect(line);
        String::from_utf8_lossy(&buffer[..length]).lines().any(|received| received == line)
    });
    assert!(is_received, "{line}");
}

#[test]
fn daemons_that_reach_no_other_host_become_ready_and_feed_the_watchdog() {
    let (scratch, ports) = (Scratch::new(), Ports::take());
    configure_queen(&scratch, &ports);
    scratch.write("forager.toml", &format!("name = 'f'\ndata_dir = 'data'\nqueens = ['{}']", ports.http(2)));
    let name = format!("antfarm-test-{}", ports.http(1));
    for (role, address, variable) in [
        ("queen", SocketAddr::from_abstract_name(&name), format!("@{name}")),
        ("forager", SocketAddr::from_pathname(scratch.path("n")), scratch.path("n").display().to_string()),
    ] {
        let socket = UnixDatagram::bind_addr(&address.expect("a short address")).expect("a free address");
        let running = daemon(&scratch, role).env("NOTIFY_SOCKET", &variable).env("WATCHDOG_USEC", "400000").start();
        for line in ["READY=1", "WATCHDOG=1", "WATCHDOG=1"] {
            receive(&socket, line);
        }
        signal(&running, "TERM");
        receive(&socket, "STOPPING=1");
        let _ = running.finish().exits(0);
    }
}

#[test]
fn a_queen_survives_sighup_and_a_missing_notification_socket() {
    let (scratch, ports) = (Scratch::new(), Ports::take());
    configure_queen(&scratch, &ports);
    let queen = daemon(&scratch, "queen").env("NOTIFY_SOCKET", &scratch.path("none").to_string_lossy()).start();
    wait_for_log(&queen, "cannot notify the service manager");
    signal(&queen, "HUP");
    wait_for_log(&queen, "ignoring SIGHUP");
    signal(&queen, "TERM");
    let _ = queen.finish().exits(0);
}

#[test]
fn log_lines_have_priorities_only_if_standard_error_is_the_journal() {
    let (scratch, ports) = (Scratch::new(), Ports::take());
    let start = |stream: &str, format| {
        let script = r#"JOURNAL_STREAM=$(stat -Lc %d:%i $1) exec "$0" forager run --config f.toml --log-format $2"#;
        let arguments = ["-c", script, &binary().to_string_lossy(), stream, format];
        Command::with_binary(Path::new("sh"), arguments).in_folder(scratch.folder()).start()
    };
    for format in ["text", "json"] {
        scratch.write("f.toml", "slots = = 1");
        let log = start("/dev/stderr", format).finish().exits(2).stderr;
        assert!(log.contains("slots") && log.lines().all(|line| line.starts_with("<3>")), "{log}");
        let log = start("/dev/null", format).finish().exits(2).stderr;
        assert!(log.contains("slots") && !log.contains("<3>"), "{log}");

        scratch.write("f.toml", &format!("name = 'f'\ndata_dir = 'data'\nqueens = ['{}']", ports.http(1)));
        let forager = start("/dev/stderr", format);
        wait_for_log(&forager, "forager started");
        signal(&forager, "TERM");
        let log = forager.finish().exits(0).stderr;
        for (prefix, text) in [("<4>", "`append`"), ("<6>", "forager started")] {
            assert!(log.lines().any(|line| line.starts_with(prefix) && line.contains(text)), "{log}");
        }
    }
}
