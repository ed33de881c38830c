//! The state that all threads of a run share: the cluster, the submitted graphs, the phase and the history recorder.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU8, AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use antfarm_testkit::Answer;
use tokio::sync::watch;

use super::cluster::Cluster;
use crate::history::{Call, Document, GraphShown, Phase, RecordWriter, Recorder, What};
use crate::random::Random;
use crate::work::{RequestOutcome, Submitted, request};

/// The clients' request timeout. It exceeds the 1.2 s for which a queen waits for a leader before returning an error.
pub(super) const TIMEOUT: Duration = Duration::from_millis(2_500);

/// The state that all threads of a run share.
pub(super) struct Harness<'a> {
    pub(super) cluster: &'a Cluster,
    pub(super) recorder: &'a Recorder,
    /// The log index from which all queens show the current voters; `u64::MAX` during a membership change.
    ///
    /// A queen shows the voters of the last entry that it has appended, which may be ahead of its applied index.
    pub(super) voters_stable_from: AtomicU64,
    /// Tracks busy operators: each holds a receiver while it has requests in flight.
    pub(super) working: watch::Sender<()>,
    ops: AtomicU64,
    phase: AtomicU8,
    submitted: Mutex<Submitted>,
    with_files: Mutex<BTreeMap<String, Vec<Document>>>,
}

impl<'a> Harness<'a> {
    pub(super) fn new(cluster: &'a Cluster, recorder: &'a Recorder) -> Self {
        let (ops, phase, submitted) = (AtomicU64::new(0), AtomicU8::new(Phase::Calm as u8), Mutex::default());
        Self {
            cluster,
            recorder,
            voters_stable_from: AtomicU64::new(0),
            working: watch::Sender::new(()),
            ops,
            phase,
            submitted,
            with_files: Mutex::default(),
        }
    }

    /// Starts a phase of the run and records it.
    pub(super) fn enter(&self, phase: Phase, records: &mut RecordWriter<'_>) {
        self.phase.store(phase as u8, Ordering::Release);
        records.write(What::Phase { phase });
    }

    /// Whether clients should keep submitting work.
    pub(super) fn has_work(&self) -> bool {
        self.phase.load(Ordering::Acquire) < Phase::Healed as u8
    }

    /// Whether the run is still before `Phase::Closing`.
    pub(super) fn is_open(&self) -> bool {
        self.phase.load(Ordering::Acquire) < Phase::Closing as u8
    }

    /// The graphs submitted so far.
    pub(super) fn submitted(&self) -> MutexGuard<'_, Submitted> {
        self.submitted.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The documents that were sent for each workflow with files.
    pub(super) fn with_files(&self) -> MutexGuard<'_, BTreeMap<String, Vec<Document>>> {
        self.with_files.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The id of a random queen that is currently a member.
    pub(super) fn any_queen(&self, random: &mut Random) -> u16 {
        let queens = self.cluster.queens();
        queens[random.pick(queens.len()).unwrap_or(0)]
    }

    /// Records that a call is about to be sent, and returns its operation number.
    pub(super) fn invoke(&self, records: &mut RecordWriter<'_>, queen: u16, call: &Call) -> u64 {
        let op = self.ops.fetch_add(1, Ordering::Relaxed);
        records.write(What::Invoke { op, queen, call: call.clone() });
        op
    }

    /// Sends a request to a queen, and records its invocation and outcome in the history.
    pub(super) fn call_queen(&self, records: &mut RecordWriter<'_>, queen: u16, call: &Call) -> RequestOutcome {
        let life = self.cluster.start_count(queen);
        let op = self.invoke(records, queen, call);
        let answer = self.send(queen, call);
        let life = Some(life).filter(|life| *life == self.cluster.start_count(queen));
        match answer {
            Ok(answer) if answer.status < 500 => self.answered(records, op, life, &answer, call),
            Ok(answer) => {
                records.write(What::Info { op, why: format!("status {}: {}", answer.status, answer.body) });
                RequestOutcome::Unknown
            }
            Err(error) => {
                records.write(What::Info { op, why: format!("{error:#}") });
                RequestOutcome::Unknown
            }
        }
    }

    fn answered(
        &self,
        records: &mut RecordWriter<'_>,
        op: u64,
        life: Option<u32>,
        answer: &Answer,
        call: &Call,
    ) -> RequestOutcome {
        let index = answer.headers.get("antfarm-index").and_then(|index| index.parse().ok()).unwrap_or(0);
        let status = answer.status;
        if status >= 300 {
            records.write(What::Fail { op, status, index, problem: answer.problem().unwrap_or_default() });
            return RequestOutcome::Refused;
        }
        let graph = answer.json().ok().as_ref().and_then(GraphShown::read);
        let acknowledged = graph.clone();
        records.write(What::Ok { op, status, index, life, graph });
        if let (Call::Submit { .. }, Some(graph)) = (call, acknowledged) {
            self.submitted().acknowledged.insert(graph.id);
        }
        RequestOutcome::Done
    }

    fn send(&self, queen: u16, call: &Call) -> anyhow::Result<Answer> {
        let http = self.cluster.http(queen).within(TIMEOUT);
        match request(call, &self.cluster.ledger) {
            (path, Some(body)) => http.post(&path, &body.to_string()),
            (path, None) => http.get(&path),
        }
    }
}
