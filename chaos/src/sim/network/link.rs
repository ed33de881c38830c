//! One direction between two hosts.

use std::time::Duration;

use tokio::time::Instant;

use crate::random::Random;

/// The least time that anything takes.
const LEAST: Duration = Duration::from_millis(1);

/// What is lost is sent again after so long, at least and at most, in milliseconds.
const AGAIN_MS: (u64, u64) = (200, 900);

/// Linux retransmits after a round trip plus this, and doubles the wait each time.
const MIN_RETRANSMIT: Duration = Duration::from_millis(200);

const PACKET_BYTES: u64 = 1_448;

/// On a link with limited bandwidth, a write arrives in chunks of at most this size.
const CHUNK_BYTES: usize = 16 << 10;

/// The lasting properties of a link. All connections share one queue, so small messages wait behind bulk data.
#[derive(Debug, Clone, Copy, Default)]
pub(in crate::sim) struct Shape {
    /// One way.
    pub(in crate::sim) delay_ms: u64,
    /// 1,600 is 5 Mbit/s.
    pub(in crate::sim) nanos_per_byte: u64,
    /// Of packets. A loss holds up its connection until the retransmission.
    pub(in crate::sim) lost_per_mille: u64,
}

/// What it is like on a link.
#[derive(Debug, Clone, Copy, Default)]
pub(in crate::sim) struct Weather {
    /// What is sent takes up to so much longer, in milliseconds.
    pub(in crate::sim) late_ms: u64,
    /// Of a hundred chunks so many are lost at first.
    pub(in crate::sim) lost_percent: u64,
}

/// One direction between two hosts.
#[derive(Debug, Default)]
pub(super) struct Link {
    /// How many faults cut it.
    pub(super) cuts: u32,
    pub(super) weather: Weather,
    pub(super) shape: Shape,
    /// When the queue is empty.
    free_at: Option<Instant>,
    pub(super) sent_bytes: u64,
    /// The bytes of chunks that were held up by a cut, and of those that came late or were sent again.
    pub(super) held: u64,
    pub(super) disturbed: u64,
}

impl Link {
    pub(super) fn max_chunk_bytes(&self) -> usize {
        if self.shape.nanos_per_byte > 0 { CHUNK_BYTES } else { usize::MAX }
    }

    /// How long something that is sent now is on its way.
    pub(super) fn transit(&mut self, bytes: u64, random: &mut Random) -> Duration {
        let Weather { late_ms, lost_percent } = self.weather;
        let mut transit = LEAST + Duration::from_millis(random.below(late_ms + 2));
        if random.percent(lost_percent) {
            let (least, most) = AGAIN_MS;
            transit += Duration::from_millis(least + random.below(most - least));
        }
        if late_ms > 0 || lost_percent > 0 {
            self.disturbed += 1;
        }
        self.sent_bytes += bytes;
        transit + self.shaped(bytes, random)
    }

    /// Queueing, transmission, propagation and retransmission.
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
