//! Exchanges the messages about files with the leader: the store check, requests of downloads, and progress.

use std::collections::BTreeMap;
use std::time::Duration;

use antfarm_model::ContentDigest;
use antfarm_protocol::session::ToQueen;
use antfarm_protocol::{AttemptRef, BundleChunk, InputsPage, Transfers};
use tokio::sync::oneshot;

use super::sessions::Sessions;
use super::table::AttemptTable;
use crate::files::{Files, Request};

/// The interval between reports of progress. A download that takes less is never reported.
const REPORT_INTERVAL: Duration = Duration::from_secs(1);

/// The maximum number of errors in one report, so that it fits into a frame.
const MAX_REPORTED_ERRORS: usize = 256;

/// What the forager owes the leader about files, and the replies that downloads wait for.
#[derive(Default)]
pub(super) struct FileExchange {
    chunks: BTreeMap<(ContentDigest, u64), oneshot::Sender<BundleChunk>>,
    pages: BTreeMap<(AttemptRef, u64), oneshot::Sender<InputsPage>>,
    is_store_report_due: bool,
    /// When to report the transfers next, on the monotonic clock. `None` if there are none, and the leader knows that.
    transfers_due_at: Option<Duration>,
    /// Whether the latest report that was sent listed any transfer.
    has_listed_transfers: bool,
    /// The earliest time for the next report of requests to the store. It has no timer, since heartbeats wake the loop.
    requests_due_at: Duration,
}

impl FileExchange {
    /// Sends a download's request. If that fails, the download repeats it.
    pub(super) fn request(&mut self, request: Request, sessions: &Sessions) {
        self.chunks.retain(|_, reply| !reply.is_closed());
        self.pages.retain(|_, reply| !reply.is_closed());
        sessions.try_send_to_leader(match request {
            Request::Bundle(read, reply) => {
                self.chunks.insert((read.digest, read.offset), reply);
                ToQueen::ReadBundle(read)
            }
            Request::Inputs(read, reply) => {
                self.pages.insert((read.attempt, read.from), reply);
                ToQueen::ReadInputs(read)
            }
        });
    }

    pub(super) fn chunk_received(&mut self, chunk: BundleChunk) {
        if let Some(reply) = self.chunks.remove(&(chunk.digest, chunk.offset)) {
            let _ = reply.send(chunk); // the download may have been cancelled
        }
    }

    pub(super) fn page_received(&mut self, page: InputsPage) {
        if let Some(reply) = self.pages.remove(&(page.attempt, page.from)) {
            let _ = reply.send(page); // the download may have been cancelled
        }
    }

    /// Repeats all requests and reports, because a leader drops those from a forager that it has not registered.
    pub(super) fn registered(&mut self) {
        self.chunks.clear();
        self.pages.clear();
        self.report_store();
        self.report_transfers_by(Duration::ZERO);
    }

    pub(super) fn report_store(&mut self) {
        self.is_store_report_due = true;
    }

    /// Reports the transfers by this time, so that the leader stops the timeout of an attempt that is uploading.
    pub(super) fn report_transfers_by(&mut self, at: Duration) {
        self.transfers_due_at = Some(self.transfers_due_at.map_or(at, |due_at| due_at.min(at)));
    }

    pub(super) fn due_in(&self, monotonic: Duration) -> Option<Duration> {
        self.transfers_due_at.map(|at| at.saturating_sub(monotonic))
    }

    /// Sends the reports that are due. One that cannot be sent now is sent in a later iteration.
    pub(super) fn send_reports(&mut self, files: &Files, table: &AttemptTable, sessions: &Sessions, now: Duration) {
        if self.is_store_report_due {
            // Without a result yet, the first check asks for a report again.
            self.is_store_report_due = files.store_report().is_some_and(|report| !sessions.try_send_to_leader(report));
        }
        if self.requests_due_at <= now {
            self.requests_due_at = now + REPORT_INTERVAL;
            files.store_requests().report(|requests| sessions.try_send_to_leader(requests));
        }
        match self.transfers_due_at {
            Some(due_at) if due_at <= now => self.send_transfers(table, sessions, now),
            None if table.may_have_transfers() => self.transfers_due_at = Some(now + REPORT_INTERVAL),
            Some(_) | None => {}
        }
    }

    fn send_transfers(&mut self, table: &AttemptTable, sessions: &Sessions, now: Duration) {
        let mut transfers = table.transfers();
        for transfer in transfers.iter_mut().filter(|transfer| transfer.error.is_some()).skip(MAX_REPORTED_ERRORS) {
            transfer.error = None;
        }
        let has_any = !transfers.is_empty();
        if (has_any || self.has_listed_transfers) && sessions.try_send_to_leader(Transfers { transfers }) {
            self.has_listed_transfers = has_any;
        }
        self.transfers_due_at =
            (table.may_have_transfers() || self.has_listed_transfers).then(|| now + REPORT_INTERVAL);
    }
}
