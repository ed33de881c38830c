//! Reads and writes the WebSocket of one forager session.

use std::sync::Arc;
use std::time::Duration;

use antfarm_model::ProtocolLevel;
use antfarm_protocol::{
    BundleRead, Codec, EncodeError, Extension, ForagerMessage, Frame, LogBytes, LogChunk, QueenMessage, headers,
    transfer_time,
};
use axum::extract::ws::{CloseFrame, Message, WebSocket, WebSocketUpgrade, close_code};
use axum::http::HeaderMap;
use axum::response::Response;
use futures_util::stream::{SplitSink, SplitStream};
use futures_util::{SinkExt as _, StreamExt as _};
use tokio::sync::{mpsc, watch};

use super::cluster_headers::cluster_headers;
use super::version::forager_version;
use super::{Batch, FilesMessage, PermittedName, SessionEvent, SessionId, Transfer, bundles};
use crate::health::PADDING;
use crate::shared::Shared;

/// Timeout of a write to a peer that has stopped reading. The frame's transfer time is added to it.
const WRITE_TIMEOUT: Duration = Duration::from_secs(5);

/// A session is closed after this many heartbeat intervals without any frame, even if its connection is still open.
const SILENT_HEARTBEATS: u32 = 10;

/// Size of each session's read buffer. It is small because every read zeroes the whole buffer, however few bytes
/// arrive.
const READ_BUFFER_BYTES: usize = 16 << 10;

/// Foragers send and accept frames of up to this size, regardless of `limits.frame_bytes`.
const FORAGER_FRAME_BYTES: usize = 4 << 20;

/// Maximum number of queued batches that are encoded and written together.
const MAX_BATCHES: usize = 64;

/// Maximum number of unacknowledged parts in a transfer of large arguments. A full window delays a lease renewal by
/// about a second on the slowest supported link.
const WINDOW_PARTS: u64 = 8;

/// How many parts of that window a chunk of a bundle takes.
const PARTS_PER_CHUNK: u64 = 3;

/// Upgrades an HTTP connection to a forager's WebSocket session.
pub(crate) fn upgrade(shared: Shared, request: &HeaderMap, name: PermittedName, upgrade: WebSocketUpgrade) -> Response {
    let (identity, outdated) = cluster_headers(&shared, request);
    let bytes = FORAGER_FRAME_BYTES.max(shared.settings.current().limits.frame_bytes as usize);
    let upgrade = upgrade.read_buffer_size(READ_BUFFER_BYTES).max_message_size(bytes).max_frame_size(bytes);
    let upgrade = upgrade.protocols(Codec::ALL.map(Codec::subprotocol));
    let codec = upgrade
        .selected_protocol()
        .and_then(|chosen| chosen.to_str().ok())
        .and_then(Codec::choose)
        .unwrap_or(Codec::Json);
    let offer = request.get(headers::LEVEL).and_then(|level| level.to_str().ok());
    // Each release has raised the feature and protocol levels together, so a queen that emulates an older release also
    // uses that release's protocol.
    let format = Format { codec, bytes, level: ProtocolLevel(shared.replica.max_level().0).negotiate(offer) };
    let version = forager_version(request, codec).map(str::to_owned);
    let is_relayed = request.contains_key(headers::RELAYED);
    // axum runs this callback on a task of its own, so spawn the session on this queen's `Env`.
    let mut response = upgrade.on_upgrade(async move |socket| {
        shared.env.clone().spawn(run_session(shared, socket, name, (version, is_relayed), format, outdated));
    });
    response.headers_mut().extend(request.get(PADDING).map(|padding| (PADDING, padding.clone())));
    response.headers_mut().extend(identity);
    response.headers_mut().insert(headers::LEVEL, format.level.0.into());
    response
}

/// How a session's frames are encoded.
#[derive(Clone, Copy)]
struct Format {
    codec: Codec,
    /// The maximum frame size.
    bytes: usize,
    level: ProtocolLevel,
}

/// Runs a session until either side closes it or its cluster headers become outdated.
async fn run_session(
    shared: Shared,
    socket: WebSocket,
    name: PermittedName,
    (version, is_relayed): (Option<String>, bool),
    format: Format,
    outdated: impl Future<Output = ()>,
) {
    let (id, sender, unsent) = shared.sessions.open();
    // Keep only a weak sender, because the leader task closes a session by dropping the strong one.
    let replies = sender.0.downgrade();
    if shared.sessions.events.send(SessionEvent::Opened(id, sender, format.level)).await.is_err() {
        return;
    }
    shared.sessions.presence.open(id, version, is_relayed);
    let (sink, stream) = socket.split();
    let (pongs, received_parts) = watch::channel(0);
    let (bundle_reads, unanswered) = mpsc::channel(bundles::MAX_QUEUED_READS);
    let (answers, bundle_chunks) = mpsc::channel(1);
    let channels = Channels { replies, pongs, bundle_reads };
    let session = async {
        tokio::select! {
            () = outdated => {}
            () = receive(&shared, id, &name, stream, &channels, format) => {}
            _ = send(&shared, id, sink, unsent, bundle_chunks, received_parts, format) => {}
            () = bundles::serve(&shared, id, &name, unanswered, answers) => {}
        }
    };
    shared.faults.unless_cut_off(is_relayed, std::pin::pin!(session)).await;
    shared.sessions.presence.remove(id);
    let _ = shared.sessions.events.send(SessionEvent::Closed(id)).await; // the leader task may have ended
}

/// The channels from a session's reader to its other parts.
struct Channels {
    replies: mpsc::WeakSender<Batch>,
    pongs: watch::Sender<u64>,
    bundle_reads: mpsc::Sender<BundleRead>,
}

async fn receive(
    shared: &Shared,
    id: SessionId,
    name: &PermittedName,
    mut stream: SplitStream<WebSocket>,
    Channels { replies, pongs, bundle_reads }: &Channels,
    Format { codec, bytes, level }: Format,
) {
    let silence_limit = || shared.settings.current().policy.heartbeat.to_std() * SILENT_HEARTBEATS;
    while let Ok(Some(Ok(message))) = tokio::time::timeout(silence_limit(), stream.next()).await {
        let frame = match &message {
            Message::Text(text) => text.as_bytes(),
            Message::Binary(binary) => binary.as_ref(),
            Message::Pong(payload) => {
                if let Ok(number) = String::from_utf8_lossy(payload).parse() {
                    pongs.send_replace(number);
                }
                continue;
            }
            Message::Ping(_) => continue,
            Message::Close(_) => return,
        };
        match codec.decode::<ForagerMessage>(frame, bytes) {
            Ok(mut messages) => {
                let is_forged =
                    |message: &_| matches!(message, ForagerMessage::Hello(hello) if !name.allows(&hello.name, shared));
                if messages.iter().any(is_forged) {
                    return;
                }
                let acks = renew_leases(shared, id, &mut messages);
                let reply = |messages| replies.upgrade()?.try_send(Batch { messages, ..Batch::default() }).ok();
                if !acks.is_empty() && reply(acks).is_none() {
                    return;
                }
                if !messages.is_empty() && !shared.sessions.deliver(id, messages, frame.len()).await {
                    return;
                }
            }
            Err(error) => {
                let sessions = &shared.sessions;
                let reserve = || sessions.reserve(frame.len());
                let files = |message, permit| SessionEvent::Files(id, message, permit);
                // A send below fails only if the leader task has ended, so its error is ignored.
                let event = match Extension::decode_at(frame, level) {
                    Some(Extension::LogChunk(chunk)) => SessionEvent::LogChunk(id, as_bytes(chunk), reserve().await),
                    Some(Extension::LogBytes(chunk)) => SessionEvent::LogChunk(id, chunk, reserve().await),
                    Some(Extension::FilesResult(result)) => SessionEvent::FilesResult(id, result, reserve().await),
                    Some(Extension::ForagerStore(store)) => files(FilesMessage::Store(store), reserve().await),
                    Some(Extension::InputsRead(read)) => files(FilesMessage::InputsRead(read), reserve().await),
                    Some(Extension::Transfers(all)) => files(FilesMessage::Transfers(all), reserve().await),
                    Some(Extension::BundleRead(read)) => {
                        let _ = bundle_reads.try_send(read); // the forager repeats a read that is dropped
                        continue;
                    }
                    Some(Extension::Workers(report)) => {
                        sessions.presence.set_workers(id, report);
                        continue;
                    }
                    Some(Extension::Disk(report)) => {
                        sessions.presence.set_disk(id, report);
                        continue;
                    }
                    Some(Extension::MaskedResult(result)) => SessionEvent::MaskedResult(id, result, reserve().await),
                    Some(Extension::HistoryChunk(chunk)) => SessionEvent::HistoryChunk(id, chunk, reserve().await),
                    Some(Extension::LongestLease(lease)) => SessionEvent::LongestLease(id, lease),
                    Some(Extension::Labels(sent)) => SessionEvent::Labels(id, sent.labels),
                    Some(Extension::Capacity(sent)) => SessionEvent::Capacity(id, Box::new(sent)),
                    Some(Extension::Usage(sent)) => SessionEvent::Usage(id, sent, reserve().await),
                    Some(Extension::Prefetch(offer)) => SessionEvent::Prefetch(id, offer),
                    Some(Extension::Goodbye(goodbye)) => {
                        if name.allows(&goodbye.name, shared) {
                            let _ = sessions.events.send(SessionEvent::Goodbye(id, goodbye)).await;
                        }
                        return;
                    }
                    _ => return tracing::warn!(%error, "cannot decode a frame from a forager; closing the session"),
                };
                let _ = sessions.events.send(event).await;
            }
        }
    }
}

fn as_bytes(LogChunk { request, found, running, omitted, text, next, more }: LogChunk) -> LogBytes {
    LogBytes { request, found, running, omitted, data: text.into_bytes(), next, more }
}

/// Answers the heartbeats for which this session has a renewal permit. Removes them from `messages`, and returns the
/// acknowledgements.
fn renew_leases(shared: &Shared, id: SessionId, messages: &mut Vec<ForagerMessage>) -> Vec<QueenMessage> {
    let (mut acks, now) = (Vec::new(), shared.env.monotonic());
    messages.retain(|message| {
        shared.sessions.presence.observe(id, message, now);
        let ForagerMessage::Heartbeat(heartbeat) = message else { return true };
        let ack = shared.sessions.renewals.renew(id, heartbeat);
        acks.extend(ack.map(QueenMessage::from));
        ack.is_none()
    });
    acks
}

/// What a session writes next.
enum Next {
    Batches,
    /// An encoded `queen.bundle_chunk`.
    BundleChunk(String),
    ArgsPart,
}

/// Writes queued batches, and writes chunks of bundles and parts of a transfer whenever no batch is waiting. For flow
/// control, each of those is followed by a numbered ping; `received_parts` is the number in the latest pong.
async fn send(
    shared: &Shared,
    id: SessionId,
    mut sink: SplitSink<WebSocket, Message>,
    mut unsent: mpsc::Receiver<Batch>,
    mut bundle_chunks: mpsc::Receiver<String>,
    mut received_parts: watch::Receiver<u64>,
    Format { codec, .. }: Format,
) -> Option<()> {
    let mut batches = Vec::new();
    let mut transfer: Option<(Arc<Transfer>, usize)> = None;
    let mut sent_parts: u64 = 0;
    loop {
        let has_transfer = transfer.is_some();
        let bulk = async {
            received_parts.wait_for(|received| sent_parts.saturating_sub(*received) < WINDOW_PARTS).await.ok()?;
            if has_transfer && bundle_chunks.is_empty() {
                return Some(Next::ArgsPart);
            }
            bundle_chunks.recv().await.map(Next::BundleChunk)
        };
        let next = tokio::select! {
            biased;
            count = unsent.recv_many(&mut batches, MAX_BATCHES) => if count > 0 { Next::Batches } else { break },
            Some(next) = bulk => next,
        };
        let (text, parts, is_last_part) = match next {
            Next::Batches => {
                if let Some(latest) = batches.iter_mut().rev().find_map(|batch| batch.transfer.take()) {
                    transfer = Some((latest, 0));
                }
                let mut messages = batches.iter().flat_map(|batch| &batch.messages);
                if messages.any(|message| matches!(message, QueenMessage::Refused(_))) {
                    shared.sessions.presence.record_refusal(id, shared.env.monotonic());
                }
                write_batches(shared, &mut sink, &mut batches, codec).await?;
                continue;
            }
            Next::BundleChunk(text) => (text, PARTS_PER_CHUNK, false),
            Next::ArgsPart => {
                let (current, offset) = transfer.as_mut()?;
                let part = current.part(*offset);
                *offset += part.text.len();
                let is_last_part = *offset >= part.total;
                (Extension::ArgsPart(part).encode(), 1, is_last_part)
            }
        };
        sent_parts += parts;
        write(&mut sink, vec![Frame::Text(text)]).await?;
        let ping = Message::Ping(sent_parts.to_string().into());
        tokio::time::timeout(WRITE_TIMEOUT, sink.send(ping)).await.ok()?.ok()?;
        transfer.take_if(|_| is_last_part);
    }
    let frame = CloseFrame { code: close_code::NORMAL, reason: "".into() };
    tokio::time::timeout(WRITE_TIMEOUT, sink.send(Message::Close(Some(frame)))).await.ok()?.ok()
}

/// Encodes and writes all batches. Returns `None` if the session must close.
async fn write_batches(
    shared: &Shared,
    sink: &mut SplitSink<WebSocket, Message>,
    batches: &mut Vec<Batch>,
    codec: Codec,
) -> Option<()> {
    let extensions = batches.iter().flat_map(|batch| &batch.extensions);
    let extensions: Vec<Frame> = extensions.map(|extension| Frame::Text(extension.encode())).collect();
    let _room: Vec<_> = batches.iter_mut().map(|batch| batch.room.take()).collect();
    let messages: Vec<QueenMessage> = batches.drain(..).flat_map(|batch| batch.messages).collect();
    shared.faults.delay_canaries(&messages).await;
    let log =
        |error: &EncodeError| tracing::error!(%error, "cannot encode a message for a forager; closing the session");
    // Assignments share their arguments in memory, but not always in their frames.
    let frames = codec.small_frames(&messages, FORAGER_FRAME_BYTES).inspect_err(log).ok()?;
    if !extensions.is_empty() {
        write(sink, extensions).await?;
    }
    for frame in frames {
        write(sink, vec![frame.inspect_err(log).ok()?]).await?;
    }
    Some(())
}

/// Writes the frames with one flush.
async fn write(sink: &mut SplitSink<WebSocket, Message>, frames: Vec<Frame>) -> Option<()> {
    let timeout = WRITE_TIMEOUT + transfer_time(frames.iter().map(|frame| frame.as_bytes().len()).sum());
    let all = async {
        for frame in frames {
            let message = match frame {
                Frame::Text(text) => Message::text(text),
                Frame::Binary(binary) => Message::binary(binary),
            };
            sink.feed(message).await?;
        }
        sink.flush().await
    };
    tokio::time::timeout(timeout, all).await.ok()?.ok()
}
