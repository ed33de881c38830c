//! A framed connection between forager and keeper, on which reads and writes do not block each other.

use std::collections::VecDeque;

use antfarm_env::{ByteStream, Env};
use tokio::io::{AsyncWriteExt, BufReader};
use tokio::sync::mpsc;

use crate::keeper::codec::{self, EventDecoder, Received, RequestError};
use crate::keeper::frame::{FrameError, read};
use crate::keeper::protocol::{KeeperEvent, KeeperRequest};
use crate::keeper_level::KeeperLevel;

/// The capacity of the queue of received messages.
const INCOMING_CAPACITY: usize = 64;

/// The capacity of the queue of frames to write.
const OUTGOING_CAPACITY: usize = 64;

/// The size of the read buffer.
const READ_BYTES: usize = 64 << 10;

/// One end of a connection. Dropping it closes the connection, after the frames in `outgoing` have been written.
#[derive(Debug)]
pub(super) struct Channel<In> {
    incoming: mpsc::Receiver<In>,
    outgoing: mpsc::Sender<Vec<u8>>,
    /// Frames that wait for room in `outgoing`. This queue grows only with the number of attempts, because neither the
    /// forager nor the keeper resends messages.
    outbox: VecDeque<Vec<u8>>,
}

/// The forager's end.
impl Channel<KeeperEvent> {
    pub(super) fn to_keeper(env: &Env, stream: impl ByteStream) -> Self {
        let mut decoder = EventDecoder::default();
        Self::open(env, stream, move |message| decoder.decode(message))
    }

    /// Queues a request to a keeper of this level. It is sent while `next` is being polled.
    pub(super) fn send(&mut self, request: KeeperRequest, level: KeeperLevel) -> Result<(), RequestError> {
        codec::encode_request(request, level).map(|frames| self.outbox.push_back(frames))
    }
}

/// The keeper's end.
impl Channel<Received> {
    pub(super) fn to_forager(env: &Env, stream: impl ByteStream) -> Self {
        Self::open(env, stream, |message| codec::decode_request(message).map(Some))
    }

    /// Queues an event for a forager of this level. It is sent while `next` is being polled.
    pub(super) fn send(&mut self, event: KeeperEvent, level: KeeperLevel) {
        let frames = codec::encode_event(event, level).expect("outputs and logs are bounded below the frame limit");
        self.outbox.push_back(frames);
    }
}

impl<In: Send + 'static> Channel<In> {
    /// `decode` returns `None` for a frame that does not complete a message.
    fn open(
        env: &Env,
        stream: impl ByteStream,
        mut decode: impl FnMut(&[u8]) -> Result<Option<In>, FrameError> + Send + 'static,
    ) -> Self {
        let (read_half, mut write_half) = tokio::io::split(stream);
        let mut read_half = BufReader::with_capacity(READ_BYTES, read_half);
        let (arrived, incoming) = mpsc::channel(INCOMING_CAPACITY);
        let (outgoing, mut to_write) = mpsc::channel::<Vec<u8>>(OUTGOING_CAPACITY);
        env.spawn(async move {
            loop {
                let message = tokio::select! {
                    message = read(&mut read_half, &mut decode) => message,
                    () = arrived.closed() => return,
                };
                match message {
                    Ok(Some(None)) => {}
                    Ok(Some(Some(message))) => {
                        if arrived.send(message).await.is_err() {
                            return;
                        }
                    }
                    Ok(None) => return,
                    Err(error) => return tracing::warn!(%error, "the connection between forager and keeper failed"),
                }
            }
        });
        env.spawn(async move {
            let mut frames = Vec::new();
            while to_write.recv_many(&mut frames, OUTGOING_CAPACITY).await > 0 {
                // Join small frames into one write. Large frames are written separately, to avoid copying them.
                if frames.iter().all(|frame| frame.len() <= READ_BYTES) {
                    let joined = frames.concat();
                    frames.clear();
                    frames.push(joined);
                }
                for frame in frames.drain(..) {
                    if write_half.write_all(&frame).await.is_err() {
                        return; // the peer is gone, which the reader task reports
                    }
                }
            }
        });
        Self { incoming, outgoing, outbox: VecDeque::new() }
    }

    /// Receives the next message, and sends queued ones meanwhile. Returns `None` when the connection has closed.
    ///
    /// This is cancel safe.
    pub(super) async fn next(&mut self) -> Option<In> {
        loop {
            tokio::select! {
                biased;
                message = self.incoming.recv() => return message,
                permit = self.outgoing.reserve(), if !self.outbox.is_empty() => match (permit, self.outbox.pop_front()) {
                    (Ok(permit), Some(frame)) => permit.send(frame),
                    (Ok(_), None) => {}
                    (Err(_), _) => self.outbox.clear(), // the writer has exited, so the reader ends next
                },
            }
        }
    }
}
