//! Detects a connection that was dropped silently, without mistaking a slow connection for a dead one.
//!
//! Queens answer the first hello and every heartbeat. A connection has stalled if an answer is overdue and no byte
//! arrives, after allowing for the time that unacknowledged data needs on a slow link.

use std::collections::VecDeque;
use std::io;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll};
use std::time::Duration;

use antfarm_env::Stream;
use antfarm_protocol::session::{ToForager, ToQueen};
use antfarm_protocol::transfer_time;
use tokio::io::{AsyncRead, ReadBuf};
use tokio::time::{Instant, sleep_until};

/// The timeout for a queen's answer is the lease length divided by this number.
const LEASE_DIVISOR: u64 = 5;
/// The answer timeout until a lease has been granted on this connection.
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(2);
/// The timeout for the answer to the first hello. It is short, because the lease length is not known yet and may be
/// short.
const HELLO_TIMEOUT: Duration = Duration::from_millis(1_500);
/// The minimum answer timeout, which allows for a slow round trip however short the lease is.
const MIN_TIMEOUT: Duration = Duration::from_millis(500);
/// The maximum number of unanswered heartbeats that are tracked.
const MAX_PENDING: usize = 1_024;

/// Watches one connection. Clones share their state.
#[derive(Clone, Default)]
pub(super) struct Watchdog(Arc<Mutex<Traffic>>);

#[derive(Default)]
struct Traffic {
    read_at: Option<Instant>,
    writing_since: Option<Instant>,
    /// When the first hello was sent; `None` once any message has arrived. No heartbeat is sent before then.
    hello_sent_at: Option<Instant>,
    ignores_hellos: bool,
    /// Each unanswered heartbeat's sequence number, its send time, and the number of bytes written before it.
    pending: VecDeque<(u64, Instant, usize)>,
    written: usize,
    /// How many of the written bytes are known to have arrived.
    acknowledged: usize,
    longest_lease_ms: Option<u64>,
}

impl Watchdog {
    /// Wraps the stream, so that receiving even part of a frame counts as progress.
    pub(super) fn watch(&self, stream: Stream) -> Stream {
        let (reader, writer) = tokio::io::split(stream);
        Box::new(tokio::io::join(Watched { reader, watchdog: self.clone() }, writer))
    }

    pub(super) fn begin_write(&self, messages: &[ToQueen], bytes: usize) {
        let (traffic, now) = (&mut *self.traffic(), Instant::now());
        traffic.writing_since = Some(now);
        for message in messages {
            if matches!(message, ToQueen::Hello(_)) && !traffic.ignores_hellos {
                traffic.hello_sent_at.get_or_insert(now);
            }
            if let ToQueen::Heartbeat(heartbeat) = message
                && traffic.pending.len() < MAX_PENDING
            {
                traffic.pending.push_back((heartbeat.sequence, now, traffic.written));
            }
        }
        traffic.written = traffic.written.wrapping_add(bytes);
    }

    /// Disables the hello timeout on a connection that replaces a stalled one. If the queen is slow here too, it is
    /// busy, and reconnecting again would add to its load.
    pub(super) fn ignore_hellos(&self) {
        self.traffic().ignores_hellos = true;
    }

    pub(super) fn end_write(&self) {
        self.traffic().writing_since = None;
    }

    pub(super) fn received(&self, messages: &[ToForager]) {
        let traffic = &mut *self.traffic();
        (traffic.hello_sent_at, traffic.ignores_hellos) = (None, true);
        for message in messages {
            if let ToForager::HeartbeatAck(ack) = message {
                while let Some((.., written)) = traffic.pending.pop_front_if(|(sequence, ..)| *sequence <= ack.sequence)
                {
                    traffic.acknowledged = written;
                }
                traffic.longest_lease_ms = traffic.longest_lease_ms.max(ack.lease_ms);
            } else if let ToForager::Welcome(welcome) = message {
                traffic.longest_lease_ms = traffic.longest_lease_ms.max(welcome.lease_ms);
            }
        }
    }

    pub(super) fn is_stalled(&self) -> bool {
        self.deadline().is_some_and(|deadline| deadline <= Instant::now())
    }

    pub(super) async fn stalled(&self) {
        while !self.is_stalled() {
            let recheck = Instant::now() + MIN_TIMEOUT;
            sleep_until(self.deadline().map_or(recheck, |deadline| deadline.min(recheck))).await;
        }
    }

    fn deadline(&self) -> Option<Instant> {
        let traffic = self.traffic();
        let heartbeat_sent_at = traffic.pending.front().map(|(_, sent_at, _)| *sent_at);
        let waiting_since = traffic.hello_sent_at.or(heartbeat_sent_at).or(traffic.writing_since)?;
        let without_lease = if traffic.hello_sent_at.is_some() { HELLO_TIMEOUT } else { DEFAULT_TIMEOUT };
        let timeout = traffic.longest_lease_ms.map_or(without_lease, |ms| Duration::from_millis(ms / LEASE_DIVISOR));
        let backlog = transfer_time(traffic.written.wrapping_sub(traffic.acknowledged));
        waiting_since.max(traffic.read_at.unwrap_or(waiting_since)).checked_add(timeout.max(MIN_TIMEOUT) + backlog)
    }

    fn traffic(&self) -> MutexGuard<'_, Traffic> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

struct Watched<R> {
    reader: R,
    watchdog: Watchdog,
}

impl<R: AsyncRead + Unpin> AsyncRead for Watched<R> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let polled = Pin::new(&mut self.reader).poll_read(context, buffer);
        if polled.is_ready() {
            self.watchdog.traffic().read_at = Some(Instant::now());
        }
        polled
    }
}

#[cfg(test)]
mod tests {
    use antfarm_model::Epoch;
    use antfarm_protocol::{Heartbeat, HeartbeatAck, Load};
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    use tokio::time::sleep;

    use super::*;

    fn send_heartbeat(watchdog: &Watchdog, sequence: u64) {
        let heartbeat = Heartbeat { epoch_seen: Epoch(1), sequence, load: Load::default(), running_digest: 0 };
        watchdog.begin_write(&[heartbeat.into()], 0);
        watchdog.end_write();
    }

    #[tokio::test(start_paused = true)]
    async fn the_watchdog_tolerates_a_slow_upload_but_detects_a_stall_within_a_fifth_of_the_lease() {
        let watchdog = Watchdog::default();
        watchdog.begin_write(&[], 5_000_000);
        send_heartbeat(&watchdog, 1);
        sleep(Duration::from_millis(8_150)).await; // the upload at 5 Mbit/s, plus a round trip
        assert!(!watchdog.is_stalled());
        watchdog
            .received(&[HeartbeatAck { epoch: None, incarnation: None, sequence: 1, lease_ms: Some(4_000) }.into()]);
        assert_eq!(watchdog.deadline(), None);
        send_heartbeat(&watchdog, 2);
        let sent_at = Instant::now();
        watchdog.stalled().await;
        assert_eq!(sent_at.elapsed(), Duration::from_millis(800));
    }

    #[tokio::test(start_paused = true)]
    async fn a_connection_is_not_stalled_while_bytes_of_a_frame_keep_arriving() {
        let (watchdog, (near, mut far)) = (Watchdog::default(), tokio::io::duplex(1));
        let mut stream = watchdog.watch(Box::new(near));
        send_heartbeat(&watchdog, 1);
        for _ in 0..10 {
            sleep(Duration::from_secs(1)).await;
            assert!(!watchdog.is_stalled());
            far.write_u8(0).await.expect("it is open");
            stream.read_u8().await.expect("it is open");
        }
        sleep(DEFAULT_TIMEOUT).await;
        assert!(watchdog.is_stalled());
    }
}
