//! Samples the internal state of running processes: Raft progress, applied entries, replication status, lost foragers,
//! open attempts and queue lengths.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hasher};
use std::time::Duration;

use antfarm_model::MemberId;
use antfarm_queen::QueenHandle;
use antfarm_replication::{Redundancy, ReplicaStatus, term_of_record};
use antfarm_scheduler::State;
use antfarm_storage::{LogEngine, QueueLength};

use super::collector::RecordWriter;
use super::engine::SimulatedEngine;
use super::harness::Harness;
use crate::history::{AttemptName, Claim, ClosedBy, EntryId, Membership, OpenAttempt, Progress, What, identity};

/// The sampling interval.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Open attempts are recorded once in this many samples.
const OPEN_EVERY: usize = 10;

/// The maximum size of one read of a log.
const READ_BYTES: usize = 1 << 20;

/// Takes samples until the run ends.
pub(super) async fn sample_until_closed(harness: Harness) {
    let mut sampler = Sampler { records: harness.collector.writer("inside"), known: LastRecorded::default() };
    for sample_number in 0_usize.. {
        if !harness.is_open() {
            return;
        }
        for queen in harness.queens() {
            let number = queen.host.0;
            queen.with_queen(|handle, engine| sampler.sample_queen((number, queen.start_count()), handle, engine));
            if sample_number.is_multiple_of(OPEN_EVERY) {
                queen.with_queen(|handle, _| handle.read(|state| sampler.note_open(number, state)));
            }
        }
        for forager in harness.foragers() {
            if let Some(status) = forager.status() {
                sampler.note_queues(&forager.name, status.queues);
            }
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// The last recorded values, so that only changes are recorded.
#[derive(Default)]
struct LastRecorded {
    progress: BTreeMap<u16, Progress>,
    configuration: BTreeMap<u16, u64>,
    /// The term and matched index, by leader and follower.
    matched: BTreeMap<(u16, u16), (u64, u64)>,
    committed: BTreeMap<u16, EntryId>,
    applied: BTreeMap<u16, u64>,
    lost: BTreeSet<(u32, u64)>,
    /// The greatest length so far, by process and queue.
    longest: BTreeMap<(String, &'static str), usize>,
}

struct Sampler {
    records: RecordWriter,
    known: LastRecorded,
}

impl Sampler {
    fn sample_queen(&mut self, (queen, life): (u16, u32), handle: &QueenHandle, engine: &SimulatedEngine) {
        let status = handle.status();
        let leads = handle.leads();
        self.note_progress(queen, life, &status, leads);
        let roles = handle.redundancy();
        self.note_members(queen, &status, &roles);
        self.note_queues(&format!("queen-{queen}"), handle.queues());
        self.note_applied(queen, life, status.applied_index.0, engine);
        if leads {
            self.note_claims(identity(queen, roles.generation), life, &status, &roles, engine);
        }
        handle.read(|state| self.note_losses(state));
    }

    fn note_progress(&mut self, queen: u16, life: u32, status: &ReplicaStatus, leads: bool) {
        // Keep the highest commit index seen, because a new leader may report a lower one than its predecessor did.
        let before = self.known.progress.get(&queen).filter(|before| before.life == life);
        let committed = before.map_or(0, |before| before.committed).max(status.commit_index.0);
        let progress = Progress {
            queen,
            life,
            term: status.term,
            purged: Some(status.purged_index.0),
            snapshot: Some(status.snapshot_index.0),
            applied: status.applied_index.0,
            committed,
            // Omit a follower's last index, because its commit index may be ahead of its log.
            last: leads.then_some(status.last_index.0),
        };
        if self.known.progress.insert(queen, progress) != Some(progress) {
            self.records.write(What::Progress(progress));
        }
    }

    fn note_members(&mut self, queen: u16, status: &ReplicaStatus, roles: &Redundancy) {
        let index = status.configuration_index.0;
        // Skip a membership entry that is not yet applied, because it may still be truncated and replaced.
        if index > status.applied_index.0 || self.known.configuration.get(&queen) == Some(&index) {
            return;
        }
        let voters = status.members.iter().filter(|(_, member)| member.voter).map(|(id, _)| identity_in(roles, *id));
        let voters: BTreeSet<u16> = voters.collect();
        if !voters.is_empty() {
            self.known.configuration.insert(queen, index);
            self.records.write(What::Members { queen, membership: Membership { index, voters: vec![voters] } });
        }
    }

    /// Records each queue that has reached a new maximum length.
    fn note_queues(&mut self, process: &str, queues: impl IntoIterator<Item = QueueLength>) {
        for QueueLength { name, length, limit } in queues {
            let longest = self.known.longest.entry((process.to_owned(), name)).or_default();
            if length > *longest {
                *longest = length;
                let (process, queue) = (process.to_owned(), name.to_owned());
                self.records.write(What::Queue { process, queue, length: length as u64, limit: limit as u64 });
            }
        }
    }

    /// Records a digest of each entry applied since the last sample, except those that are already purged.
    fn note_applied(&mut self, queen: u16, life: u32, upto: u64, engine: &SimulatedEngine) {
        let known = self.known.applied.entry(queen).or_default();
        let mut next = (*known + 1).max(engine.bounds().first);
        *known = upto.max(*known);
        while next <= upto {
            let Ok(records) = engine.read(next, upto + 1, READ_BYTES) else { return };
            let Some(last) = records.last() else { return };
            next = last.index + 1;
            for record in records {
                let mut digest = DefaultHasher::new();
                digest.write(&record.payload);
                let (term, digest) = (term_of_record(&record.payload).unwrap_or(0), digest.finish());
                let digest = format!("{digest:016x}");
                self.records.write(What::Applied { queen, life, index: record.index, term, digest });
            }
        }
    }

    /// Records the followers' matched indexes and the commit index, as a leader reports them.
    fn note_claims(
        &mut self,
        leader: u16,
        life: u32,
        status: &ReplicaStatus,
        roles: &Redundancy,
        engine: &SimulatedEngine,
    ) {
        for (id, member) in status.members.iter().filter(|(id, _)| **id != status.member) {
            let Some(upto) = member.matched_index.map(|index| index.0) else { continue };
            let (queen, term) = (identity_in(roles, *id), status.term);
            if self.known.matched.insert((leader, queen), (term, upto)) != Some((term, upto)) {
                // Use start count 0, because the leader does not know which of the follower's processes sent the
                // acknowledgement.
                self.records.write(What::Claim { queen, life: 0, claim: Claim::Matched { term, upto } });
            }
        }
        let index = status.commit_index.0;
        let entry = engine.read(index, index + 1, READ_BYTES).ok().and_then(|records| records.into_iter().next());
        let Some(term) = entry.and_then(|entry| term_of_record(&entry.payload)) else { return };
        let upto = EntryId { index, term };
        if self.known.committed.insert(leader, upto) != Some(upto) {
            self.records.write(What::Claim { queen: leader, life, claim: Claim::Committed { upto } });
        }
    }

    fn note_losses(&mut self, state: &State) {
        for forager in state.foragers().filter(|forager| forager.lost) {
            if self.known.lost.insert((forager.no.0, forager.incarnation.0)) {
                let incarnation = forager.incarnation.0;
                self.records.write(What::Lost { forager: numbered(forager.no.0), incarnation });
            }
        }
    }

    /// Records the open attempts. Each closes at the latest when its forager's lease or disconnect grace expires.
    fn note_open(&mut self, queen: u16, state: &State) {
        let attempts = state.foragers().flat_map(|forager| {
            forager.attempts().map(move |(attempt, _)| OpenAttempt {
                attempt: AttemptName {
                    graph: format!("g{}", attempt.instance.graph),
                    node: format!("n{}", attempt.instance.node),
                    instance: attempt.instance.index,
                    fence: attempt.fence.0,
                },
                forager: forager.name.to_string(),
                closer: if forager.lost {
                    state.in_grace_since(forager.no).map(|_| ClosedBy::Timer)
                } else {
                    Some(ClosedBy::Lease)
                },
            })
        });
        let attempts = attempts.collect();
        self.records.write(What::Open { queen, applied: state.applied().index.0, attempts });
    }
}

/// The history's name for a forager that a queen identifies only by number.
pub(super) fn numbered(forager: u32) -> String {
    format!("forager number {forager}")
}

fn identity_in(roles: &Redundancy, id: MemberId) -> u16 {
    u16::try_from(id.0).map_or(u16::MAX, |member| identity(member, roles.members[&id].generation))
}
