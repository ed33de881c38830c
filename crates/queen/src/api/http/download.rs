//! Streams users' bytes as an attachment that no browser renders, and that never looks complete after an error.

use std::fmt::Write as _;
use std::io;
use std::time::Duration;

use axum::body::Body;
use axum::http::header;
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use futures_util::{StreamExt, stream};
use tokio::sync::mpsc;

use super::problem::Problem;
use crate::api::Api;

/// Maximum number of concurrent downloads from one queen. Each holds a listing and a few blocks in memory.
pub(crate) const MAX_DOWNLOADS: usize = 16;

/// A download is aborted if the client takes longer than this for one chunk. There is no limit on its total time.
const SEND_TIMEOUT: Duration = Duration::from_mins(1);

const CHUNK_BYTES: usize = 256 << 10;

/// Number of chunks buffered for the client. They are all that a stalled connection keeps in memory.
const CHUNKS_AHEAD: usize = 2;

/// Receives the body of a download, and passes it to the connection in chunks.
pub(crate) struct Sink {
    api: Api,
    sender: mpsc::Sender<Message>,
    chunk: Vec<u8>,
}

enum Message {
    Chunk(Bytes),
    /// The body is complete. If the channel closes without this message, the response breaks off.
    End,
    Failed(Problem),
}

impl Api {
    /// Responds with what `write` sends to its sink, as a file called `name`. An error within the first chunk becomes
    /// the response. A later one closes the connection before the body is complete.
    pub(crate) async fn download<F: Future<Output = Result<(), Problem>> + Send + 'static>(
        &self,
        name: &str,
        length: Option<u64>,
        write: impl FnOnce(Sink) -> F,
    ) -> Result<Response, Problem> {
        let permit = self.downloads.clone().try_acquire_owned().map_err(|_| {
            Problem::overloaded(format!("this queen already sends {MAX_DOWNLOADS} downloads: try again when one ends"))
        })?;
        let (sender, mut messages) = mpsc::channel(CHUNKS_AHEAD);
        let writing = write(Sink { api: self.clone(), sender: sender.clone(), chunk: Vec::new() });
        self.shared.env.spawn(async move {
            let written = tokio::select! {
                biased;
                () = sender.closed() => Ok(()),
                written = writing => written,
            };
            drop(permit);
            if let Err(problem) = written {
                tracing::warn!(cause = ?problem.detail, "download failed");
                let _ = sender.try_send(Message::Failed(problem)); // closing the channel also breaks the response
            }
        });
        let first = messages.recv().await;
        if let Some(Message::Failed(problem)) = first {
            return Err(problem);
        }
        let messages =
            stream::iter([first]).chain(stream::poll_fn(move |context| messages.poll_recv(context).map(Some)));
        let body = messages.scan((), |(), message| {
            std::future::ready(match message {
                Some(Message::Chunk(chunk)) => Some(Ok(chunk)),
                Some(Message::End) => None,
                Some(Message::Failed(_)) | None => Some(Err(io::Error::other("the download failed"))),
            })
        });
        let headers = [
            (header::CONTENT_TYPE, "application/octet-stream"),
            (header::CONTENT_DISPOSITION, &attachment(name)),
            (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
            (header::CONTENT_SECURITY_POLICY, "sandbox; default-src 'none'"),
            (header::CACHE_CONTROL, "no-store"),
        ];
        let length = length.map(|length| [(header::CONTENT_LENGTH, length)]);
        Ok((headers, length, Body::from_stream(body)).into_response())
    }
}

impl Sink {
    /// Appends bytes to the body. Fails if the client has stalled, or its token is no longer valid.
    pub(crate) async fn write(&mut self, mut bytes: &[u8]) -> Result<(), Problem> {
        while let Some((filling, rest)) = bytes.split_at_checked(CHUNK_BYTES - self.chunk.len()) {
            self.chunk.extend_from_slice(filling);
            let chunk = std::mem::take(&mut self.chunk);
            self.send(Message::Chunk(chunk.into())).await?;
            bytes = rest;
        }
        self.chunk.extend_from_slice(bytes);
        Ok(())
    }

    /// Completes the body.
    pub(crate) async fn finish(mut self) -> Result<(), Problem> {
        let chunk = std::mem::take(&mut self.chunk);
        self.send(Message::Chunk(chunk.into())).await?;
        let _ = self.send(Message::End).await; // with a Content-Length, the connection stops reading before this
        Ok(())
    }

    async fn send(&self, message: Message) -> Result<(), Problem> {
        self.api.check_caller()?;
        let sent = self.sender.send_timeout(message, SEND_TIMEOUT).await;
        sent.map_err(|_| Problem::bad_request("the client stopped reading"))
    }
}

/// The RFC 6266 `Content-Disposition` for a file name. Control characters, path separators and the characters that
/// change the direction of text are replaced, so that the name is saved as it is displayed.
fn attachment(name: &str) -> String {
    let is_plain = |character: char| character.is_ascii_alphanumeric() || "-._".contains(character);
    let is_misleading = |character: char| {
        character.is_control()
            || matches!(character, '/' | '\\' | '\u{61c}' | '\u{200e}' | '\u{200f}')
            || matches!(character, '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
    };
    let ascii = name.replace(|character| !is_plain(character), "_");
    let mut value = format!("attachment; filename=\"{ascii}\"; filename*=UTF-8''");
    for byte in name.replace(is_misleading, "_").bytes() {
        if is_plain(byte.into()) {
            value.push(byte.into());
        } else {
            let _ = write!(value, "%{byte:02X}"); // writing to a String cannot fail
        }
    }
    value
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_name_cannot_add_parameters_or_headers_or_name_a_directory() {
        for (name, ascii, encoded) in [
            ("model-1.json", "model-1.json", "model-1.json"),
            ("a\"; filename=\"b", "a___filename__b", "a%22%3B%20filename%3D%22b"),
            ("a\r\nx: y", "a__x__y", "a__x%3A%20y"),
            ("..\\é%\u{202e}gpj.exe", "..____gpj.exe", ".._%C3%A9%25_gpj.exe"),
        ] {
            assert_eq!(attachment(name), format!("attachment; filename=\"{ascii}\"; filename*=UTF-8''{encoded}"));
        }
    }
}
