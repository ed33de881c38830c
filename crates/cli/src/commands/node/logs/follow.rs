//! `antfarm node logs --follow`: polls by offset, so any queen can serve the next request and nothing is printed twice.

use std::time::Duration;

use antfarm_client::api::{AttemptState, InstanceState, LogState};
use antfarm_client::views::{Attempt, AttemptList, LogChunkView};
use antfarm_client::{Client, ClientError};
use tokio::time::{Instant, sleep};

use super::{Logs, NodePath, older_count, print_json, warn};
use crate::console::Console;
use crate::exit::{Exit, Stop};

const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// How long to wait for the forager of a closed or superseded attempt; long enough for a failover or a forager reload.
const FORAGER_TIMEOUT: Duration = Duration::from_secs(10);

pub(super) async fn run(logs: &Logs, client: &Client, console: &Console) -> anyhow::Result<Exit> {
    let mut follower = Follower { client, console, path: &logs.node, is_mid_line: false, notice: "" };
    let (mut first_fence, mut is_complete) = (None, true);
    loop {
        // `poll` reads the state before the attempts, so a final state guarantees that the list has every attempt.
        let (state, page) = follower.poll().await?;
        if first_fence.is_none() {
            first_fence = logs.select(&page)?;
        }
        let next = first_fence.and_then(|fence| page.attempts.iter().position(|attempt| attempt.fence >= fence));
        if let Some(at) = next {
            let attempt = &page.attempts[at];
            let number = older_count(&page) + at + 1;
            console.info(&format!("attempt {number} (fencing token {}) on {}", attempt.fence, attempt.forager));
            is_complete &= follower.print_attempt(attempt).await?;
            first_fence = Some(attempt.fence + 1);
        } else if is_final(state) {
            console.info(&format!("{} ended: {state}", logs.node.node));
            return Ok(if is_complete { Exit::Done } else { Exit::Refused });
        } else {
            let is_undecided = state == InstanceState::NeedsDecision;
            follower.notify(if is_undecided { "waiting for `antfarm node decide`" } else { "waiting for an attempt" });
            console.ensure_open()?;
            sleep(POLL_INTERVAL).await;
        }
    }
}

fn is_final(state: InstanceState) -> bool {
    use InstanceState::{Cancelled, Expired, Failed, Skipped, Succeeded};
    matches!(state, Succeeded | Failed | Expired | Cancelled | Skipped)
}

struct Follower<'a> {
    client: &'a Client,
    console: &'a Console,
    path: &'a NodePath,
    is_mid_line: bool,
    /// The last "waiting" notice, kept so that it is not printed twice in a row.
    notice: &'static str,
}

impl Follower<'_> {
    async fn poll(&self) -> anyhow::Result<(InstanceState, AttemptList)> {
        let NodePath { graph, node } = self.path;
        let mut explained = self.client.explain(graph, node).await;
        if explained.as_ref().is_err_and(ClientError::is_not_found)
            && let Some((name, _)) = node.split_once('[')
        {
            // A `for_each` node has no instances until its list is known.
            let whole = self.client.show_node(graph, name).await?;
            if whole.instances.is_none() && whole.state() == InstanceState::Waiting {
                return Ok((InstanceState::Waiting, AttemptList::default()));
            }
            explained = self.client.explain(graph, node).await;
        }
        let state = explained?.state();
        Ok((state, self.client.list_attempts(graph, node).await?))
    }

    /// Prints one attempt's log to its end. Returns false if part of the log is missing, because neither the forager
    /// nor the store provides it, or the attempt is no longer recorded.
    async fn print_attempt(&mut self, attempt: &Attempt) -> anyhow::Result<bool> {
        let NodePath { graph, node } = self.path;
        let (mut offset, mut reached_at) = (0, Instant::now());
        let (mut is_closed, mut is_superseded) = (attempt.state() != AttemptState::Open, false);
        let mut incomplete = false;
        let problem = loop {
            let Some(chunk) = self.read(attempt.fence, offset).await? else {
                break Some(format!("the attempt with fencing token {} is no longer recorded", attempt.fence));
            };
            self.print(attempt.fence, &chunk)?;
            (offset, incomplete) = (chunk.next_offset, chunk.incomplete);
            let state = chunk.state();
            if state != LogState::Unreachable {
                reached_at = Instant::now();
                if chunk.more {
                    continue;
                }
                // Do not wait for a closed attempt's log to end: if its program still runs, its forager was declared
                // lost and is stopping it.
                if state == LogState::Ended || is_closed {
                    chunk.detail.inspect(|detail| self.console.info(detail));
                    break None;
                }
            } else if chunk.more {
                continue; // the rest of a checkpoint
            } else if (is_closed || is_superseded) && reached_at.elapsed() >= FORAGER_TIMEOUT {
                break chunk.detail;
            }
            sleep(POLL_INTERVAL).await;
            let attempts = self.client.list_attempts(graph, node).await?.attempts;
            is_closed = !attempts.iter().any(|one| one.fence == attempt.fence && one.state() == AttemptState::Open);
            is_superseded = attempts.iter().any(|one| one.fence > attempt.fence);
        };
        if std::mem::take(&mut self.is_mid_line) {
            self.console.print_verbatim("\n")?;
        }
        self.notice = "";
        if incomplete {
            warn(self.console, LogChunkView::INCOMPLETE);
        }
        Ok(problem.inspect(|problem| warn(self.console, problem)).is_none())
    }

    /// Reads the log chunk at `offset`. Returns `None` if the attempt is no longer in the instance's history.
    async fn read(&self, fence: u64, offset: u64) -> anyhow::Result<Option<LogChunkView>> {
        let NodePath { graph, node } = self.path;
        match self.client.log_chunk(graph, node, fence, offset).await {
            Err(error) if error.is_not_found() => {
                if self.client.list_attempts(graph, node).await?.attempts.iter().any(|attempt| attempt.fence == fence) {
                    return Err(Stop::refused("--follow needs queens newer than 0.1.0".to_owned()));
                }
                Ok(None)
            }
            other => Ok(Some(other?)),
        }
    }

    fn print(&mut self, fence: u64, chunk: &LogChunkView) -> anyhow::Result<()> {
        let log = chunk.marked_bytes();
        if log.is_empty() {
            return Ok(());
        }
        if self.console.json() {
            print_json(self.console, self.path, fence, &log, chunk.incomplete)?;
        } else {
            self.is_mid_line = !log.ends_with(b"\n");
            self.console.print_bytes(&log)?;
        }
        Ok(self.console.ensure_open()?)
    }

    fn notify(&mut self, notice: &'static str) {
        if std::mem::replace(&mut self.notice, notice) != notice {
            self.console.info(notice);
        }
    }
}
