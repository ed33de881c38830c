//! Models the latency, bandwidth and loss of one direction between two hosts.

use std::time::Duration;

use tokio::time::Instant;

use crate::random::Random;

/// The minimum transit time.
const MIN_TRANSIT: Duration = Duration::from_millis(1);

/// The minimum and maximum delay before a lost chunk is retransmitted, in milliseconds.
const RETRANSMIT_MS: (u64, u64) = (200, 900);

/// The minimum retransmission timeout. Linux retransmits after a round trip plus this time, and doubles the wait after
/// each loss.
const MIN_RETRANSMIT: Duration = Duration::from_millis(200);

const PACKET_BYTES: u64 = 1_448;

/// On a link with limited bandwidth, a write arrives in chunks of at most this size.
const CHUNK_BYTES: usize = 16 << 10;

/// The baseline delay, bandwidth and loss of a link. All connections share one queue, so small messages wait behind
/// bulk data.
#[derive(Debug, Clone, Copy, Default)]
pub(in crate::sim) struct Shape {
    /// The one-way delay.
    pub(in crate::sim) delay_ms: u64,
    /// The transmission time per byte; 1,600 corresponds to 5 Mbit/s.
    pub(in crate::sim) nanos_per_byte: u64,
    /// Lost packets per thousand. A loss holds up its connection until the retransmission.
    pub(in crate::sim) lost_per_mille: u64,
}

/// The temporary delay and loss that a fault adds to a link.
#[derive(Debug, Clone, Copy, Default)]
pub(in crate::sim) struct Impairment {
    /// The maximum added delay, in milliseconds.
    pub(in crate::sim) late_ms: u64,
    /// The percentage of chunks that need a retransmission.
    pub(in crate::sim) lost_percent: u64,
}

/// Drops a part of the traffic in one direction, as a firewall rule or a wrong MTU does.
#[derive(Debug, Clone, Default)]
pub(in crate::sim) struct Filter {
    /// Only connections to this address are affected; `None` for all.
    pub(in crate::sim) server: Option<String>,
    /// A write of this size or more stalls its connection. With zero, no connection opens either.
    pub(in crate::sim) min_bytes: usize,
}

/// The network path from one host to another, in one direction.
#[derive(Debug, Default)]
pub(super) struct Link {
    /// The number of active cuts.
    pub(super) cuts: u32,
    pub(super) filters: Vec<Filter>,
    pub(super) impairment: Impairment,
    shape: Shape,
    /// The time at which the send queue becomes empty.
    free_at: Option<Instant>,
    pub(super) sent_bytes: u64,
    /// The number of chunks and connection attempts that a cut blocked.
    pub(super) blocked: u64,
    pub(super) disturbed: u64,
}

impl Link {
    /// Whether a write of this size is lost on a connection to `server`.
    pub(super) fn drops(&self, server: &str, bytes: usize) -> bool {
        let applies =
            |filter: &Filter| bytes >= filter.min_bytes && filter.server.as_ref().is_none_or(|it| it == server);
        self.cuts > 0 || self.filters.iter().any(applies)
    }

    /// Changes the shape. Returns whether that has emptied a queue.
    pub(super) fn reshape(&mut self, shape: Shape) -> bool {
        self.shape = shape;
        shape.nanos_per_byte == 0 && self.free_at.take().is_some_and(|at| at > Instant::now())
    }

    pub(super) fn max_chunk_bytes(&self) -> usize {
        if self.shape.nanos_per_byte > 0 { CHUNK_BYTES } else { usize::MAX }
    }

    /// Queues a chunk of this size, and returns the time until it arrives.
    pub(super) fn transit(&mut self, bytes: u64, random: &mut Random) -> Duration {
        let Impairment { late_ms, lost_percent } = self.impairment;
        let mut transit = MIN_TRANSIT + Duration::from_millis(random.below(late_ms + 2));
        if random.percent(lost_percent) {
            let (least, most) = RETRANSMIT_MS;
            transit += Duration::from_millis(least + random.below(most - least));
        }
        if late_ms > 0 || lost_percent > 0 {
            self.disturbed += 1;
        }
        self.sent_bytes += bytes;
        transit + self.shaped(bytes, random)
    }

    /// The delay due to the link's shape: queueing, transmission, propagation and retransmission.
    fn shaped(&mut self, bytes: u64, random: &mut Random) -> Duration {
        let Shape { delay_ms, nanos_per_byte, lost_per_mille } = self.shape;
        let (now, delay) = (Instant::now(), Duration::from_millis(delay_ms));
        let sent_at = self.free_at.map_or(now, |at| at.max(now)) + Duration::from_nanos(bytes * nanos_per_byte);
        self.free_at = Some(sent_at);
        let losses_of_packet =
            |_| (0..8).take_while(|_| lost_per_mille > 0 && random.below(1_000) < lost_per_mille).count();
        let losses = (0..=bytes / PACKET_BYTES).map(losses_of_packet).max().unwrap_or(0);
        (sent_at - now) + delay + (MIN_RETRANSMIT + 2 * delay) * ((1_u32 << losses) - 1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn the_queue_of_a_slow_link_does_not_outlast_its_fault() {
        let (mut link, mut random) = (Link::default(), Random::new(0));
        link.reshape(Shape { nanos_per_byte: 80_000, ..Shape::default() });
        assert!(link.transit(200_000, &mut random) > Duration::from_secs(16));
        assert!(link.reshape(Shape::default()));
        assert!(link.transit(200_000, &mut random) <= 2 * MIN_TRANSIT);
    }
}
