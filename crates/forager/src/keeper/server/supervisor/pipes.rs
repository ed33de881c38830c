//! Captures a program's standard output and standard error, and masks secrets before anything is stored.

use std::io;
use std::os::fd::OwnedFd;

use antfarm_model::OutputFormat;
use rustix::fs::{OFlags, fcntl_setfl};
use tokio::io::AsyncReadExt;
use tokio::net::unix::pipe::Receiver;
use tokio::sync::watch;

use super::MAX_OUTPUT_BYTES;
use super::mask::{Masker, Secrets, StreamEnd};
use crate::attempt::Log;
use crate::keeper::descriptors::Streams;

/// The initial read size, which is enough for most programs.
const FIRST_CHUNK_BYTES: usize = 1 << 10;

/// The read size once a program has filled the initial buffer.
pub(super) const CHUNK_BYTES: usize = 16 << 10;

/// How far unmasked JSON output may exceed the output limit, since masking can make it shorter.
const MAX_MASKED_BYTES: usize = 1 << 20;

/// The keeper's ends of a program's standard output and standard error.
pub(super) struct Pipes {
    stdout: Option<Receiver>,
    stderr: Receiver,
}

impl Pipes {
    /// Opens the pipes, and also returns the program's ends. With `merged`, both streams go to the log through one
    /// pipe, which preserves their order.
    pub(super) fn open(merged: bool) -> io::Result<(Self, Streams)> {
        let (stderr, err) = pipe()?;
        if merged {
            return Ok((Self { stdout: None, stderr }, Streams { stdin: None, stdout: err.try_clone()?, stderr: err }));
        }
        let (stdout, out) = pipe()?;
        Ok((Self { stdout: Some(stdout), stderr }, Streams { stdin: None, stdout: out, stderr: err }))
    }

    /// Reads both pipes until they close, even after the size limits are reached, so that a full pipe does not block
    /// the program.
    pub(super) async fn read(self, secrets: &Secrets, output: &mut Output<'_>, log: &watch::Sender<Log>) {
        let stdout = async {
            if let Some(stdout) = self.stdout {
                read(stdout, |bytes| output.push(bytes)).await;
            }
        };
        let stderr = async {
            let mut masker = Masker::new(secrets);
            let append = |masked: &[u8]| log.send_modify(|log| log.push(masked));
            read(self.stderr, |bytes| append(&masker.push(bytes))).await;
            append(&masker.finish(StreamEnd::MaybeCut));
        };
        tokio::join!(stdout, stderr);
    }
}

/// A program's standard output. If it exceeds the limit, only its end is kept, for the log.
pub(super) struct Output<'a> {
    secrets: &'a Secrets,
    masker: Masker<'a>,
    bytes: Vec<u8>,
    /// The unmasked JSON output. It is masked again when complete, in a way that keeps the JSON valid.
    unmasked: Option<Vec<u8>>,
    tail: Log,
    limit: usize,
    too_large: bool,
}

/// The masked standard output of a program that has ended.
pub(super) struct Captured {
    pub(super) bytes: Vec<u8>,
    /// Whether the output exceeded the limit, so that `bytes` holds only its end.
    pub(super) too_large: bool,
    /// Whether masking changed the output.
    pub(super) masked: bool,
}

impl<'a> Output<'a> {
    pub(super) fn new(limit: u64, format: OutputFormat, secrets: &'a Secrets) -> Self {
        let limit = usize::try_from(limit).unwrap_or(MAX_OUTPUT_BYTES).min(MAX_OUTPUT_BYTES);
        let unmasked = (format == OutputFormat::Json && !secrets.is_empty()).then(Vec::new);
        let (masker, tail) = (Masker::new(secrets), Log::default());
        Self { secrets, masker, bytes: Vec::new(), unmasked, tail, limit, too_large: false }
    }

    pub(super) fn finish(mut self, end: StreamEnd) -> Captured {
        let rest = self.masker.finish(end);
        self.keep(&rest);
        let masked = self.masker.has_masked();
        let unmasked = self.unmasked.take().filter(|_| masked && end == StreamEnd::Complete);
        if let Some(json) = unmasked.and_then(|unmasked| self.secrets.mask_json(&unmasked)) {
            self.bytes.clear();
            self.keep(&json);
        }
        Captured { bytes: if self.too_large { self.tail.end() } else { self.bytes }, too_large: self.too_large, masked }
    }

    pub(super) fn push(&mut self, bytes: &[u8]) {
        if let Some(unmasked) = &mut self.unmasked {
            unmasked.extend_from_slice(bytes);
            self.too_large |= unmasked.len() > self.limit + MAX_MASKED_BYTES;
        }
        let safe = self.masker.push(bytes);
        self.keep(&safe);
    }

    fn keep(&mut self, bytes: &[u8]) {
        self.too_large |= self.bytes.len() + bytes.len() > self.limit;
        if self.too_large {
            self.unmasked = None;
            self.tail.push(&std::mem::take(&mut self.bytes));
            self.tail.push(bytes);
        } else {
            self.bytes.extend_from_slice(bytes);
        }
    }
}

pub(super) fn pipe() -> io::Result<(Receiver, OwnedFd)> {
    let (reads, writes) = io::pipe()?;
    fcntl_setfl(&reads, OFlags::NONBLOCK)?;
    Ok((Receiver::from_owned_fd_unchecked(reads.into())?, writes.into()))
}

async fn read(mut pipe: Receiver, mut take: impl FnMut(&[u8])) {
    let mut chunk = vec![0; FIRST_CHUNK_BYTES];
    while let Ok(count @ 1..) = pipe.read(&mut chunk).await {
        take(&chunk[..count]);
        if count == chunk.len() {
            chunk.resize(CHUNK_BYTES, 0);
        }
    }
}
