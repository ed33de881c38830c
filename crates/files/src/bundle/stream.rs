//! The bytes of a received archive, decompressed if necessary, and never more of them than the reader allows.

use std::cell::Cell;
use std::io::{self, Read};

use flate2::bufread::GzDecoder;

const GZIP_MAGIC: &[u8] = b"\x1f\x8b";

/// The maximum number of concatenated gzip streams. Each costs a new decoder, even if it is empty.
const MAX_GZIP_MEMBERS: usize = 16_384;

/// What the reader shares with a [`Stream`] while the tar parser owns that.
#[derive(Default)]
pub(super) struct Meter {
    /// The number of bytes that were read.
    pub(super) position: Cell<u64>,
    /// The position past which reads fail.
    pub(super) limit: Cell<u64>,
    /// Whether a read has failed because of the limit.
    pub(super) is_exceeded: Cell<bool>,
    /// Whether a read has found the end of the input.
    pub(super) is_at_end: Cell<bool>,
}

pub(super) struct Stream<'a> {
    source: Source<'a>,
    meter: &'a Meter,
}

enum Source<'a> {
    Plain(&'a [u8]),
    Gzip { decoder: Box<GzDecoder<&'a [u8]>>, members: usize },
}

impl<'a> Stream<'a> {
    pub(super) fn new(input: &'a [u8], meter: &'a Meter) -> Self {
        let gzip = || Source::Gzip { decoder: Box::new(GzDecoder::new(input)), members: 1 };
        Self { source: if is_gzip(input) { gzip() } else { Source::Plain(input) }, meter }
    }
}

pub(super) fn is_gzip(input: &[u8]) -> bool {
    input.starts_with(GZIP_MAGIC)
}

impl Read for Stream<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if buffer.is_empty() {
            return Ok(0);
        }
        let Meter { position, limit, is_exceeded, is_at_end } = self.meter;
        let read = self.source.read(buffer)?;
        position.set(position.get() + read as u64);
        is_at_end.set(read == 0);
        is_exceeded.set(position.get() > limit.get());
        if is_exceeded.get() { Err(io::ErrorKind::FileTooLarge.into()) } else { Ok(read) }
    }
}

impl Read for Source<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        match self {
            Self::Plain(rest) => rest.read(buffer),
            Self::Gzip { decoder, members } => loop {
                let read = decoder.read(buffer)?;
                let rest = *decoder.get_ref();
                // When bsdtar writes to a pipe, it pads the compressed stream with zeros.
                if read > 0 || rest.iter().all(|byte| *byte == 0) {
                    return Ok(read);
                }
                if *members == MAX_GZIP_MEMBERS {
                    return Err(io::Error::other(format!("it has more than {MAX_GZIP_MEMBERS} gzip members")));
                }
                (**decoder, *members) = (GzDecoder::new(rest), *members + 1);
            },
        }
    }
}
