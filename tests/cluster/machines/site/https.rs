//! Requests to a queen over TLS, with the operator's token.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use antfarm_env::{Net, TcpNetwork};
use antfarm_testkit::Answer;
use antfarm_tls::Trust;
use anyhow::Context;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

/// The queen's HTTP address, as seen from inside its host's network namespace.
const ADDRESS: &str = "127.0.0.1:7101";

const RESPONSE_TIMEOUT: Duration = Duration::from_secs(30);

pub(crate) struct Https {
    net: Net,
    token: String,
}

impl Https {
    /// Creates a client with the CA and token from a directory that `cluster init` wrote.
    pub(super) fn of(directory: &Path) -> anyhow::Result<Self> {
        let exports = std::fs::read_to_string(directory.join("client.env"))?;
        let token = exports.trim_end().rsplit_once('=').context("the token is last")?.1.to_owned();
        Ok(Self { net: Trust::load(Some(&directory.join("ca.pem")))?.network(Net::new(TcpNetwork)), token })
    }

    pub(crate) fn get(&self, path: &str) -> anyhow::Result<Answer> {
        self.send("GET", path, "")
    }

    pub(crate) fn post(&self, path: &str, body: &str) -> anyhow::Result<Answer> {
        self.send("POST", path, body)
    }

    /// Uses HTTP/1.0, so that the response ends with the connection.
    fn send(&self, method: &str, path: &str, body: &str) -> anyhow::Result<Answer> {
        let request = format!(
            "{method} {path} HTTP/1.0\r\nhost: {ADDRESS}\r\nauthorization: Bearer {}\r\n\
             content-type: application/json\r\ncontent-length: {}\r\n\r\n{body}",
            self.token,
            body.len()
        );
        let exchange = async {
            let (mut stream, mut response) = (self.net.connect(ADDRESS).await?, String::new());
            stream.write_all(request.as_bytes()).await?;
            stream.flush().await?;
            stream.read_to_string(&mut response).await.map(|_| response)
        };
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let response = runtime.block_on(async { tokio::time::timeout(RESPONSE_TIMEOUT, exchange).await })??;
        let (head, body) = response.split_once("\r\n\r\n").context("the response has no head")?;
        let status = head.split(' ').nth(1).context("the response has no status")?.parse()?;
        let headers = head.lines().filter_map(|line| line.split_once(": "));
        let headers: BTreeMap<_, _> = headers.map(|(name, value)| (name.to_lowercase(), value.to_owned())).collect();
        Ok(Answer { status, headers, body: body.to_owned() })
    }
}
