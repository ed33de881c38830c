//! Lets the next entries carry a new commit index, instead of sending it in a request of its own.
//!
//! openraft sends an empty request as soon as an entry commits. It would compete with the work that the commit causes
//! on the leader, and the next entry would wait for its round trip. Only the followers' `apply` waits for the index.

use std::time::Duration;

use futures_util::{Stream, StreamExt, stream};
use openraft::raft::AppendEntriesRequest;
use tokio::time::{Instant, timeout_at};

use crate::types::Types;

type Request = AppendEntriesRequest<Types>;

/// How long an empty request waits for entries.
const MAX_DELAY: Duration = Duration::from_millis(2);

/// Replaces each empty request with its successor, if that arrives within `MAX_DELAY`. The last request of a stream,
/// such as a probe, is not delayed.
///
/// openraft takes a response as the acknowledgement of all requests that were read so far. That holds only if the
/// caller reads no request while it waits for a response.
pub(super) fn merge_empty(requests: impl Stream<Item = Request> + Unpin) -> impl Stream<Item = Request> {
    stream::unfold(requests.fuse(), |mut requests| async move {
        let mut request = requests.next().await?;
        let deadline = Instant::now() + MAX_DELAY;
        while request.entries.is_empty()
            && let Ok(Some(next)) = timeout_at(deadline, requests.next()).await
        {
            request = next;
        }
        Some((request, requests))
    })
}

#[cfg(test)]
mod tests {
    use openraft::EntryPayload;

    use super::*;
    use crate::types::{RaftEntry, Vote, log_id};

    /// Takes the time in ms, the commit index and the number of entries of each request, and returns those sent.
    async fn sent(requests: &[(u64, u64, usize)]) -> Vec<(u128, u64, usize)> {
        let began = Instant::now();
        let requests = stream::iter(requests).then(async |&(at, commit, entries)| {
            tokio::time::sleep_until(began + Duration::from_millis(at)).await;
            let entries = vec![RaftEntry { log_id: log_id(1, 9), payload: EntryPayload::Blank }; entries];
            let leader_commit = Some(log_id(1, commit));
            Request { vote: Vote::new_committed(1, 1), prev_log_id: None, leader_commit, entries }
        });
        let describe =
            |it: Request| (began.elapsed().as_millis(), it.leader_commit.map_or(0, |id| id.index), it.entries.len());
        merge_empty(Box::pin(requests)).map(describe).collect().await
    }

    #[tokio::test(start_paused = true)]
    async fn a_commit_index_waits_briefly_for_entries_and_entries_never_wait() {
        assert_eq!(sent(&[(0, 1, 0), (1, 1, 1), (1, 1, 2)]).await, [(1, 1, 1), (1, 1, 2)]);
        assert_eq!(sent(&[(0, 1, 0), (1, 2, 0), (50, 2, 1)]).await, [(2, 2, 0), (50, 2, 1)]);
        assert_eq!(sent(&[(0, 1, 0)]).await, [(0, 1, 0)]);
    }
}
