//! The settings of a `SeaweedFS` server with one S3 bucket, and requests to it.

use std::collections::BTreeSet;
use std::fs;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::process::{Command, Stdio};

use anyhow::{Context, ensure};
use serde_json::json;

use crate::{Ports, Scratch};

/// The services in the server's process. Each has an HTTP port and a gRPC port.
const SERVICES: [&str; 4] = ["master", "volume", "filer", "s3"];

/// The directory, ports and credentials of a `weed` process, which the caller starts. Dropping it removes the data.
#[derive(Debug)]
pub struct Seaweed {
    ip: Ipv4Addr,
    scratch: Scratch,
    ports: Ports,
}

impl Seaweed {
    /// The server's only bucket.
    pub const BUCKET: &str = "farm";
    /// The access key that the server requires.
    pub const ACCESS_KEY: &str = "test-access-key";
    /// The secret key that the server requires.
    pub const SECRET_KEY: &str = "test-secret-key";

    /// Prepares a server that listens only on `ip`.
    pub fn new(ip: Ipv4Addr) -> Self {
        let scratch = Scratch::new();
        let credentials = json!([{"accessKey": Self::ACCESS_KEY, "secretKey": Self::SECRET_KEY}]);
        let identity = json!({"name": "test", "credentials": credentials, "actions": ["Admin"]});
        scratch.write("s3.json", &json!({"identities": [identity]}).to_string());
        Self { ip, scratch, ports: Ports::take() }
    }

    /// The server's working directory.
    pub fn folder(&self) -> &Path {
        self.scratch.folder()
    }

    /// The S3 address for plain HTTP.
    pub fn http(&self) -> SocketAddr {
        (self.ip, self.ports.http(4).port()).into()
    }

    /// Gives the server's arguments, environment and directory to a command that runs `weed`.
    pub fn configure(&self, weed: &mut Command) {
        weed.args(["-logtostderr", "server", "-dir=.", "-master.telemetry=false"])
            .args([format!("-ip={}", self.ip), format!("-ip.bind={}", self.ip)])
            .args(["-filer.localSocket=filer.sock", "-s3.localSocket=s3.sock"])
            .args(["-volume.max=100", "-volume.minFreeSpace=0", "-master.electionTimeout=1s"])
            .args(["-s3", "-s3.config=s3.json", "-s3.iam=false", "-s3.port.iceberg=0"]);
        for (service, number) in SERVICES.into_iter().zip(1..) {
            weed.arg(format!("-{service}.port={}", self.ports.http(number).port()));
            weed.arg(format!("-{service}.port.grpc={}", self.ports.raft(number).port()));
        }
        weed.env_clear().envs(std::env::var_os("PATH").map(|path| ("PATH", path)));
        weed.env("HOME", self.folder()).env("TMPDIR", self.folder()).current_dir(self.folder());
    }

    /// Creates the bucket if it is missing, and stores an object. Fails until the server is ready.
    pub fn prepare_bucket(&self) -> anyhow::Result<()> {
        self.request(&["--head"], "").or_else(|_| self.request(&["--request", "PUT"], ""))?;
        self.request(&["--request", "PUT", "--data", "ready"], "/ready").map(drop)
    }

    /// All keys in the bucket.
    pub fn keys(&self) -> anyhow::Result<BTreeSet<String>> {
        let listing = self.request(&[], "?list-type=2&max-keys=10000")?;
        ensure!(listing.contains("<IsTruncated>false<"), "the listing is incomplete");
        let keys = listing.split("<Key>").skip(1).filter_map(|rest| Some(rest.split_once("</Key>")?.0));
        Ok(keys.map(str::to_owned).collect())
    }

    /// Sends a request with curl, so that no assertion depends on Antfarm's S3 client.
    fn request(&self, options: &[&str], path: &str) -> anyhow::Result<String> {
        let mut curl = Command::new("curl");
        curl.args(["--disable", "--silent", "--show-error", "--fail-with-body", "--noproxy", "*", "--max-time", "20"])
            .args(["--aws-sigv4", "aws:amz:us-east-1:s3", "--header", "x-amz-content-sha256: UNSIGNED-PAYLOAD"])
            .args(["--user", &format!("{}:{}", Self::ACCESS_KEY, Self::SECRET_KEY)])
            .arg(format!("http://{}/{}{path}", self.http(), Self::BUCKET));
        let output = curl.args(options).stdin(Stdio::null()).output().context("cannot run curl")?;
        let body = String::from_utf8_lossy(&output.stdout).into_owned();
        ensure!(output.status.success(), "{}{body}", String::from_utf8_lossy(&output.stderr));
        Ok(body)
    }
}

impl Drop for Seaweed {
    fn drop(&mut self) {
        // No option moves these sockets.
        for (service, number) in SERVICES.into_iter().zip(1..) {
            let socket = format!("/tmp/seaweedfs-{service}-grpc-{}.sock", self.ports.raft(number).port());
            let _ = fs::remove_file(socket); // absent if the server did not start
        }
    }
}
