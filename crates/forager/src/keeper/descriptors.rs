//! Passes file descriptors from the keeper to a sentry, along with a message.

use std::collections::VecDeque;
use std::io::{self, IoSlice, IoSliceMut, Read, Write};
use std::mem::MaybeUninit;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::os::unix::net::UnixStream;

use rustix::net::{
    RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags, SendAncillaryBuffer, SendAncillaryMessage, SendFlags,
    recvmsg, sendmsg,
};

/// The maximum number of descriptors per message.
const DESCRIPTORS: usize = 3;

/// A program's ends of the pipes for its standard streams.
pub(super) struct Streams {
    /// Only a worker has a pipe here.
    pub(super) stdin: Option<OwnedFd>,
    pub(super) stdout: OwnedFd,
    pub(super) stderr: OwnedFd,
}

/// Sends the start of a frame with descriptors attached, and returns the number of bytes sent. The descriptors are
/// duplicated, so the caller may close its own.
pub(super) fn send_with(socket: impl AsFd, frame: &[u8], streams: &Streams) -> io::Result<usize> {
    let descriptors: Vec<_> =
        [&streams.stdout, &streams.stderr].into_iter().chain(&streams.stdin).map(AsFd::as_fd).collect();
    let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(DESCRIPTORS))];
    let mut ancillary = SendAncillaryBuffer::new(&mut space);
    assert!(ancillary.push(SendAncillaryMessage::ScmRights(&descriptors)), "the buffer is sized for the descriptors");
    Ok(sendmsg(socket, &[IoSlice::new(frame)], &mut ancillary, SendFlags::NOSIGNAL)?)
}

/// A sentry's end of its connection to the keeper. Reads do not block.
pub(super) struct Control {
    stream: UnixStream,
    /// The received descriptors, in order.
    received_descriptors: VecDeque<OwnedFd>,
}

impl Control {
    pub(super) fn new(stream: UnixStream) -> Self {
        Self { stream, received_descriptors: VecDeque::new() }
    }

    /// Takes the descriptors that arrived with the last frame.
    pub(super) fn descriptors(&mut self) -> Option<Streams> {
        let mut received = self.received_descriptors.drain(..);
        Some(Streams { stdout: received.next()?, stderr: received.next()?, stdin: received.next() })
    }

    pub(super) fn write_all(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.stream.write_all(bytes)
    }
}

impl Read for Control {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(DESCRIPTORS))];
        let mut ancillary = RecvAncillaryBuffer::new(&mut space);
        let received = recvmsg(
            &self.stream,
            &mut [IoSliceMut::new(buffer)],
            &mut ancillary,
            RecvFlags::CMSG_CLOEXEC | RecvFlags::DONTWAIT,
        )?;
        for message in ancillary.drain() {
            if let RecvAncillaryMessage::ScmRights(descriptors) = message {
                self.received_descriptors.extend(descriptors);
            }
        }
        Ok(received.bytes)
    }
}

impl AsFd for Control {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.stream.as_fd()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn descriptors_arrive_with_the_bytes_they_were_sent_with() {
        let (ours, theirs) = UnixStream::pair().expect("a pair of sockets");
        let (mut reads, writes) = io::pipe().expect("a pipe");
        let streams =
            Streams { stdin: None, stdout: writes.try_clone().expect("a copy").into(), stderr: writes.into() };
        let sent = send_with(&ours, b"take these", &streams).expect("there is room");
        drop(streams);
        let mut control = Control::new(theirs);
        let mut bytes = [0; 32];
        assert_eq!(control.read(&mut bytes).expect("data arrived"), sent);
        let Streams { stdout, stderr, .. } = control.descriptors().expect("two descriptors arrived");
        for descriptor in [stdout, stderr] {
            std::fs::File::from(descriptor).write_all(b"!").expect("it is the pipe");
        }
        let mut written = String::new();
        reads.read_to_string(&mut written).expect("nobody else has the other end");
        assert_eq!(written, "!!");
        assert!(control.descriptors().is_none(), "descriptors are returned once");
    }
}
