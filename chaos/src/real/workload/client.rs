//! A client that sends one request at a time to a random queen, and retries unanswered submissions at the next queen.

use std::time::Duration;

use crate::history::{Call, GraphSpec, RecordWriter};
use crate::random::Random;
use crate::real::harness::Harness;
use crate::real::workload::wall_ms;
use crate::work::{RequestOutcome, Timing, graph};

/// The longest pause between a client's requests, before any slowdown.
const MAX_PAUSE_MS: u64 = 100;

/// The longest pause grows by `MAX_PAUSE_MS` each time this many new graphs were submitted. Without this slowdown, the
/// state would grow so large during a long fault that a debug build could not catch up: it checks the whole state after
/// each entry.
const SLOWDOWN_EVERY: u64 = 50;

/// The maximum number of tries for a submission whose outcome is unknown, each at the next queen.
const TRIES: usize = 6;

/// The percentage of operations that submit a new graph.
const NEW_PERCENT: u64 = 48;

/// Sends requests until the faults have healed.
pub(in crate::real) fn work(harness: &Harness<'_>, number: usize, guard: bool, mut random: Random) {
    let mut records = harness.recorder.writer(format!("client-{number}"));
    let mut submitted = 0;
    while harness.has_work() {
        let queen = harness.any_queen(&mut random);
        if random.percent(NEW_PERCENT) {
            submitted += 1;
            let timing = Timing { now_ms: wall_ms(), may_wait: true };
            let graph = graph(format!("c{number}-{submitted}"), guard, timing, &mut random);
            harness.submitted().graphs.push(graph.clone());
            submit(harness, &mut records, queen, &graph);
        } else {
            let call = harness.submitted().random_follow_up(&mut random);
            if let Some(call) = call {
                harness.call_queen(&mut records, queen, &call);
            }
        }
        std::thread::sleep(Duration::from_millis(random.below(MAX_PAUSE_MS * (1 + submitted / SLOWDOWN_EVERY))));
    }
}

/// Resends a submission until a queen accepts or refuses it, like the client library, up to `TRIES` times.
pub(super) fn submit(harness: &Harness<'_>, records: &mut RecordWriter<'_>, first: u16, graph: &GraphSpec) {
    let call = Call::Submit { graph: graph.clone() };
    for queen in std::iter::successors(Some(first), |queen| Some(harness.cluster.queen_after(*queen))).take(TRIES) {
        if harness.call_queen(records, queen, &call) != RequestOutcome::Unknown {
            return;
        }
    }
}
