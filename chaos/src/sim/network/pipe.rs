//! One direction of a connection.

use std::collections::VecDeque;
use std::io;
use std::task::Waker;

use bytes::Bytes;
use tokio::time::Instant;

use super::Host;

/// The maximum number of unread bytes. A writer blocks at this limit.
const MAX_BYTES: usize = 256 << 10;

/// The buffered data and the state of one direction of a connection.
#[expect(clippy::struct_excessive_bools, reason = "each of its ends can go by itself, and each in more than one way")]
#[derive(Debug)]
pub(super) struct Pipe {
    pub(super) from: Host,
    pub(super) to: Host,
    /// The address that was dialed.
    pub(super) server: String,
    /// The id of the pipe for the other direction.
    pub(super) twin: u64,
    pub(super) chunks: VecDeque<Chunk>,
    bytes: usize,
    /// The arrival time of the latest chunk. No later chunk may arrive before it.
    pub(super) last_at: Option<Instant>,
    pub(super) reader: Option<Waker>,
    writer: Option<Waker>,
    pub(super) reader_gone: bool,
    pub(super) writer_gone: bool,
    /// The connection was reset.
    pub(super) reset: bool,
    /// One of the two hosts lost power, without notifying the other.
    pub(super) silent: bool,
    /// Some data was discarded without an acknowledgement, so the sender would still be retransmitting it.
    pub(super) has_discarded_data: bool,
}

/// Data in transit.
#[derive(Debug)]
pub(super) struct Chunk {
    /// The arrival time; `None` while the link is cut.
    pub(super) at: Option<Instant>,
    /// The data. An empty chunk marks the end of the stream.
    bytes: Bytes,
}

/// The result of a read.
pub(super) enum Next {
    Bytes(usize),
    End,
    /// The next data arrives at this time.
    At(Instant),
    Nothing,
}

impl Pipe {
    pub(super) fn new(from: Host, to: Host, server: &str, twin: u64) -> Self {
        Self {
            from,
            to,
            server: server.to_owned(),
            twin,
            chunks: VecDeque::new(),
            bytes: 0,
            last_at: None,
            reader: None,
            writer: None,
            reader_gone: false,
            writer_gone: false,
            reset: false,
            silent: false,
            has_discarded_data: false,
        }
    }

    /// How many of the `wanted` bytes fit into the buffer.
    pub(super) fn room(&self, wanted: usize) -> usize {
        wanted.min(MAX_BYTES.saturating_sub(self.bytes))
    }

    /// Whether any sent data is unacknowledged.
    pub(super) fn has_unacknowledged_data(&self) -> bool {
        self.has_discarded_data || !self.chunks.is_empty()
    }

    pub(super) fn wait_for_room(&mut self, waker: &Waker) {
        self.writer = Some(waker.clone());
    }

    pub(super) fn send(&mut self, bytes: Bytes, at: Option<Instant>) {
        self.bytes += bytes.len();
        self.last_at = at.or(self.last_at);
        self.chunks.push_back(Chunk { at, bytes });
        self.wake_reader();
    }

    /// Lets the chunks that are on their way arrive by `latest`.
    pub(super) fn deliver_by(&mut self, latest: Instant) {
        let times = self.chunks.iter_mut().map(|chunk| &mut chunk.at).chain([&mut self.last_at]);
        times.flatten().for_each(|at| *at = latest.min(*at));
        self.wake_reader();
    }

    /// Passes the bytes that have arrived by `now` to `take`, which returns how many it consumed.
    pub(super) fn read(&mut self, now: Instant, mut take: impl FnMut(&[u8]) -> usize) -> io::Result<Next> {
        if self.reset {
            return Err(io::ErrorKind::ConnectionReset.into());
        }
        let mut taken = 0;
        while let Some(chunk) = self.chunks.front_mut() {
            match chunk.at {
                Some(at) if at <= now => {}
                _ if taken > 0 => break,
                Some(at) => return Ok(Next::At(at)),
                None => return Ok(Next::Nothing),
            }
            if chunk.bytes.is_empty() {
                return Ok(if taken > 0 { Next::Bytes(taken) } else { Next::End });
            }
            let some = take(&chunk.bytes);
            taken += some;
            if some < chunk.bytes.len() {
                drop(chunk.bytes.split_to(some));
                break;
            }
            self.chunks.pop_front();
        }
        if taken == 0 {
            return Ok(Next::Nothing);
        }
        self.bytes -= taken;
        self.wake_writer();
        Ok(Next::Bytes(taken))
    }

    pub(super) fn wake_reader(&mut self) {
        self.reader.take().into_iter().for_each(Waker::wake);
    }

    pub(super) fn wake_writer(&mut self) {
        self.writer.take().into_iter().for_each(Waker::wake);
    }
}
