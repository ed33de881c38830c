//! A client that sends one request at a time to a random queen, and retries unanswered submissions at the next queen.

use std::time::Duration;

use crate::history::{Call, GraphSpec, Scribe};
use crate::random::Random;
use crate::real::field::Field;
use crate::real::workload::wall_ms;
use crate::work::{Came, Moments, graph};

/// The longest pause between a client's requests, before any slowdown.
const MOST_PAUSE_MS: u64 = 100;

/// The longest pause grows by `MOST_PAUSE_MS` after this many new graphs. Otherwise a long fault would grow the state
/// until a debug build, which checks all of it after each entry, could not catch up.
const SLOWDOWN_EVERY: u64 = 50;

/// The maximum number of tries for a submission whose outcome is unknown, each at the next queen.
const TRIES: usize = 6;

/// The percentage of operations that submit a new graph.
const NEW_PERCENT: u64 = 48;

/// Sends requests until the faults have healed.
pub(in crate::real) fn work(field: &Field<'_>, number: usize, guard: bool, mut random: Random) {
    let mut scribe = field.recorder.scribe(format!("client-{number}"));
    let mut submitted = 0;
    while field.has_work() {
        let queen = field.any_queen(&mut random);
        if random.percent(NEW_PERCENT) {
            submitted += 1;
            let moments = Moments { now_ms: wall_ms(), may_wait: true };
            let graph = graph(format!("c{number}-{submitted}"), guard, moments, &mut random);
            field.known().graphs.push(graph.clone());
            submit(field, &mut scribe, queen, &graph);
        } else {
            let call = field.known().about(&mut random);
            if let Some(call) = call {
                field.ask(&mut scribe, queen, &call);
            }
        }
        std::thread::sleep(Duration::from_millis(random.below(MOST_PAUSE_MS * (1 + submitted / SLOWDOWN_EVERY))));
    }
}

/// Resends a submission until a queen accepts or refuses it, like the client library, up to `TRIES` times.
pub(super) fn submit(field: &Field<'_>, scribe: &mut Scribe<'_>, first: u16, graph: &GraphSpec) {
    let call = Call::Submit { graph: graph.clone() };
    for queen in std::iter::successors(Some(first), |queen| Some(field.cluster.queen_after(*queen))).take(TRIES) {
        if field.ask(scribe, queen, &call) != Came::Unknown {
            return;
        }
    }
}
