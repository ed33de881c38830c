//! Carries a byte stream in the messages of a socket, at either end of a forager's tunnel.

use std::time::Duration;

use futures_util::{Sink, SinkExt as _, Stream, StreamExt as _};
use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream};
use tokio::time::timeout;

/// The size of each buffer, and the maximum size of a message.
pub const CHUNK_BYTES: usize = 16 << 10;

/// A tunnel is closed if a message cannot be written for this long. Its session has given up by then.
const WRITE_TIMEOUT: Duration = Duration::from_mins(1);

/// Copies between a socket and a stream, until either ends. `payload` returns the stream's bytes in a message.
pub async fn carry<M: From<Vec<u8>>, E>(
    socket: impl Sink<M> + Stream<Item = Result<M, E>>,
    stream: DuplexStream,
    payload: fn(&M) -> &[u8],
) {
    let ((mut sink, mut messages), (mut reader, mut writer)) = (socket.split(), tokio::io::split(stream));
    let inward = async {
        while let Some(Ok(message)) = messages.next().await {
            let _ = writer.write_all(payload(&message)).await; // `outward` ends too, after it has sent the last bytes
        }
    };
    let outward = async {
        let mut buffer = vec![0; CHUNK_BYTES];
        while let Ok(length @ 1..) = reader.read(&mut buffer).await {
            let Ok(Ok(())) = timeout(WRITE_TIMEOUT, sink.send(buffer[..length].to_vec().into())).await else { return };
        }
    };
    tokio::select! {
        biased;
        () = outward => {}
        () = inward => {}
    }
}
