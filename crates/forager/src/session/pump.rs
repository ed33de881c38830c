//! Moves messages between a WebSocket and the event loop.

use std::time::Duration;

use antfarm_model::ProtocolLevel;
use antfarm_protocol::session::ToQueen;
use antfarm_protocol::session::codec::{ForagerDecoder, Format, FrameError};
use antfarm_protocol::{Codec, EncodeError, Frame, MAX_MESSAGES};
use futures_util::stream::{SplitSink, SplitStream};
use futures_util::{SinkExt, StreamExt};
use tokio::sync::mpsc;
use tokio_tungstenite::tungstenite::{self, Message};

use crate::session::socket::Socket;
use crate::session::watchdog::Watchdog;
use crate::session::{Context, Event, SessionNo};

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
    Frame(#[from] FrameError),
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
    mut queue: mpsc::Receiver<ToQueen>,
    mut droppable: mpsc::Receiver<ToQueen>,
) -> CloseReason {
    let (mut sink, mut stream) = socket.split();
    let Err(reason) = tokio::select! {
        ended = receive(&mut stream, pump) => ended,
        ended = send(&mut sink, &mut queue, &mut droppable, pump) => ended,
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

async fn receive(stream: &mut SplitStream<Socket>, pump: Pump<'_>) -> Result<!, CloseReason> {
    let Pump { session, level, watchdog, context: &Context { ref events, frame_bytes, .. }, .. } = pump;
    let mut timeout = FIRST_READ_TIMEOUT;
    let mut decoder = ForagerDecoder::default();
    loop {
        let next = tokio::time::timeout(timeout, stream.next()).await.map_err(|_| CloseReason::TimedOut)?;
        let format = |codec| Format { codec, level, frame_bytes };
        let messages = match next.ok_or(CloseReason::ByQueen)?? {
            Message::Binary(bytes) => decoder.decode(format(Codec::Binary), &bytes)?,
            Message::Text(text) => decoder.decode(format(Codec::Json), text.as_bytes())?,
            Message::Close(_) => return Err(CloseReason::ByQueen),
            Message::Ping(_) | Message::Pong(_) | Message::Frame(_) => continue,
        };
        if messages.is_empty() {
            continue;
        }
        timeout = READ_TIMEOUT;
        watchdog.received(&messages);
        events.send(Event::Received { session, messages }).await.map_err(|_| CloseReason::ByEventLoop)?;
    }
}

async fn send(
    sink: &mut SplitSink<Socket, Message>,
    queue: &mut mpsc::Receiver<ToQueen>,
    droppable: &mut mpsc::Receiver<ToQueen>,
    pump @ Pump { context, .. }: Pump<'_>,
) -> Result<!, CloseReason> {
    let mut messages = vec![Box::new(context.profile.clone()).into()];
    loop {
        write(sink, &messages, pump).await?;
        messages.clear();
        tokio::select! {
            biased;
            count = queue.recv_many(&mut messages, MAX_MESSAGES) => if count == 0 { break },
            Some(message) = droppable.recv() => messages.push(message),
        }
    }
    if let Some(goodbye) = context.goodbye.get().cloned()
        && write(sink, &[goodbye.into()], pump).await.is_ok_and(|bytes| bytes > 0)
    {
        // Wait for the queen to close the session. Closing it here with unread data would reset the connection, and
        // could lose the goodbye message.
        tokio::time::sleep(CLOSE_TIMEOUT).await;
    }
    Err(CloseReason::ByEventLoop)
}

/// Returns the number of bytes, which is 0 if the session's level has none of the messages.
async fn write(
    sink: &mut SplitSink<Socket, Message>,
    messages: &[ToQueen],
    Pump { level, watchdog, context, .. }: Pump<'_>,
) -> Result<usize, CloseReason> {
    let format = Format { codec: Codec::Binary, level, frame_bytes: context.frame_bytes };
    let frames: Result<Vec<_>, _> = format.to_queen(messages).collect();
    let frames = frames.inspect_err(|error| tracing::error!(%error, "cannot encode a message; this is a bug"))?;
    let bytes = frames.iter().map(|frame| frame.as_bytes().len()).sum();
    watchdog.begin_write(messages, bytes);
    for frame in frames {
        let message = match frame {
            Frame::Binary(bytes) => Message::Binary(bytes.into()),
            Frame::Text(text) => Message::Text(text.into()),
        };
        sink.feed(message).await?;
    }
    sink.flush().await?;
    watchdog.end_write();
    Ok(bytes)
}
