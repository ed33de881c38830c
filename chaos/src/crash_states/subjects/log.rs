//! Workloads for log engines: appends, votes, facts, truncations and purges, singly and in groups, with restarts.

use std::sync::mpsc::{Receiver, channel};
use std::time::Duration;

use antfarm_storage::{Fact, LogEngine, MemoryEngine, OnDurable, QueuedEngine, Record, StorageError};
use bytes::Bytes;

use crate::crash_states::contents::{self, Contents};
use crate::crash_states::operation::Operation;
use crate::crash_states::recorder::Recorder;
use crate::crash_states::subjects::payload;

/// The timeout for an acknowledgement. It is far longer than any disk needs.
const TIMEOUT: Duration = Duration::from_mins(1);

/// One call to a log engine.
#[derive(Debug, Clone)]
pub(crate) enum Call {
    /// Appends records of these sizes.
    Append(Vec<usize>),
    /// Truncates this many records from the end.
    Truncate(u64),
    /// Purges this many records from the start.
    Purge(u64),
    Vote,
    Fact(Fact),
}

/// Calls that are queued together before any is awaited.
type Group = Vec<Call>;

/// A sequence of engine calls. Each inner list is one process lifetime, after which the engine is reopened.
pub(crate) type Workload = Vec<Vec<Group>>;

/// A workload that uses every engine operation, with records that fit in a sector, span several pages, or are stored in
/// pieces.
pub(crate) fn varied() -> Workload {
    use Call::{Append, Fact as SaveFact, Purge, Truncate, Vote};
    let single = |sizes: &[usize]| vec![Append(sizes.to_vec())];
    vec![
        vec![
            vec![SaveFact(Fact::Identity)],
            vec![Vote],
            single(&[40]),
            single(&[0, 700, 5000]),
            vec![Vote, Append(vec![120]), Append(vec![30, 30])],
            vec![SaveFact(Fact::Committed)],
            vec![Truncate(2), Append(vec![333])],
            vec![Vote],
        ],
        vec![
            single(&[1000, 9000]),
            vec![SaveFact(Fact::Purged), Purge(3)],
            vec![
                Append(vec![1]),
                Append(vec![2]),
                Append(vec![3]),
                SaveFact(Fact::Committed),
                Vote,
                Append(vec![600; 3]),
            ],
            vec![SaveFact(Fact::PeerDisk(7))],
            vec![Truncate(4)],
            single(&[200]),
        ],
        vec![
            vec![Vote, Append(vec![64; 6]), Purge(5), Append(vec![4090])],
            vec![Truncate(100)],
            single(&[77, 78]),
            vec![Purge(4)],
            vec![Vote],
            single(&[500]),
        ],
    ]
}

/// A workload that appends and purges enough large records for files to fill up and be reused.
pub(crate) fn long() -> Workload {
    const LARGE: usize = 30_000;
    let process_calls = |number: usize| {
        let group = |turn: usize| match turn % 5 {
            0 => vec![Call::Append(vec![LARGE, 100, LARGE])],
            1 => vec![Call::Append(vec![2 * LARGE]), Call::Vote],
            2 => vec![Call::Append(vec![LARGE]), Call::Truncate(2), Call::Append(vec![5, 5])],
            3 => vec![Call::Append(vec![LARGE + turn * 777])],
            _ => vec![Call::Fact(Fact::Committed), Call::Purge(4)],
        };
        (0..10 + number).map(group).collect()
    };
    (0..3).map(process_calls).collect()
}

/// A workload that keeps replacing one large record, so that a restart finds recent segments without live data.
pub(crate) fn rewrites() -> Workload {
    let process_calls = |(bytes, times)| vec![vec![Call::Truncate(1), Call::Append(vec![bytes])]; times];
    [(60_000, 8), (60_000, 8), (60_000, 8), (250_000, 2), (100, 1)].map(process_calls).into()
}

/// Runs a workload on an engine, and returns the contents expected after each step.
///
/// A step must be atomic in a crash: a vote, a fact, a purge, or appending or truncating one record.
pub(crate) fn work(
    recorder: &Recorder,
    workload: Workload,
    open: &dyn Fn() -> Result<QueuedEngine, StorageError>,
) -> Result<Vec<Contents>, StorageError> {
    let model = MemoryEngine::new();
    let mut history = vec![contents::of_engine(&model)?];
    let mut number = 0;
    for process_calls in workload {
        let engine = open()?;
        for group in process_calls {
            let mut answers = Vec::new();
            for call in &group {
                number += 1;
                for step in steps(call, number, &model) {
                    apply(&step, &model, Box::new(drop));
                    history.push(contents::of_engine(&model)?);
                }
                let steps = history.len() - 1;
                let change = as_change(call, number, &engine);
                recorder.mark(Operation::Began(steps));
                let (done, answer) = acknowledgement_callback(recorder.clone(), steps);
                apply(&change, &engine, done);
                answers.push(answer);
            }
            engine.write_queued();
            for answer in answers {
                answer.recv_timeout(TIMEOUT).expect("a disk is not that slow")?;
            }
        }
    }
    Ok(history)
}

/// An engine call with concrete arguments.
enum Change {
    Append(Vec<Record>),
    TruncateAfter(Option<u64>),
    PurgeTo(u64),
    Vote(Vec<u8>),
    Fact(Fact, Vec<u8>),
}

fn apply(change: &Change, engine: &dyn LogEngine, done: OnDurable) {
    match change {
        Change::Append(records) => engine.append(records.clone(), done),
        Change::TruncateAfter(index) => engine.truncate_after(*index, done),
        Change::PurgeTo(index) => engine.purge_to(*index, done),
        Change::Vote(vote) => engine.save_vote(vote.clone(), done),
        Change::Fact(fact, value) => engine.save_fact(*fact, value.clone(), done),
    }
}

/// Converts a call to the single change that the engine under test receives.
fn as_change(call: &Call, number: usize, engine: &dyn LogEngine) -> Change {
    let bounds = engine.bounds();
    match call {
        Call::Append(sizes) => {
            let records = (bounds.next()..).zip(sizes);
            Change::Append(records.map(|(index, size)| record(index, number, *size)).collect())
        }
        Call::Truncate(count) => Change::TruncateAfter(bounds.next().checked_sub(1 + count)),
        Call::Purge(count) => Change::PurgeTo(bounds.first + count - 1),
        Call::Vote => Change::Vote(format!("vote {number}").into_bytes()),
        Call::Fact(fact) => Change::Fact(*fact, format!("{fact:?} {number}").into_bytes()),
    }
}

/// Splits a call into its atomic steps, which the in-memory reference engine applies one at a time.
fn steps(call: &Call, number: usize, model: &dyn LogEngine) -> Vec<Change> {
    let bounds = model.bounds();
    match call {
        Call::Append(sizes) => {
            let records = (bounds.next()..).zip(sizes);
            records.map(|(index, size)| Change::Append(vec![record(index, number, *size)])).collect()
        }
        Call::Truncate(count) => {
            let length = bounds.next() - bounds.first;
            let kept = (1..=*count.min(&length)).map(|cut| bounds.next().checked_sub(1 + cut));
            kept.map(Change::TruncateAfter).collect()
        }
        Call::Purge(_) | Call::Vote | Call::Fact(_) => vec![as_change(call, number, model)],
    }
}

fn record(index: u64, number: usize, size: usize) -> Record {
    Record { index, payload: Bytes::from(payload(number, size)) }
}

fn acknowledgement_callback(recorder: Recorder, steps: usize) -> (OnDurable, Receiver<Result<(), StorageError>>) {
    let (sender, receiver) = channel();
    let done = move |answer: Result<(), StorageError>| {
        if answer.is_ok() {
            recorder.mark(Operation::Acknowledged(steps));
        }
        // Ignore a send error, because the workload may have stopped waiting.
        let _ = sender.send(answer);
    };
    (Box::new(done), receiver)
}
