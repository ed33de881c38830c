//! Requests chunks of bundles and pages of inputs from the leader, and repeats a request that gets no reply.

use std::time::Duration;

use antfarm_protocol::{BundleChunk, BundleRead, InputsPage, InputsRead};
use tokio::sync::{Semaphore, mpsc, oneshot};

use super::FilesEvent;

/// The wait for a reply doubles between these bounds, so that repeated requests do not fill a slow connection.
const MIN_REPLY_TIMEOUT: Duration = Duration::from_secs(2);
const MAX_REPLY_TIMEOUT: Duration = Duration::from_secs(16);

/// The maximum number of unanswered requests. They share a session's queue with replies to log reads.
const MAX_REQUESTS: usize = 16;

/// A request for the leader, with the channel for its reply. Dropping the channel makes the transfer repeat the request.
#[derive(Debug)]
pub(crate) enum Request {
    Bundle(BundleRead, oneshot::Sender<BundleChunk>),
    Inputs(InputsRead, oneshot::Sender<InputsPage>),
}

/// The leader, as transfers reach it through the event loop. A request ends only with a reply or by being dropped.
pub(super) struct Leader {
    events: mpsc::Sender<FilesEvent>,
    requests: Semaphore,
}

impl Leader {
    pub(super) fn new(events: mpsc::Sender<FilesEvent>) -> Self {
        Self { events, requests: Semaphore::new(MAX_REQUESTS) }
    }

    pub(super) async fn bundle_chunk(&self, read: BundleRead) -> BundleChunk {
        self.ask(|reply| Request::Bundle(read, reply)).await
    }

    pub(super) async fn inputs_page(&self, read: InputsRead) -> InputsPage {
        self.ask(|reply| Request::Inputs(read, reply)).await
    }

    async fn ask<T>(&self, request: impl Fn(oneshot::Sender<T>) -> Request) -> T {
        let mut timeout = MIN_REPLY_TIMEOUT;
        loop {
            let _permit = self.requests.acquire().await;
            let (reply, replied) = oneshot::channel();
            if self.events.send(FilesEvent::Request(request(reply))).await.is_err() {
                return std::future::pending().await; // the event loop has exited, which cancels the transfer
            }
            match tokio::time::timeout(timeout, replied).await {
                Ok(Ok(reply)) => return reply,
                Ok(Err(_)) => timeout = MIN_REPLY_TIMEOUT,
                Err(_) => timeout = MAX_REPLY_TIMEOUT.min(2 * timeout),
            }
        }
    }
}
