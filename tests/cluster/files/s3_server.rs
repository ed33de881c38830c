//! Runs a `SeaweedFS` server on loopback, with one bucket.

use std::collections::BTreeSet;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;

use antfarm_testkit::{self as testkit, Ports, Seaweed, wait_until};
use anyhow::ensure;

use crate::support::fixtures::GRAPH_TIMEOUT;
use crate::support::server::Server;

pub(super) const BUCKET: &str = Seaweed::BUCKET;
pub(super) const ACCESS_KEY: &str = Seaweed::ACCESS_KEY;
pub(super) const SECRET_KEY: &str = Seaweed::SECRET_KEY;

/// An S3 server that requires [`ACCESS_KEY`] and [`SECRET_KEY`]. Dropping it kills it and removes its data.
pub(super) struct S3Server {
    process: Option<Server>,
    seaweed: Seaweed,
    https_ports: Ports,
}

impl S3Server {
    /// Starts `weed` from `PATH`, and creates the bucket.
    pub(super) fn start() -> Self {
        let seaweed = Seaweed::new(Ipv4Addr::LOCALHOST);
        // This is only a convenient way to get a CA, and a certificate for 127.0.0.1.
        let init = testkit::Command::antfarm(["cluster", "init", "--queen", "localhost", "--out", "pki"]);
        let _ = init.in_folder(seaweed.folder()).run().exits(0);
        let mut server = Self { process: None, seaweed, https_ports: Ports::take() };
        server.restart();
        server
    }

    /// Starts the process on its existing data, and waits until it stores objects.
    pub(super) fn restart(&mut self) {
        let mut weed = Server::command("weed");
        self.seaweed.configure(&mut weed);
        weed.args(["-s3.cert.file=pki/localhost/queen/cert.pem", "-s3.key.file=pki/localhost/queen/key.pem"])
            .arg(format!("-s3.port.https={}", self.https().port()));
        let log = self.seaweed.folder().join("weed.log");
        self.process = Some(Server::start(weed, &log, GRAPH_TIMEOUT, || self.seaweed.prepare_bucket()));
    }

    /// Sends SIGKILL and waits for the process to exit.
    pub(super) fn kill(&mut self) {
        self.process.take().expect("the server is running").kill();
    }

    /// The address for plain HTTP.
    pub(super) fn http(&self) -> SocketAddr {
        self.seaweed.http()
    }

    /// The address for HTTPS, with a certificate from [`S3Server::ca`].
    pub(super) fn https(&self) -> SocketAddr {
        self.https_ports.http(1)
    }

    pub(super) fn ca(&self) -> PathBuf {
        self.seaweed.folder().join("pki/ca.pem")
    }

    /// The keys in the bucket that contain `part`.
    pub(super) fn keys(&self, part: &str) -> BTreeSet<String> {
        let keys = wait_until("a listing", GRAPH_TIMEOUT, || self.seaweed.keys());
        keys.into_iter().filter(|key| key.contains(part)).collect()
    }

    /// Waits until no key contains `part`.
    pub(super) fn wait_for_deletion(&self, part: &str) {
        wait_until(&format!("the deletion of {part}"), GRAPH_TIMEOUT, || {
            let left = self.keys(part);
            ensure!(left.is_empty(), "{left:?} remain");
            Ok(())
        });
    }
}

impl Drop for S3Server {
    fn drop(&mut self) {
        self.process = None;
        if std::thread::panicking() {
            testkit::print_log_tails(self.seaweed.folder());
        }
    }
}
