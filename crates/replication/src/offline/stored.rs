//! Replays a stopped replica's snapshot and log.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use antfarm_env::Net;
use antfarm_model::{FeatureLevel, LogIndex, MemberId, Name};
use antfarm_scheduler::{Command, Entry, Position, State};
use antfarm_storage::{Fact, Record};
use futures_util::future::{BoxFuture, join_all};
use openraft::EntryPayload;

use super::{OfflineError, PeerState, Store};
use crate::bad_entry::{Applying, BadEntry};
use crate::codec::{self, Kind};
use crate::health::stored_divergence;
use crate::identity::Identity;
use crate::member::Member;
use crate::raft_id::RaftId;
use crate::record::{decode_entry, decode_log_id, invalid, may_be_newer};
use crate::snapshot;
use crate::transport::survey;
use crate::types::{Membership, Payload, RaftEntry};

/// The log is read in batches of this size.
const BATCH_BYTES: usize = 4 << 20;

/// The state and membership recovered from a stopped replica's data.
#[derive(Debug)]
pub struct Stored {
    /// The state after the last entry in the log, committed or not.
    pub state: State,
    /// The last entry known to be committed. Later entries may be committed too.
    pub committed: LogIndex,
    /// The members in the latest configuration.
    pub members: BTreeMap<MemberId, Member>,
    /// The voters among `members`.
    pub voters: BTreeSet<MemberId>,
    identity: Identity,
}

impl Stored {
    /// The name of the cluster.
    pub fn cluster(&self) -> &Name {
        &self.identity.cluster
    }

    /// The member that the data belongs to.
    pub fn member(&self) -> MemberId {
        self.identity.id.member()
    }

    /// Checks which other members are running. `peers` is the network that the replica would use, and `tcp` is that
    /// network without TLS.
    pub fn survey<'a>(&'a self, tcp: &'a Net, peers: &'a Net) -> BoxFuture<'a, BTreeMap<MemberId, PeerState>> {
        Box::pin(async move {
            let uid = self.state.cluster_uid().map(|uid| uid.bits);
            let others = self.members.iter().filter(|(id, _)| **id != self.member());
            let requests = others.map(async |(id, at)| (*id, survey(tcp, peers, &self.identity, uid, &at.raft).await));
            join_all(requests).await.into_iter().collect()
        })
    }
}

impl Store {
    /// Loads the latest snapshot and applies the whole log, including entries not known to be committed, because they
    /// may have been acknowledged to a client.
    pub fn read(&self) -> Result<Stored, OfflineError> {
        self.read_until(LogIndex(u64::MAX))
    }

    /// Like [`Store::read`], but applies only the entries before `until`.
    #[doc(hidden)]
    pub fn read_until(&self, until: LogIndex) -> Result<Stored, OfflineError> {
        let identity = self.identity()?;
        let (mut state, mut membership) = (State::new(0), Membership::default());
        let mut first = 0;
        if let Some(file) = self.files.latest()? {
            membership = snapshot::open(&self.files, &file)?.0.last_membership.membership().clone();
            state = snapshot::read_state(&self.files, &file, None)?.0;
            first = state.applied().index.0 + 1;
        }
        if until.0 < first.max(1) {
            return Err(OfflineError::InSnapshot(LogIndex(first.max(1))));
        }
        let mut committed = state.applied().index;
        if let Some(bytes) = self.engine.fact(Fact::Committed) {
            committed = committed.max(LogIndex(decode_log_id(&bytes)?.index));
        }
        for batch in self.records(first, until.0) {
            for Record { index, payload } in batch? {
                let bad = |error: io::Error| BadEntry {
                    index: LogIndex(index),
                    cause: error.to_string(),
                    needs_upgrade: may_be_newer(&payload),
                };
                replay(&mut state, &mut membership, decode_entry(index, &payload).map_err(bad)?)?;
            }
        }
        let members: BTreeMap<_, _> =
            membership.nodes().map(|(id, member)| (RaftId(*id).member(), member.addresses())).collect();
        if members.is_empty() {
            return Err(OfflineError::Empty);
        }
        let (voters, committed) = (
            membership.voter_ids().map(|id| RaftId(id).member()).collect(),
            committed.min(LogIndex(self.engine.bounds().next().saturating_sub(1)).max(state.applied().index)),
        );
        Ok(Stored { state, committed, members, voters, identity })
    }

    fn identity(&self) -> Result<Identity, OfflineError> {
        let bytes = self.engine.fact(Fact::Identity).ok_or(OfflineError::Empty)?;
        Ok(codec::decode(Kind::Identity, &bytes).map_err(invalid)?)
    }

    /// Reads the entries from index `next` on, in batches.
    pub(super) fn batches(&self, next: u64) -> impl Iterator<Item = io::Result<Vec<RaftEntry>>> + Send + '_ {
        let decode = |record: &Record| decode_entry(record.index, &record.payload);
        self.records(next, u64::MAX).map(move |batch| batch?.iter().map(decode).collect())
    }

    /// Calls `visit` for each entry from index `from` on, without applying it. An entry has no commands if it starts a
    /// term or changes the members, and is `None` if it cannot be decoded.
    #[doc(hidden)]
    pub fn visit_from(&self, from: LogIndex, mut visit: impl FnMut(Position, Option<&[Command]>)) -> io::Result<()> {
        for batch in self.records(from.0, u64::MAX) {
            for Record { index, payload } in batch? {
                let entry = decode_entry(index, &payload).ok();
                let term = entry.as_ref().map_or(0, |entry| entry.log_id.leader_id.term);
                let commands = entry.and_then(|entry| match entry.payload {
                    EntryPayload::Normal(Payload(bytes)) => Entry::decode(&bytes).ok().map(|entry| entry.commands),
                    EntryPayload::Blank | EntryPayload::Membership(_) => Some(Vec::new()),
                });
                visit(Position { index: LogIndex(index), term }, commands.as_deref());
            }
        }
        Ok(())
    }

    /// The log index at which this replica's state was found to differ from the majority's, if it ever was.
    #[doc(hidden)]
    pub fn diverged_at(&self) -> Option<LogIndex> {
        stored_divergence(&*self.engine).map(LogIndex)
    }

    fn records(&self, mut next: u64, to: u64) -> impl Iterator<Item = io::Result<Vec<Record>>> + Send + '_ {
        std::iter::from_fn(move || {
            let records = match self.engine.read(next, to, BATCH_BYTES) {
                Ok(records) => records,
                Err(error) => return Some(Err(io::Error::other(error))),
            };
            next = records.last()?.index + 1;
            Some(Ok(records))
        })
    }
}

fn replay(state: &mut State, membership: &mut Membership, entry: RaftEntry) -> Result<(), OfflineError> {
    let (applied, position) =
        (state.applied(), Position { index: LogIndex(entry.log_id.index), term: entry.log_id.leader_id.term });
    // The entry at index 0 is the initial configuration, which a new `State` counts as already applied.
    let is_initial = position.index.0 == 0;
    if !is_initial && (position.index.0 != applied.index.0 + 1 || position.term < applied.term) {
        let text = format!("log entry {} does not follow entry {}: a file is missing", position.index, applied.index);
        return Err(invalid(text).into());
    }
    match entry.payload {
        EntryPayload::Membership(next) => {
            let before = std::mem::replace(membership, next);
            let gone = before.nodes().map(|(id, _)| *id).filter(|id| membership.get_node(id).is_none());
            if !is_initial {
                state.skip_membership(position, gone.map(MemberId));
            }
        }
        EntryPayload::Blank | EntryPayload::Normal(_) if is_initial => {}
        EntryPayload::Blank => state.skip(position),
        EntryPayload::Normal(Payload(bytes)) => {
            let applying = Applying::begin(position.index);
            state.apply(position, &applying.decode(&bytes, FeatureLevel::LATEST)?);
        }
    }
    Ok(())
}
