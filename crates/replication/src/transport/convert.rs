//! Converts between openraft's RPC types and the wire types.

use std::io;

use openraft::raft::{
    AppendEntriesRequest, AppendError, AppendResult, TransferLeaderError, TransferLeaderRequest,
    TransferLeaderResponse, VoteRequest, VoteResponse,
};

use crate::record::{decode_entry, encode_entry, invalid};
use crate::transport::wire::{
    AppendResponseV1, AppendV1, TransferResponseV1, TransferV1, VoteRequestV1, VoteResponseV1,
};
use crate::types::{LogId, Types, Vote};

pub(super) fn append_to_wire(request: &AppendEntriesRequest<Types>) -> AppendV1 {
    AppendV1 {
        vote: request.vote.into(),
        previous: request.prev_log_id.map(Into::into),
        committed: request.leader_commit.map(Into::into),
        first_index: request.entries.first().map_or(0, |entry| entry.log_id.index),
        entries: request.entries.iter().map(encode_entry).collect(),
    }
}

pub(super) fn append_from_wire(request: &AppendV1) -> io::Result<AppendEntriesRequest<Types>> {
    check_consecutive(request)?;
    let entries = (request.first_index..).zip(&request.entries).map(|(index, bytes)| decode_entry(index, bytes));
    Ok(AppendEntriesRequest {
        vote: request.vote.into(),
        prev_log_id: request.previous.map(Into::into),
        leader_commit: commit_within_term(request.vote.into(), request.committed.map(Into::into)),
        entries: entries.collect::<io::Result<_>>()?,
    })
}

/// Refuses a batch whose first entry does not directly follow the entry named in `request.previous`.
///
/// Releases up to 0.2.0 use an openraft whose closed replication streams may still read the log during a purge, and
/// then get the entries after the purged range. Not all of those releases check what they send, and release builds of
/// openraft would append such a batch and leave a gap in the log.
fn check_consecutive(request: &AppendV1) -> io::Result<()> {
    let expected = request.previous.map_or(0, |previous| u128::from(LogId::from(previous).index) + 1);
    if request.entries.is_empty() || u128::from(request.first_index) == expected {
        return Ok(());
    }
    Err(invalid(format!("a batch of entries starts at index {} instead of {expected}", request.first_index)))
}

/// Drops a commit index from a later term than the request's own.
///
/// Releases up to 0.2.0 use an openraft that checks that it still leads and only then reads the commit index. If the
/// member is deposed and re-elected in between, the request pairs old entries with the new commit index, and a follower
/// still in the old term would apply entries that were overwritten. Not all of those releases check what they send. A
/// leader publishes only commit indexes of its own term, so comparing terms finds every such request.
fn commit_within_term(vote: Vote, commit: Option<LogId>) -> Option<LogId> {
    commit.filter(|commit| commit.leader_id.term <= vote.leader_id.term)
}

/// A follower accepts a request as a whole, so a success needs no log id.
pub(super) fn append_response_to_wire(answer: &AppendResult<Types>) -> AppendResponseV1 {
    match answer {
        Ok(_) => AppendResponseV1::Success,
        Err(AppendError::Conflict { .. }) => AppendResponseV1::Conflict,
        Err(AppendError::HigherVote(vote)) => AppendResponseV1::HigherVote((*vote).into()),
    }
}

/// Returns `None` if `answer` cannot be a response to `request`.
pub(super) fn append_response_from_wire(
    request: &AppendEntriesRequest<Types>,
    answer: AppendResponseV1,
) -> Option<AppendResult<Types>> {
    let previous = request.prev_log_id;
    let last = request.entries.last().map(|entry| entry.log_id).or(previous);
    match answer {
        AppendResponseV1::Success => Some(Ok(last)),
        AppendResponseV1::PartialSuccess(upto) => {
            let upto = upto.map(Into::into);
            (previous..=last).contains(&upto).then_some(Ok(upto))
        }
        AppendResponseV1::Conflict => Some(Err(AppendError::Conflict { log_id: previous?, hint: None })),
        AppendResponseV1::HigherVote(vote) => Some(Err(AppendError::HigherVote(vote.into()))),
    }
}

pub(super) fn vote_to_wire(request: &VoteRequest<Types>) -> VoteRequestV1 {
    VoteRequestV1 {
        vote: request.vote.into(),
        last: request.last_log_id.map(Into::into),
        leadership_transfer: request.leadership_transfer_from.is_some(),
    }
}

pub(super) fn vote_from_wire(request: VoteRequestV1) -> VoteRequest<Types> {
    VoteRequest::new(request.vote.into(), request.last.map(Into::into))
}

pub(super) fn vote_response_to_wire(answer: &VoteResponse<Types>) -> VoteResponseV1 {
    VoteResponseV1 { vote: answer.vote.into(), granted: answer.vote_granted, last: answer.last_log_id.map(Into::into) }
}

pub(super) fn vote_response_from_wire(answer: VoteResponseV1) -> VoteResponse<Types> {
    VoteResponse { vote: answer.vote.into(), vote_granted: answer.granted, last_log_id: answer.last.map(Into::into) }
}

pub(super) fn transfer_to_wire(request: &TransferLeaderRequest<Types>) -> TransferV1 {
    TransferV1 {
        from: (*request.from_leader()).into(),
        to: *request.to_node_id(),
        last: request.last_log_id().copied().map(Into::into),
    }
}

pub(super) fn transfer_from_wire(request: TransferV1) -> TransferLeaderRequest<Types> {
    TransferLeaderRequest::new(request.from.into(), request.to, request.last.map(Into::into))
}

pub(super) fn transfer_response_to_wire(answer: &TransferLeaderResponse<Types>) -> TransferResponseV1 {
    match answer {
        Ok(()) => TransferResponseV1::Accepted,
        Err(TransferLeaderError::VoteChanged { expected, actual }) => {
            TransferResponseV1::VoteChanged { expected: (*expected).into(), actual: (*actual).into() }
        }
        Err(TransferLeaderError::LogNotFlushed { expected, actual }) => {
            TransferResponseV1::LogNotFlushed { expected: expected.map(Into::into), actual: actual.map(Into::into) }
        }
    }
}

pub(super) fn transfer_response_from_wire(answer: TransferResponseV1) -> TransferLeaderResponse<Types> {
    match answer {
        TransferResponseV1::Accepted => Ok(()),
        TransferResponseV1::VoteChanged { expected, actual } => {
            Err(TransferLeaderError::VoteChanged { expected: expected.into(), actual: actual.into() })
        }
        TransferResponseV1::LogNotFlushed { expected, actual } => Err(TransferLeaderError::LogNotFlushed {
            expected: expected.map(Into::into),
            actual: actual.map(Into::into),
        }),
    }
}

#[cfg(test)]
mod tests {
    use openraft::EntryPayload;

    use super::*;
    use crate::types::{RaftEntry, log_id};

    fn batch(previous: Option<u64>, first: u64) -> AppendEntriesRequest<Types> {
        AppendEntriesRequest {
            vote: Vote::new_committed(5, 1),
            prev_log_id: previous.map(|index| log_id(5, index)),
            leader_commit: None,
            entries: vec![RaftEntry { log_id: log_id(5, first), payload: EntryPayload::Blank }],
        }
    }

    #[test]
    fn a_batch_that_does_not_follow_its_previous_entry_is_refused() {
        for (previous, next) in [(None, 0), (Some(10), 11)] {
            let receive = |first| append_from_wire(&append_to_wire(&batch(previous, first)));
            assert_eq!(receive(next).expect("the batch is consecutive").entries[0].log_id.index, next);
            for first in [10, 12, 500, u64::MAX] {
                let message = format!("a batch of entries starts at index {first} instead of {next}");
                assert_eq!(receive(first).expect_err("it is not accepted").to_string(), message);
            }
        }
    }

    #[test]
    fn a_received_commit_index_from_a_term_after_the_leaders_is_dropped() {
        for (term, is_kept) in [(4, true), (5, true), (6, false)] {
            let commit = log_id(term, 9);
            let sent = append_to_wire(&AppendEntriesRequest { leader_commit: Some(commit), ..batch(Some(10), 11) });
            let received = append_from_wire(&sent).expect("the request is valid");
            assert_eq!(received.leader_commit, is_kept.then_some(commit), "term {term}");
        }
    }

    #[test]
    fn a_response_acknowledges_only_what_its_request_held() {
        use AppendResponseV1::{Conflict, PartialSuccess, Success};
        let (request, at) = (batch(Some(10), 11), |index| Some(log_id(5, index)));
        let heartbeat = AppendEntriesRequest { entries: Vec::new(), ..batch(Some(10), 11) };
        assert_eq!(append_response_from_wire(&request, Success), Some(Ok(at(11))));
        assert_eq!(append_response_from_wire(&heartbeat, Success), Some(Ok(at(10))));
        let partial = |index| append_response_from_wire(&request, PartialSuccess(at(index).map(Into::into)));
        assert_eq!([9, 10, 12].map(partial), [None, Some(Ok(at(10))), None]);
        let conflict = AppendError::Conflict { log_id: log_id(5, 10), hint: None };
        assert_eq!(append_response_from_wire(&request, Conflict), Some(Err(conflict)));
        assert_eq!(append_response_from_wire(&batch(None, 0), Conflict), None);
    }
}
