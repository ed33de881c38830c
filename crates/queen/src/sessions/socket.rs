//! Reads and writes the WebSocket of one forager session.

use std::sync::Arc;
use std::time::Duration;

use antfarm_model::ProtocolLevel;
use antfarm_protocol::session::codec::{Format, QueenDecoder};
use antfarm_protocol::session::{ToForager, ToQueen};
use antfarm_protocol::{BundleRead, Codec, EncodeError, Frame, headers, transfer_time};
use axum::extract::ws::{CloseFrame, Message, WebSocket, WebSocketUpgrade, close_code};
use axum::http::HeaderMap;
use axum::response::Response;
use futures_util::stream::{SplitSink, SplitStream};
use futures_util::{SinkExt as _, StreamExt as _};
use tokio::sync::{mpsc, watch};

use super::cluster_headers::cluster_headers;
use super::version::forager_version;
use super::{Batch, PermittedName, SessionEvent, SessionId, Transfer, bundles};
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

/// Small frames share a write, up to about this size.
const JOINED_WRITE_BYTES: usize = 64 << 10;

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
    let format =
        Format { codec, frame_bytes: bytes, level: ProtocolLevel(shared.replica.max_level().0).negotiate(offer) };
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
            () = bundles::serve(&shared, id, &name, unanswered, answers, format) => {}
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
    format: Format,
) {
    let (sessions, mut decoder) = (&shared.sessions, QueenDecoder::default());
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
        let messages = match decoder.decode(format, frame) {
            Ok(messages) => messages,
            Err(error) => return tracing::warn!(%error, "cannot decode a frame from a forager; closing the session"),
        };
        let (mut for_leader, mut acks) = (Vec::with_capacity(messages.len()), Vec::new());
        for message in messages {
            match message {
                ToQueen::Hello(hello) if !name.allows(&hello.name, shared) => return,
                ToQueen::Hello(ref hello) => {
                    sessions.presence.on_hello(id, (hello.name.clone(), hello.process), shared.env.monotonic());
                    for_leader.push(message);
                }
                ToQueen::Heartbeat(ref heartbeat) => {
                    sessions.presence.on_heartbeat(id, shared.env.monotonic());
                    match sessions.renewals.renew(id, heartbeat) {
                        Some(ack) => acks.push(ack.into()),
                        None => for_leader.push(message),
                    }
                }
                ToQueen::Goodbye(ref goodbye) => {
                    if name.allows(&goodbye.name, shared) {
                        sessions.deliver(id, vec![message], frame.len()).await;
                    }
                    return;
                }
                ToQueen::ReadBundle(read) => drop(bundle_reads.try_send(read)), // the forager repeats a dropped read
                ToQueen::Workers(report) => sessions.presence.set_workers(id, report),
                ToQueen::StoreRequests(requests) => shared.metrics.forager_requests().add(requests),
                ToQueen::Disk(report) => sessions.presence.set_disk(id, report),
                ToQueen::Profile(_)
                | ToQueen::LongestLease(_)
                | ToQueen::Prefetch(_)
                | ToQueen::Accept(_)
                | ToQueen::Ended(_)
                | ToQueen::Log(_)
                | ToQueen::LogTail(_)
                | ToQueen::History(_)
                | ToQueen::Store(_)
                | ToQueen::ReadInputs(_)
                | ToQueen::Transfers(_) => for_leader.push(message),
            }
        }
        let reply = |messages| replies.upgrade()?.try_send(Batch { messages, ..Batch::default() }).ok();
        if !acks.is_empty() && reply(acks).is_none() {
            return;
        }
        if !for_leader.is_empty() && !sessions.deliver(id, for_leader, frame.len()).await {
            return;
        }
    }
}

/// What a session writes next.
enum Next {
    Batches,
    /// An encoded `queen.bundle_chunk`.
    BundleChunk(Vec<Frame>),
    ArgsPart,
}

/// Writes queued batches, and writes chunks of bundles and parts of a transfer whenever no batch is waiting. For flow
/// control, each of those is followed by a numbered ping; `received_parts` is the number in the latest pong.
async fn send(
    shared: &Shared,
    id: SessionId,
    mut sink: SplitSink<WebSocket, Message>,
    mut unsent: mpsc::Receiver<Batch>,
    mut bundle_chunks: mpsc::Receiver<Vec<Frame>>,
    mut received_parts: watch::Receiver<u64>,
    format: Format,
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
        let (frames, parts, is_last_part) = match next {
            Next::Batches => {
                if let Some(latest) = batches.iter_mut().rev().find_map(|batch| batch.transfer.take()) {
                    transfer = Some((latest, 0));
                }
                let mut messages = batches.iter().flat_map(|batch| &batch.messages);
                if messages.any(|message| matches!(message, ToForager::Refused(_))) {
                    shared.sessions.presence.record_refusal(id, shared.env.monotonic());
                }
                write_batches(shared, &mut sink, &mut batches, format).await?;
                continue;
            }
            Next::BundleChunk(frames) => (frames, PARTS_PER_CHUNK, false),
            Next::ArgsPart => {
                let (current, offset) = transfer.as_mut()?;
                let part = current.part(*offset);
                *offset += part.text.len();
                let is_last_part = *offset >= part.total;
                (vec![Format::args_part(part)], 1, is_last_part)
            }
        };
        sent_parts += parts;
        write(&mut sink, frames).await?;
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
    format: Format,
) -> Option<()> {
    let _room: Vec<_> = batches.iter_mut().map(|batch| batch.room.take()).collect();
    let messages: Vec<ToForager> = batches.drain(..).flat_map(|batch| batch.messages).collect();
    shared.faults.delay_canaries(&messages).await;
    let log =
        |error: &EncodeError| tracing::error!(%error, "cannot encode a message for a forager; closing the session");
    let (mut unwritten, mut bytes) = (Vec::new(), 0);
    for frame in (Format { frame_bytes: FORAGER_FRAME_BYTES, ..format }).to_forager(&messages) {
        let frame = frame.inspect_err(log).ok()?;
        bytes += frame.as_bytes().len();
        unwritten.push(frame);
        if bytes >= JOINED_WRITE_BYTES {
            write(sink, std::mem::take(&mut unwritten)).await?;
            bytes = 0;
        }
    }
    write(sink, unwritten).await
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
