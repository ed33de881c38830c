//! Captures what a program writes, with secrets masked before anything is kept.

use std::io;
use std::os::fd::OwnedFd;

use tokio::io::AsyncReadExt;
use tokio::net::unix::pipe::Receiver;

use super::mask::{Masker, Secrets};
use crate::executor::Log;
use crate::keeper::descriptors::DESCRIPTORS;

/// Most programs write less.
const FIRST_CHUNK_BYTES: usize = 1 << 10;

/// What is read at a time of one that writes much.
const CHUNK_BYTES: usize = 16 << 10;

/// The keeper's ends of a program's standard output and standard error.
pub(super) struct Pipes {
    stdout: Option<Receiver>,
    stderr: Receiver,
}

impl Pipes {
    /// Also returns the program's ends. With `merged`, both lead to the log through one pipe, which keeps their order.
    pub(super) fn open(merged: bool) -> io::Result<(Self, [OwnedFd; DESCRIPTORS])> {
        let (stderr, err) = pipe()?;
        if merged {
            return Ok((Self { stdout: None, stderr }, [err.try_clone()?, err]));
        }
        let (stdout, out) = pipe()?;
        Ok((Self { stdout: Some(stdout), stderr }, [out, err]))
    }

    /// Reads to the end, also beyond the limits, so that a full pipe does not block the program.
    pub(super) async fn read(self, secrets: &Secrets, output: &mut Output, log: &Log) {
        let stdout = async {
            if let Some(stdout) = self.stdout {
                read(stdout, secrets, |bytes| output.push(bytes)).await;
            }
        };
        tokio::join!(stdout, read(self.stderr, secrets, |bytes| log.push(bytes)));
    }
}

/// A program's standard output. Of one that exceeds the limit, the end is kept for the log.
pub(super) struct Output {
    bytes: Vec<u8>,
    tail: Log,
    limit: usize,
    /// It wrote more than `limit`.
    pub(super) too_large: bool,
}

impl Output {
    pub(super) fn new(limit: usize) -> Self {
        Self { bytes: Vec::new(), tail: Log::default(), limit, too_large: false }
    }

    fn push(&mut self, bytes: &[u8]) {
        self.too_large |= self.bytes.len() + bytes.len() > self.limit;
        if self.too_large {
            self.tail.push(&std::mem::take(&mut self.bytes));
            self.tail.push(bytes);
        } else {
            self.bytes.extend_from_slice(bytes);
        }
    }

    pub(super) fn into_bytes(self) -> Vec<u8> {
        if self.too_large { self.tail.bytes() } else { self.bytes }
    }
}

fn pipe() -> io::Result<(Receiver, OwnedFd)> {
    let (reads, writes) = io::pipe()?;
    Ok((Receiver::from_owned_fd(reads.into())?, writes.into()))
}

async fn read(mut pipe: Receiver, secrets: &Secrets, mut take: impl FnMut(&[u8])) {
    let mut masker = Masker::new(secrets);
    let mut chunk = vec![0; FIRST_CHUNK_BYTES];
    while let Ok(count @ 1..) = pipe.read(&mut chunk).await {
        take(&masker.push(&chunk[..count]));
        if count == chunk.len() {
            chunk.resize(CHUNK_BYTES, 0);
        }
    }
    take(&masker.finish());
}
