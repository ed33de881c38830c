//! Tests of `Hosts`: partitions, resets and cleanup.

use std::net::{TcpListener, TcpStream, UdpSocket};
use std::time::Duration;

use super::*;
use crate::wait_until;

const SHORT_TIMEOUT: Duration = Duration::from_secs(10);

/// How long to wait for a packet: long enough for delivery, and short enough to keep tests with dropped packets fast.
const PACKET_TIMEOUT: Duration = Duration::from_millis(300);

const PORT: u16 = 7_101;

fn pair() -> Hosts {
    Hosts::new(&["left", "right"])
}

fn names() -> Vec<String> {
    let entries = std::fs::read_dir(namespace::FOLDER).expect("there was one");
    entries.filter_map(|entry| entry.ok()?.file_name().into_string().ok()).collect()
}

#[test]
#[ignore = "needs root, iproute2 and iptables"]
fn a_partition_blocks_connections_until_it_is_healed() {
    let hosts = pair();
    let right = (hosts.address("right"), PORT);
    let _listener = hosts.inside("right", || TcpListener::bind(right)).expect("it can listen");
    let connect = || hosts.inside("left", || TcpStream::connect_timeout(&right.into(), PACKET_TIMEOUT));
    connect().expect("they can reach each other");
    assert_eq!(hosts.dropped(), 0);
    hosts.cut("right", "left");
    connect().expect_err("they are cut");
    let dropped = hosts.dropped();
    assert!(dropped > 0, "nothing was dropped");
    hosts.heal();
    wait_until("the connection", SHORT_TIMEOUT, || Ok(connect()?));
    assert!(hosts.dropped() >= dropped, "packets stay counted");
}

#[test]
#[ignore = "needs root, iproute2 and iptables"]
fn a_one_way_partition_drops_packets_in_one_direction_only() {
    let hosts = pair();
    let bind = |name| hosts.inside(name, || UdpSocket::bind((hosts.address(name), PORT))).expect("it can listen");
    let (left, right) = (bind("left"), bind("right"));
    for socket in [&left, &right] {
        socket.set_read_timeout(Some(PACKET_TIMEOUT)).expect("it can be set");
    }
    let arrives = |from: &UdpSocket, to: &UdpSocket| {
        from.send_to(b"x", to.local_addr().expect("it is bound")).expect("it can be sent");
        to.recv(&mut [0]).is_ok()
    };
    assert!(arrives(&left, &right) && arrives(&right, &left));
    hosts.cut_one_way("left", "right");
    assert!(!arrives(&left, &right) && arrives(&right, &left));
    assert_eq!(hosts.dropped(), 1);
}

#[test]
#[ignore = "needs root, iproute2 and iptables"]
fn resetting_the_link_between_two_hosts_breaks_open_connections_and_refuses_new_ones() {
    let hosts = pair();
    let right = (hosts.address("right"), PORT).into();
    let listener = hosts.inside("right", || TcpListener::bind(right)).expect("it can listen");
    let connect = || hosts.inside("left", || TcpStream::connect_timeout(&right, SHORT_TIMEOUT));
    let mut open = connect().expect("they can reach each other");
    let (_accepted, _) = listener.accept().expect("it listens");
    hosts.reset("left", "right");
    assert_eq!(connect().expect_err("it is refused").kind(), std::io::ErrorKind::ConnectionRefused);
    wait_until("the open connection to break", SHORT_TIMEOUT, || {
        ensure!(std::io::Write::write_all(&mut open, b"x").is_err(), "it takes more");
        Ok(())
    });
    assert!(hosts.dropped() > 0, "resets are counted");
}

#[test]
#[ignore = "needs root, iproute2 and iptables"]
fn isolating_a_host_leaves_the_others_connected() {
    let hosts = Hosts::new(&["one", "two", "three"]);
    hosts.isolate("two");
    let listen = |name| hosts.inside(name, || TcpListener::bind((hosts.address(name), PORT))).expect("it can listen");
    let _listeners = ["one", "two", "three"].map(listen);
    let reaches = |from: &str, to: &str| {
        let to = (hosts.address(to), PORT).into();
        hosts.inside(from, || TcpStream::connect_timeout(&to, PACKET_TIMEOUT)).is_ok()
    };
    assert!(reaches("one", "three") && reaches("three", "one"));
    assert!(!reaches("one", "two") && !reaches("two", "three"));
}

#[test]
#[ignore = "needs root, iproute2 and iptables"]
fn dropping_hosts_kills_their_processes_and_removes_their_namespaces() {
    let hosts = pair();
    let mut sleeper = hosts.command("left", "sleep").arg("613").spawn().expect("it can be run");
    let prefix = hosts.machine("left").namespace.name().trim_end_matches("host-left").to_owned();
    assert_eq!(names().iter().filter(|name| name.starts_with(&prefix)).count(), 3);
    // The child's pid is the program's own, not that of a wrapper.
    wait_until("the program", SHORT_TIMEOUT, || {
        let program = std::fs::read_to_string(format!("/proc/{}/comm", sleeper.id()))?;
        ensure!(program.trim() == "sleep", "it is {program}");
        Ok(())
    });
    drop(hosts);
    assert!(!sleeper.wait().expect("it is a child").success(), "it was killed");
    assert!(!names().iter().any(|name| name.starts_with(&prefix)), "{:?}", names());
}

#[test]
#[ignore = "needs root, iproute2 and iptables"]
fn only_the_namespaces_of_dead_processes_are_cleaned_up() {
    let other = pair();
    let mut killed = Command::new("sleep").arg("613").spawn().expect("it can be run");
    let left = format!("{}switch", leftovers::prefix(killed.id(), 0));
    let left_behind = std::mem::ManuallyDrop::new(Namespace::create(left.clone()).expect("it can be created"));

    assert!(names().contains(&left));
    killed.kill().and_then(|()| killed.wait()).expect("it is a child");
    let _hosts = pair();
    // Another test may be removing the same namespaces right now.
    wait_until("the sweep", SHORT_TIMEOUT, || {
        ensure!(!names().contains(&left), "{} is left", left_behind.name());
        Ok(())
    });
    assert!(names().contains(&other.machine("right").namespace.name().to_owned()));
}
