//! The keeper's ends of a worker's three pipes: requests, replies and the log.

use std::io;

use futures_util::future::OptionFuture;
use rustix::io::ioctl_fionread;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::unix::pipe::{Receiver, Sender};
use tokio::sync::watch;

use crate::attempt::Log;
use crate::keeper::descriptors::Streams;
use crate::keeper::server::supervisor::MAX_OUTPUT_BYTES;
use crate::keeper::server::supervisor::mask::{Masker, Secrets};
use crate::keeper::server::supervisor::pipes::{CHUNK_BYTES, pipe};

/// The maximum length of a line from a worker.
pub(super) const MAX_LINE_BYTES: usize = MAX_OUTPUT_BYTES;

pub(super) struct Link<'a> {
    /// `None` once it is closed.
    requests: Option<Sender>,
    /// The request that is being written, and how much of the latest request was written.
    request: Vec<u8>,
    written: usize,
    replies: Receiver,
    /// The bytes from `replies`, and how many of them are known to hold no line ending.
    received: Vec<u8>,
    searched: usize,
    output: LogPipe<'a>,
}

/// What a worker has sent.
pub(super) enum Received {
    Line(Vec<u8>),
    /// A line that is longer than [`MAX_LINE_BYTES`].
    TooLong,
    Closed,
}

/// The worker's standard output and standard error.
struct LogPipe<'a> {
    pipe: Receiver,
    is_open: bool,
    chunk: Vec<u8>,
    masker: Masker<'a>,
    /// The log of the current attempt. Without one, the output is discarded.
    log: Option<watch::Sender<Log>>,
}

impl<'a> Link<'a> {
    /// Opens the pipes, and also returns the worker's ends.
    pub(super) fn open(secrets: &'a Secrets) -> io::Result<(Self, Streams)> {
        let ((stdin, requests), (replies, stdout), (pipe, stderr)) = (io::pipe()?, pipe()?, pipe()?);
        let requests = Some(Sender::from_owned_fd(requests.into())?);
        let output =
            LogPipe { pipe, is_open: true, chunk: vec![0; CHUNK_BYTES], masker: Masker::new(secrets), log: None };
        let link =
            Self { requests, request: Vec::new(), written: 0, replies, received: Vec::new(), searched: 0, output };
        Ok((link, Streams { stdin: Some(stdin.into()), stdout, stderr }))
    }

    /// Sends the worker's output to the log of a new attempt.
    pub(super) fn begin(&mut self, log: watch::Sender<Log>) {
        (self.output.log, self.written) = (Some(log), 0);
    }

    /// Completes the attempt's log with all that the worker has printed so far.
    pub(super) fn end(&mut self) {
        let LogPipe { pipe, masker, log, .. } = &mut self.output;
        let rest = [masker.push(&read_available(pipe)).into_owned(), masker.flush()].concat();
        append(log.take().as_ref(), &rest);
    }

    /// Queues a request, which is written while [`next`](Self::next) is polled.
    pub(super) fn send(&mut self, request: Vec<u8>) {
        self.request = request;
    }

    pub(super) fn is_sending(&self) -> bool {
        !self.request.is_empty()
    }

    /// Whether the worker may have read any of the latest request. The kernel still counts a pipe's unread bytes after
    /// its reader has exited.
    pub(super) fn is_delivered(&self) -> bool {
        let unread = self.requests.as_ref().and_then(|requests| ioctl_fionread(requests).ok());
        self.written as u64 > unread.unwrap_or(0)
    }

    pub(super) fn close_requests(&mut self) {
        self.requests = None;
    }

    /// Waits for the worker's next line, and meanwhile writes the request and reads the log. This is cancel safe.
    pub(super) async fn next(&mut self) -> Received {
        loop {
            if let Some(received) = self.take_line() {
                return received;
            }
            self.received.reserve(CHUNK_BYTES);
            let rest = self.request.get(self.written..).filter(|rest| !rest.is_empty());
            let write = self.requests.as_mut().zip(rest).map(|(requests, rest)| requests.write(rest));
            tokio::select! {
                biased;
                Some(written) = OptionFuture::from(write) => {
                    let Ok(count) = written else { return Received::Closed };
                    self.written += count;
                    if self.written == self.request.len() {
                        self.request = Vec::new();
                    }
                }
                read = self.replies.read_buf(&mut self.received) => if !matches!(read, Ok(1..)) {
                    return Received::Closed;
                },
                () = self.output.read() => {}
            }
        }
    }

    /// The line that a worker sent before it exited.
    pub(super) fn last(&mut self) -> Received {
        self.received.extend(read_available(&self.replies));
        self.take_line().unwrap_or(Received::Closed)
    }

    /// Reads some of the log.
    pub(super) async fn read_log(&mut self) {
        self.output.read().await;
    }

    fn take_line(&mut self) -> Option<Received> {
        let found = self.received[self.searched..].iter().position(|byte| *byte == b'\n');
        self.searched = found.map_or(self.received.len(), |at| self.searched + at);
        if self.searched > MAX_LINE_BYTES {
            return Some(Received::TooLong);
        }
        found?;
        let line = self.received[..self.searched].to_vec();
        self.received.drain(..=std::mem::take(&mut self.searched));
        self.received.shrink_to(2 * CHUNK_BYTES);
        Some(Received::Line(line))
    }
}

impl LogPipe<'_> {
    /// Reads one chunk. Never returns once the pipe is closed.
    async fn read(&mut self) {
        if !self.is_open {
            return std::future::pending().await;
        }
        let count = self.pipe.read(&mut self.chunk).await.unwrap_or(0);
        self.is_open = count > 0;
        append(self.log.as_ref(), &self.masker.push(&self.chunk[..count]));
        if self.log.is_none() {
            self.masker.flush(); // nothing may be held back for the next attempt's log
        }
    }
}

fn append(log: Option<&watch::Sender<Log>>, bytes: &[u8]) {
    if let Some(log) = log.filter(|_| !bytes.is_empty()) {
        log.send_modify(|log| log.push(bytes));
    }
}

/// Reads what is in the pipe now, even if the runtime has not seen it become readable yet.
fn read_available(pipe: &Receiver) -> Vec<u8> {
    let mut bytes = vec![0; ioctl_fionread(pipe).ok().and_then(|count| usize::try_from(count).ok()).unwrap_or(0)];
    if !bytes.is_empty() {
        let count = rustix::io::read(pipe, &mut bytes[..]).unwrap_or(0);
        bytes.truncate(count);
    }
    bytes
}
