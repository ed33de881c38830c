//! Faults caused by third parties: an impostor forager, garbage, replayed connections and leadership transfers.

use std::time::Duration;

use antfarm_client::ClientError;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::{sleep, timeout};

use super::Injection;
use crate::history::{Call, HostileEnd, What};
use crate::random::Random;
use crate::sim::harness::{HTTP_PORT, RAFT_PORT, TIMEOUT};
use crate::sim::network::Host;

/// The timeout for connecting, and for the response to hostile bytes.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(1);

/// The maximum number of random bytes in a garbage message.
const MAX_BYTES: u64 = 3_000;

impl Injection {
    /// Runs a second forager with a name that is in use, for the duration of the fault.
    pub(super) async fn run_impostor(&self) -> Option<String> {
        let impostor = &self.harness.impostor;
        if !impostor.start() {
            return None;
        }
        sleep(self.fault.lasts).await;
        impostor.kill().then(|| format!("{} ran (life {})", impostor.name, impostor.start_count()))
    }

    /// Sends random bytes to a random queen's Raft or HTTP port.
    pub(super) async fn send_garbage(&self) -> Option<String> {
        let mut random = Random::new(self.fault.pick);
        let queen = self.harness.any_queen(&mut random);
        let port = if random.percent(50) { RAFT_PORT } else { HTTP_PORT };
        let length = usize::try_from(1 + random.below(MAX_BYTES)).unwrap_or(1);
        let mut bytes: Vec<u8> = (0..length).map(|_| random.next().to_le_bytes()[0]).collect();
        if random.percent(50) {
            // Start with a plausible HTTP request line or frame header.
            let begins: &[u8] = if port == HTTP_PORT { b"POST /v1/graphs HTTP/1.1\r\n" } else { &[0, 0, 0, 40, 1] };
            bytes.splice(0..0, begins.iter().copied());
        }
        let to = Host(queen).address(port);
        let end = self.send_bytes(&to, &bytes).await?;
        let (process, sent) = (format!("queen-{queen}"), format!("{} random bytes sent to {to}", bytes.len()));
        self.harness.collector.writer(format!("stranger-{}", self.fault.number)).write(What::Hostile {
            to: process,
            sent,
            end,
        });
        Some(format!("{} bytes arrived", bytes.len()))
    }

    /// Replays the first bytes of an earlier connection on a new one.
    pub(super) async fn replay(&self) -> Option<String> {
        let (to, bytes) = self.harness.fabric.recent_connection()?;
        for call in unkeyed_cancels(&bytes) {
            let queen = self.harness.queen_ids().into_iter().find(|id| Host(*id).address(HTTP_PORT) == to).unwrap_or(1);
            let mut records = self.harness.collector.writer(format!("replay-{}", self.fault.number));
            let unknown = async { Err(ClientError::OutcomeUnknown("the response is not read".to_owned())) };
            self.harness.record(&mut records, queen, &call, unknown).await;
        }
        self.send_bytes(&to, &bytes).await?;
        Some(format!("{} bytes were replayed to {to}", bytes.len()))
    }

    /// Sends bytes to an address and classifies the response. `None` if connecting or writing fails.
    async fn send_bytes(&self, to: &str, bytes: &[u8]) -> Option<HostileEnd> {
        let mut stream = timeout(RESPONSE_TIMEOUT, self.harness.net.connect(to)).await.ok()?.ok()?;
        stream.write_all(bytes).await.ok()?;
        let mut answer = [0; 64];
        let end = match timeout(RESPONSE_TIMEOUT, stream.read(&mut answer)).await {
            Ok(Ok(read)) if answer[..read].starts_with(b"HTTP/1.1 2") => HostileEnd::Accepted,
            Ok(Ok(read)) if read > 0 => HostileEnd::Refused,
            Ok(Ok(_) | Err(_)) | Err(_) => HostileEnd::Ignored,
        };
        Some(end)
    }

    /// Requests a leadership transfer.
    pub(super) async fn transfer(&self) -> Option<String> {
        let to = self.harness.client(&self.harness.queen_ids(), TIMEOUT).transfer(None).await.ok()?;
        Some(format!("queen-{to} took over"))
    }
}

/// The cancellations without an idempotency key, as below feature level 3. A queen cannot tell a copy from a new request,
/// so the history must have it as one.
fn unkeyed_cancels(bytes: &[u8]) -> Vec<Call> {
    let text = String::from_utf8_lossy(bytes);
    let cancel = |request: &str| {
        let (head, _) = request.split_once("\r\n\r\n")?;
        let (graph, _) = head.split_once("/cancel HTTP/")?;
        (!head.to_ascii_lowercase().contains("idempotency-key")).then(|| Call::Cancel { graph: graph.to_owned() })
    };
    text.split("POST /v1/graphs/").skip(1).filter_map(cancel).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_replayed_cancellation_without_a_key_counts_as_a_new_request() {
        let bytes = b"POST /v1/graphs/a/cancel HTTP/1.1\r\nidempotency-key: k\r\n\r\n{}\
            POST /v1/graphs/b/retry HTTP/1.1\r\n\r\n{}POST /v1/graphs/c/cancel HTTP/1.1\r\n\r\n{}";
        assert!(matches!(&unkeyed_cancels(bytes)[..], [Call::Cancel { graph }] if graph == "c"));
    }
}
