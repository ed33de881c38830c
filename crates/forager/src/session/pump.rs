//! Moves messages between a WebSocket and the event loop.

use std::convert::Infallible;
use std::time::Duration;

use antfarm_model::ProtocolLevel;
use antfarm_protocol::{
    AttemptUsages, Codec, DecodeError, EncodeError, Extension, ForagerMessage, Frame, MAX_MESSAGES,
};
use futures_util::stream::{SplitSink, SplitStream};
use futures_util::{SinkExt, StreamExt};
use tokio::sync::mpsc;
use tokio_tungstenite::tungstenite::{self, Message};

use crate::attempt::at_level;
use crate::session::large_arguments::{LargeArguments, TransferError};
use crate::session::socket::Socket;
use crate::session::watchdog::Watchdog;
use crate::session::{Context, Event, Queued, SessionNo};

/// The read timeout. A live queen answers every heartbeat well within it.
const READ_TIMEOUT: Duration = Duration::from_secs(30);

/// The read timeout for the first message. Every queen answers a hello at once, whether or not it is the leader.
const FIRST_READ_TIMEOUT: Duration = Duration::from_secs(5);

/// The timeout for closing the WebSocket cleanly.
const CLOSE_TIMEOUT: Duration = Duration::from_millis(500);

/// Why a session ends.
#[derive(Debug, thiserror::Error)]
pub(super) enum CloseReason {
    /// The queen closed the session.
    #[error("closed by the queen")]
    ByQueen,
    /// The event loop closed the session, or has exited.
    #[error("closed by the forager")]
    ByEventLoop,
    /// The read timeout expired.
    #[error("the queen stopped responding")]
    TimedOut,
    /// The connection broke.
    #[error(transparent)]
    Socket(#[from] tungstenite::Error),
    /// The queen sent an invalid frame.
    #[error(transparent)]
    Decode(#[from] DecodeError),
    /// The queen broke the protocol for transferring large arguments.
    #[error(transparent)]
    Transfer(#[from] TransferError),
    /// An outgoing message cannot be encoded, which is a bug.
    #[error(transparent)]
    Encode(#[from] EncodeError),
}

/// The state that the reading and writing halves of a session share.
#[derive(Clone, Copy)]
pub(super) struct Pump<'a> {
    pub(super) session: SessionNo,
    pub(super) level: ProtocolLevel,
    pub(super) is_tunnel: bool,
    pub(super) watchdog: &'a Watchdog,
    pub(super) context: &'a Context,
}

/// Moves messages until the session ends. The directions are independent, so a blocked one does not stall the other.
pub(super) async fn pump(
    socket: Socket,
    pump: Pump<'_>,
    mut queue: mpsc::Receiver<Queued>,
    mut extensions: mpsc::Receiver<Extension>,
) -> CloseReason {
    let (mut sink, mut stream) = socket.split();
    let Err(reason) = tokio::select! {
        ended = receive(&mut stream, pump) => ended,
        ended = send(&mut sink, &mut queue, &mut extensions, pump) => ended,
    };
    // The close handshake is best effort.
    let close = async {
        // Another task writes to a tunnel, so only the queen's reaction shows that the last messages have left.
        if sink.close().await.is_ok() && matches!(reason, CloseReason::ByEventLoop) && pump.is_tunnel {
            while let Some(Ok(_)) = stream.next().await {}
        }
    };
    let _ = tokio::time::timeout(CLOSE_TIMEOUT, close).await;
    reason
}

async fn receive(stream: &mut SplitStream<Socket>, pump: Pump<'_>) -> Result<Infallible, CloseReason> {
    let Pump { session, level, watchdog, context: &Context { ref events, frame_bytes, .. }, .. } = pump;
    let mut timeout = FIRST_READ_TIMEOUT;
    let mut arguments = LargeArguments::default();
    loop {
        let next = tokio::time::timeout(timeout, stream.next()).await.map_err(|_| CloseReason::TimedOut)?;
        let frame = next.ok_or(CloseReason::ByQueen)??;
        if let Message::Text(text) = &frame
            && let Some(extension) = Extension::decode_at(text.as_bytes(), level)
        {
            if let Extension::ArgsPart(part) = &extension {
                arguments.add(part)?;
            } else if let Extension::UseArgs(announcement) = &extension {
                arguments.expect(announcement.attempt)?;
            } else {
                events.send(Event::Extension { session, extension }).await.map_err(|_| CloseReason::ByEventLoop)?;
            }
            continue;
        }
        let mut messages = match frame {
            Message::Binary(bytes) => Codec::Binary.decode(&bytes, frame_bytes)?,
            Message::Text(text) => Codec::Json.decode(text.as_bytes(), frame_bytes)?,
            Message::Close(_) => return Err(CloseReason::ByQueen),
            Message::Ping(_) | Message::Pong(_) | Message::Frame(_) => continue,
        };
        arguments.fill_in(&mut messages)?;
        timeout = READ_TIMEOUT;
        watchdog.received(&messages);
        events.send(Event::Received { session, messages }).await.map_err(|_| CloseReason::ByEventLoop)?;
    }
}

async fn send(
    sink: &mut SplitSink<Socket, Message>,
    queue: &mut mpsc::Receiver<Queued>,
    extensions: &mut mpsc::Receiver<Extension>,
    Pump { level, watchdog, context, .. }: Pump<'_>,
) -> Result<Infallible, CloseReason> {
    let (mut queued, mut messages) = (Vec::new(), Vec::new());
    for announcement in context.announcements.iter().filter(|announcement| announcement.since() <= level) {
        sink.send(Message::text(announcement.encode())).await?;
    }
    loop {
        let encoded = tokio::select! {
            biased;
            count = queue.recv_many(&mut queued, MAX_MESSAGES) => match count {
                0 => break,
                _ => encode(&mut queued, &mut messages, level, context.frame_bytes),
            },
            Some(extension) = extensions.recv() => {
                let extension = at_level(extension, level);
                if extension.since() > level {
                    continue;
                }
                Ok(vec![Frame::Text(extension.encode())])
            }
        };
        let frames = encoded.inspect_err(|error| tracing::error!(%error, "cannot encode a message; this is a bug"))?;
        watchdog.begin_write(&messages, frames.iter().map(|frame| frame.as_bytes().len()).sum());
        messages.clear();
        for frame in frames {
            let message = match frame {
                Frame::Binary(bytes) => Message::Binary(bytes.into()),
                Frame::Text(text) => Message::Text(text.into()),
            };
            sink.feed(message).await?;
        }
        sink.flush().await?;
        watchdog.end_write();
    }
    let goodbye = context.goodbye.get().cloned().map(Extension::Goodbye).filter(|goodbye| goodbye.since() <= level);
    if let Some(goodbye) = goodbye
        && sink.send(Message::text(goodbye.encode())).await.is_ok()
    {
        // Wait for the queen to close the session. Closing it here with unread data would reset the connection, and
        // could lose the goodbye message.
        tokio::time::sleep(CLOSE_TIMEOUT).await;
    }
    Err(CloseReason::ByEventLoop)
}

/// Encodes the `queued` messages as frames, in order, and moves the messages to `messages`.
fn encode(
    queued: &mut Vec<Queued>,
    messages: &mut Vec<ForagerMessage>,
    level: ProtocolLevel,
    frame_bytes: usize,
) -> Result<Vec<Frame>, EncodeError> {
    let (mut frames, mut encoded) = (Vec::new(), messages.len());
    // A leader may ignore what precedes a hello, so no usage overtakes one.
    let is_hello = |queued: &Queued| matches!(queued.message, ForagerMessage::Hello(_));
    let mut usages = queued.split(is_hello).map(|run| usage_frames(run, level)).collect::<Vec<_>>().into_iter();
    frames.extend(usages.next().unwrap_or_default());
    for next in queued.drain(..) {
        let following = if is_hello(&next) { usages.next().unwrap_or_default() } else { Vec::new() };
        if let Some(extension) = next.as_extension().filter(|extension| extension.since() <= level) {
            frames.extend(Codec::Binary.encode_small(&messages[encoded..], frame_bytes)?);
            frames.push(Frame::Text(extension.encode()));
            encoded = messages.len() + 1;
        }
        messages.push(next.message);
        if !following.is_empty() {
            frames.extend(Codec::Binary.encode_small(&messages[encoded..], frame_bytes)?);
            frames.extend(following);
            encoded = messages.len();
        }
    }
    frames.extend(Codec::Binary.encode_small(&messages[encoded..], frame_bytes)?);
    Ok(frames)
}

/// The `task.usage` frames that precede these messages.
fn usage_frames(queued: &[Queued], level: ProtocolLevel) -> Vec<Frame> {
    let usages: Vec<_> = queued.iter().filter_map(|queued| queued.usage.as_deref().copied()).collect();
    let batches = usages.chunks(AttemptUsages::MAX_USAGES);
    let batches = batches.map(|usages| Extension::Usage(AttemptUsages { usages: usages.to_vec() }));
    batches.filter(|batch| batch.since() <= level).map(|batch| Frame::Text(batch.encode())).collect()
}
