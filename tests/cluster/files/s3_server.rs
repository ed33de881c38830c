//! Runs a `SeaweedFS` server on loopback, with one bucket.

use std::collections::BTreeSet;
use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use antfarm_testkit::{self as testkit, Ports, Scratch, wait_until};
use anyhow::ensure;
use serde_json::json;

use crate::support::fixtures::GRAPH_TIMEOUT;
use crate::support::server::Server;

pub(super) const BUCKET: &str = "farm";
pub(super) const ACCESS_KEY: &str = "test-access-key";
pub(super) const SECRET_KEY: &str = "test-secret-key";

/// The services in the server's process. Each has an HTTP port and a gRPC port.
const SERVICES: [&str; 4] = ["master", "volume", "filer", "s3"];

/// An S3 server that requires [`ACCESS_KEY`] and [`SECRET_KEY`]. Dropping it kills it and removes its data.
pub(super) struct S3Server {
    process: Option<Server>,
    scratch: Scratch,
    ports: Ports,
    https_ports: Ports,
}

impl S3Server {
    /// Starts `weed` from `PATH`, and creates the bucket.
    pub(super) fn start() -> Self {
        let scratch = Scratch::new();
        let credentials = json!([{"accessKey": ACCESS_KEY, "secretKey": SECRET_KEY}]);
        let identity = json!({"name": "test", "credentials": credentials, "actions": ["Admin"]});
        scratch.write("s3.json", &json!({"identities": [identity]}).to_string());
        // This is only a convenient way to get a CA, and a certificate for 127.0.0.1.
        let init = testkit::Command::antfarm(["cluster", "init", "--queen", "localhost", "--out", "pki"]);
        let _ = init.in_folder(scratch.folder()).run().exits(0);
        let mut server = Self { process: None, scratch, ports: Ports::take(), https_ports: Ports::take() };
        server.restart();
        server
    }

    /// Starts the process on its existing data, and waits until it stores objects.
    pub(super) fn restart(&mut self) {
        let mut weed = Server::command("weed");
        weed.args(["-logtostderr", "server", "-dir=.", "-master.telemetry=false"])
            .args(["-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-filer.localSocket=filer.sock", "-s3.localSocket=s3.sock"])
            .args(["-volume.max=100", "-volume.minFreeSpace=0", "-master.electionTimeout=1s"])
            .args(["-s3", "-s3.config=s3.json", "-s3.iam=false", "-s3.port.iceberg=0"])
            .args(["-s3.cert.file=pki/localhost/queen/cert.pem", "-s3.key.file=pki/localhost/queen/key.pem"])
            .arg(format!("-s3.port.https={}", self.https().port()));
        for (service, number) in SERVICES.into_iter().zip(1..) {
            weed.arg(format!("-{service}.port={}", self.ports.http(number).port()));
            weed.arg(format!("-{service}.port.grpc={}", self.ports.raft(number).port()));
        }
        weed.env_clear().envs(std::env::var_os("PATH").map(|path| ("PATH", path)));
        weed.env("HOME", self.scratch.folder()).env("TMPDIR", self.scratch.folder());
        weed.current_dir(self.scratch.folder());
        let process = Server::start(weed, &self.scratch.path("weed.log"), GRAPH_TIMEOUT, || {
            self.request(&["--head"], "").or_else(|_| self.request(&["--request", "PUT"], ""))?;
            self.request(&["--request", "PUT", "--data", "ready"], "/ready")
        });
        self.process = Some(process);
    }

    /// Sends SIGKILL and waits for the process to exit.
    pub(super) fn kill(&mut self) {
        self.process.take().expect("the server is running").kill();
    }

    /// The address for plain HTTP.
    pub(super) fn http(&self) -> SocketAddr {
        self.ports.http(4)
    }

    /// The address for HTTPS, with a certificate from [`S3Server::ca`].
    pub(super) fn https(&self) -> SocketAddr {
        self.https_ports.http(1)
    }

    pub(super) fn ca(&self) -> PathBuf {
        self.scratch.path("pki/ca.pem")
    }

    /// The keys in the bucket that contain `part`.
    pub(super) fn keys(&self, part: &str) -> BTreeSet<String> {
        let listing = wait_until("a listing", GRAPH_TIMEOUT, || self.request(&[], "?list-type=2"));
        assert!(listing.contains("<IsTruncated>false<"), "{listing}");
        let keys = listing.split("<Key>").skip(1).filter_map(|rest| Some(rest.split_once("</Key>")?.0));
        keys.filter(|key| key.contains(part)).map(str::to_owned).collect()
    }

    /// Waits until no key contains `part`.
    pub(super) fn wait_for_deletion(&self, part: &str) {
        wait_until(&format!("the deletion of {part}"), GRAPH_TIMEOUT, || {
            let left = self.keys(part);
            ensure!(left.is_empty(), "{left:?} remain");
            Ok(())
        });
    }

    /// Sends a request with curl, so that no assertion depends on Antfarm's S3 client.
    fn request(&self, options: &[&str], path: &str) -> anyhow::Result<String> {
        let (user, url) = (format!("{ACCESS_KEY}:{SECRET_KEY}"), format!("http://{}/{BUCKET}{path}", self.http()));
        let quiet = ["--disable", "--silent", "--show-error", "--fail-with-body", "--noproxy", "*", "--max-time", "20"];
        let signed =
            ["--aws-sigv4", "aws:amz:us-east-1:s3", "--header", "x-amz-content-sha256: UNSIGNED-PAYLOAD", "--user"];
        let arguments = [&quiet[..], &signed, &[&user, &url], options].concat();
        let response = testkit::Command::with_binary(Path::new("curl"), arguments).run();
        ensure!(response.code == Some(0), "{}{}", response.stderr, response.stdout);
        Ok(response.stdout)
    }
}

impl Drop for S3Server {
    fn drop(&mut self) {
        self.process = None;
        if std::thread::panicking() {
            testkit::print_log_tails(self.scratch.folder());
        }
        // No option moves these sockets.
        for (service, number) in SERVICES.into_iter().zip(1..) {
            let socket = format!("/tmp/seaweedfs-{service}-grpc-{}.sock", self.ports.raft(number).port());
            let _ = fs::remove_file(socket); // absent if the server did not start
        }
    }
}
