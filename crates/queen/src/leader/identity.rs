//! Confirms which instance a success from before a restore belongs to.
//!
//! A report has only numbers. The previous cluster may have revised the graph after the backup, and given those numbers
//! to another node or item, or given the node other arguments. The forager's history has the name and the arguments.

use antfarm_model::{Fence, ForEach, ForagerNo, GraphNo};
use antfarm_protocol::session::AttemptEnd;
use antfarm_protocol::{AttemptRef, HistoryRead, PastStart};
use antfarm_scheduler::{AttemptId, GraphRecord, InstanceId, Rule, State};

use super::context::Context;
use super::convert;
use super::sessions::Session;
use crate::sessions::{ForagerHistory, Sessions};

/// The most requests for one attempt's record. They cover both lost replies and further chunks.
const MAX_READS: usize = 16;

/// Whether the state would take this success although it has no record of the attempt.
pub(super) fn is_in_doubt(state: &State, id: &AttemptId) -> bool {
    state.precedes_restore(id.fence)
        && state.follows(Rule::Revisions)
        && state.accepts_late_result(id)
        && state.graph(id.instance.graph).is_some_and(|graph| !graph.has_record_of(id))
}

/// Asks the forager what the attempt was, and then hands the report back to the leader's task.
pub(super) fn check(context: &Context, session: Session, end: AttemptEnd) {
    let shared = context.shared.clone();
    context.shared.env.spawn(async move {
        let id = convert::attempt_id(end.attempt).instance;
        let start = read_start(&shared.sessions, session.forager, end.attempt).await;
        let is_same = start.is_some_and(|start| {
            shared.replica.read(|state| state.graph(id.graph).is_some_and(|it| is_same_call(state, it, id, &start)))
        });
        shared.sessions.identified(session.id, end, is_same).await;
    });
}

/// Whether an attempt ran this instance's node with its arguments. If those need results that the backup lacks, the name
/// must suffice, except in a literal list, where only the arguments tell the items apart.
pub(crate) fn is_same_call(state: &State, graph: &GraphRecord, id: InstanceId, start: &PastStart) -> bool {
    let list = graph.shape().control(id.node).and_then(|control| control.for_each.as_ref());
    let lacks_arguments = || graph.measured_arguments(id.node, Some(id.index), state.args_limit()).is_err();
    graph.shape().node(id.node).is_some_and(|node| node.id == start.node.as_str())
        && (has_same_arguments(state, graph, id, start)
            || (!matches!(list, Some(ForEach::List(_))) && lacks_arguments()))
}

/// Whether an attempt got the arguments that the instance has now.
pub(crate) fn has_same_arguments(state: &State, graph: &GraphRecord, id: InstanceId, start: &PastStart) -> bool {
    // An older leader sent `$failures` in the measured form.
    [GraphRecord::arguments_within, GraphRecord::measured_arguments].iter().any(|render| {
        let now = render(graph, id.node, Some(id.index), state.args_limit());
        now.is_ok_and(|now| start.args_digest == Some(PastStart::digest(&now)))
    })
}

async fn read_start(sessions: &Sessions, forager: ForagerNo, attempt: AttemptRef) -> Option<PastStart> {
    let (from, before) = (attempt.fence, Fence(attempt.fence.0.saturating_add(1)));
    let mut after = Some(AttemptRef { graph: GraphNo(0), ..attempt });
    for _ in 0..MAX_READS {
        match sessions.forager_history(forager, HistoryRead { request: 0, from, before, after }).await {
            Some(ForagerHistory::Chunk(chunk)) => {
                after = Some(chunk.attempts.last()?.attempt);
                if let Some(past) = chunk.attempts.into_iter().find(|past| past.attempt == attempt) {
                    return past.start;
                }
            }
            Some(ForagerHistory::OnlyRunning(_)) => return None,
            None => {}
        }
    }
    None
}
