//! Converts between openraft's RPC types and the wire types.

use std::io;

use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, TransferLeaderError, TransferLeaderRequest, TransferLeaderResponse,
    VoteRequest, VoteResponse,
};

use crate::record::{decode_entry, encode_entry, invalid};
use crate::transport::wire::{
    AppendResponseV1, AppendV1, TransferResponseV1, TransferV1, VoteRequestV1, VoteResponseV1,
};
use crate::types::{LogId, Types, Vote};

pub(super) fn append_to_wire(request: &AppendEntriesRequest<Types>) -> io::Result<AppendV1> {
    let request = AppendV1 {
        vote: request.vote.into(),
        previous: request.prev_log_id.map(Into::into),
        committed: commit_within_term(request.vote, request.leader_commit).map(Into::into),
        first_index: request.entries.first().map_or(0, |entry| entry.log_id.index),
        entries: request.entries.iter().map(encode_entry).collect(),
    };
    check_consecutive(&request)?;
    Ok(request)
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
/// A closed replication stream may still be reading the log during a purge. It then gets the entries that follow the
/// purged range instead of the requested entries. Release builds of openraft do not check for this, so the follower's
/// log would get a gap. Both sender and receiver check, because the peer may be an older build without the check.
fn check_consecutive(request: &AppendV1) -> io::Result<()> {
    let expected = request.previous.map_or(0, |previous| u128::from(LogId::from(previous).index) + 1);
    if request.entries.is_empty() || u128::from(request.first_index) == expected {
        return Ok(());
    }
    Err(invalid(format!("a batch of entries starts at index {} instead of {expected}", request.first_index)))
}

/// Drops a commit index from a later term than the request's own.
///
/// openraft's replication task checks that it still leads and then reads the commit index. If its thread stalls in
/// between while the member is deposed and re-elected, the request pairs old entries with the new commit index, and a
/// follower still in the old term would apply entries that were overwritten. A leader publishes only commit indexes of
/// its own term, so comparing terms finds every such request. Both sender and receiver check, because the peer may be
/// an older build without the check.
fn commit_within_term(vote: Vote, commit: Option<LogId>) -> Option<LogId> {
    commit.filter(|commit| commit.leader_id.term <= vote.leader_id.term)
}

pub(super) fn append_response_to_wire(answer: &AppendEntriesResponse<Types>) -> AppendResponseV1 {
    match answer {
        AppendEntriesResponse::Success => AppendResponseV1::Success,
        AppendEntriesResponse::PartialSuccess(upto) => AppendResponseV1::PartialSuccess(upto.map(Into::into)),
        AppendEntriesResponse::Conflict => AppendResponseV1::Conflict,
        AppendEntriesResponse::HigherVote(vote) => AppendResponseV1::HigherVote((*vote).into()),
    }
}

pub(super) fn append_response_from_wire(answer: AppendResponseV1) -> AppendEntriesResponse<Types> {
    match answer {
        AppendResponseV1::Success => AppendEntriesResponse::Success,
        AppendResponseV1::PartialSuccess(upto) => AppendEntriesResponse::PartialSuccess(upto.map(Into::into)),
        AppendResponseV1::Conflict => AppendEntriesResponse::Conflict,
        AppendResponseV1::HigherVote(vote) => AppendEntriesResponse::HigherVote(vote.into()),
    }
}

pub(super) fn vote_to_wire(request: &VoteRequest<Types>) -> VoteRequestV1 {
    VoteRequestV1 {
        vote: request.vote.into(),
        last: request.last_log_id.map(Into::into),
        leadership_transfer: request.leadership_transfer,
    }
}

pub(super) fn vote_from_wire(request: VoteRequestV1) -> VoteRequest<Types> {
    VoteRequest {
        vote: request.vote.into(),
        last_log_id: request.last.map(Into::into),
        leadership_transfer: request.leadership_transfer,
    }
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

    #[test]
    fn a_batch_that_does_not_follow_its_previous_entry_is_neither_sent_nor_accepted() {
        let batch = |previous: Option<u64>, first| AppendEntriesRequest {
            vote: Vote::new_committed(5, 1),
            prev_log_id: previous.map(|index| log_id(5, index)),
            leader_commit: None,
            entries: vec![RaftEntry { log_id: log_id(5, first), payload: EntryPayload::Blank }],
        };
        for (previous, next) in [(None, 0), (Some(10), 11)] {
            let sent = append_to_wire(&batch(previous, next)).expect("the batch is consecutive");
            assert_eq!(append_from_wire(&sent).expect("the batch is consecutive").entries[0].log_id.index, next);
            for first_index in [10, 12, 500, u64::MAX] {
                let message = format!("a batch of entries starts at index {first_index} instead of {next}");
                let sending = append_to_wire(&batch(previous, first_index));
                assert_eq!(sending.expect_err("it is not sent").to_string(), message);
                let receiving = append_from_wire(&AppendV1 { first_index, ..sent.clone() });
                assert_eq!(receiving.expect_err("it is not accepted").to_string(), message);
            }
        }
    }

    #[test]
    fn a_commit_index_from_a_term_after_the_leaders_is_dropped_from_sent_and_received_appends() {
        for (term, is_kept) in [(4, true), (5, true), (6, false)] {
            let commit = log_id(term, 9);
            let expected = is_kept.then_some(commit);
            let sent = append_to_wire(&AppendEntriesRequest {
                vote: Vote::new_committed(5, 1),
                prev_log_id: Some(log_id(5, 10)),
                leader_commit: Some(commit),
                entries: Vec::new(),
            })
            .expect("the request is valid");
            assert_eq!(sent.committed.map(LogId::from), expected, "sent, term {term}");
            let unchecked = AppendV1 { committed: Some(commit.into()), ..sent };
            let received = append_from_wire(&unchecked).expect("the request is valid");
            assert_eq!(received.leader_commit, expected, "received, term {term}");
        }
    }
}
