//! Reads a response from blocking code, and shows the progress.

use std::io::{self, BufRead, Read};
use std::time::Instant;

use antfarm_client::{ClientError, FileStream};
use bytes::{Buf, Bytes};
use tokio::runtime::Handle;

use crate::console::Console;
use crate::interrupts::Interrupts;
use crate::output::words;

/// The error message after Ctrl-C.
pub(super) const INTERRUPTED: &str = "interrupted; the files that were written are complete";

/// A response as a blocking reader. Use it inside [`tokio::task::block_in_place`].
pub(super) struct Body<'a, 'c> {
    stream: FileStream,
    chunk: Bytes,
    meter: &'a mut Meter<'c>,
    interrupts: &'a Interrupts,
    broken: Option<Broken>,
}

/// Why a response could not be read to its end.
pub(super) enum Broken {
    /// The connection failed, or the queen ended the response early.
    Stream(String),
    /// The user pressed Ctrl-C.
    Interrupted,
}

/// The progress of a download.
pub(super) struct Meter<'c> {
    console: &'c Console,
    name: String,
    /// The bytes received, which include an archive's headers.
    pub(super) done: u64,
    total: u64,
    drawn_at: Instant,
}

impl<'a, 'c> Body<'a, 'c> {
    pub(super) fn new(stream: FileStream, meter: &'a mut Meter<'c>, interrupts: &'a Interrupts) -> Self {
        Self { stream, chunk: Bytes::new(), meter, interrupts, broken: None }
    }

    /// The cause of a failed read, if there was one.
    pub(super) fn into_broken(self) -> Option<Broken> {
        self.broken
    }

    async fn next_chunk(&mut self) -> Result<Option<Bytes>, Broken> {
        tokio::select! {
            biased;
            () = self.interrupts.reach(1) => Err(Broken::Interrupted),
            chunk = self.stream.next_chunk() => chunk.map_err(|error| {
                Broken::Stream(if let ClientError::NoLeader(why) = error { why } else { error.to_string() })
            }),
        }
    }
}

impl BufRead for Body<'_, '_> {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        while self.chunk.is_empty() && self.broken.is_none() {
            match Handle::current().block_on(self.next_chunk()) {
                Ok(Some(chunk)) => self.chunk = chunk,
                Ok(None) => break,
                Err(broken) => self.broken = Some(broken),
            }
            self.meter.advance(self.chunk.len());
        }
        if self.broken.is_some() { Err(io::ErrorKind::ConnectionAborted.into()) } else { Ok(&self.chunk) }
    }

    fn consume(&mut self, bytes: usize) {
        self.chunk.advance(bytes);
    }
}

impl Read for Body<'_, '_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let bytes = self.fill_buf()?.read(buffer)?;
        self.consume(bytes);
        Ok(bytes)
    }
}

impl<'c> Meter<'c> {
    pub(super) fn new(console: &'c Console, name: String, total: u64) -> Self {
        let meter = Self { console, name, done: 0, total, drawn_at: Instant::now() };
        if console.is_terminal() {
            console.progress(&meter.line(true));
        }
        meter
    }

    fn advance(&mut self, bytes: usize) {
        self.done += bytes as u64;
        if self.drawn_at.elapsed() >= self.console.progress_every() {
            self.drawn_at = Instant::now();
            self.console.progress(&self.line(self.console.shows_bar()));
        }
    }

    fn line(&self, with_bar: bool) -> String {
        let done = self.done.min(self.total);
        let bar = if with_bar { words::bar(done, self.total) } else { String::new() };
        format!("{bar}{}: {} of {}", self.name, words::bytes(done), words::bytes(self.total))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_progress_line_never_exceeds_the_total() {
        let console = Console::new(false, true);
        let mut meter = Meter::new(&console, "g/n".to_owned(), 4 << 20);
        meter.advance(1 << 20);
        assert_eq!(meter.line(true), "[######------------------] g/n: 1.0 MiB of 4.0 MiB");
        meter.advance(4 << 20);
        assert_eq!(meter.line(false), "g/n: 4.0 MiB of 4.0 MiB");
    }
}
