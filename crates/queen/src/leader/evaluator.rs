//! Evaluates conditions and starts the children of sub-graphs.
//!
//! A separate task does this, so that users' expressions and documents never delay the leader's loop. The task has one
//! entry in flight at a time. Its work follows from the state, so a new leader continues where the last one stopped.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use antfarm_model::GraphNo;
use antfarm_scheduler::{Command, Evaluated, FlowCommand, GraphRecord, Growth, State};
use tokio::sync::Notify;
use tokio::time::sleep;

use super::context::Context;
use super::worker::Worker;
use crate::capacity::watermarks::Demand;

/// The delay after a proposal that had no effect.
const RETRY_DELAY: Duration = Duration::from_millis(50);

/// The delay between checks whether a held graph has room again.
const CAPACITY_DELAY: Duration = Duration::from_millis(250);

/// A handle to the task. Dropping it stops the task.
pub(super) struct Evaluator {
    context: Context,
    worker: Worker,
}

impl Evaluator {
    pub(super) fn start(context: Context) -> Self {
        Self { worker: Worker::start(&context, run), context }
    }

    pub(super) fn on_applied(&self) {
        if self.context.read(State::has_evaluations) {
            self.worker.wake();
        }
    }
}

async fn run(context: Context, changed: Arc<Notify>) {
    let (mut served, capacity) = (GraphNo(0), &context.shared.capacity);
    loop {
        let (work, is_awaited) = context.read(|state| {
            capacity.forget_stopped(state);
            let is_held = |graph: &GraphRecord, starts_child| {
                capacity.holds(state, graph, Growth::Bookkeeping).is_some()
                    || (starts_child && capacity.holds_child(graph).is_some())
            };
            (state.evaluations(served, is_held), state.has_evaluations())
        });
        if work.is_empty() {
            tokio::select! {
                biased;
                () = changed.notified() => {}
                () = sleep(CAPACITY_DELAY), if is_awaited => {}
            }
            continue;
        }
        let (limits, mut commands, mut reservations) = (context.settings.limits, Vec::new(), Vec::new());
        // Each graph's size and the demand of its children in this round, or `None` after a refusal.
        let mut sizes = BTreeMap::new();
        for Evaluated { graph, mut command, child } in context.shared.env.blocking(move || work.run(&limits)).await {
            served = graph;
            if let Some(demand) = child.map(|child| Demand::of_graph(&child, command.size()))
                && let FlowCommand::StartChild { child, .. } = &mut command
            {
                let measure = || context.read(|state| Some((state.graph(graph)?.bytes() as u64, 0)));
                let Some((size, added)) = sizes.entry(graph).or_insert_with(measure) else { continue };
                if let Some(why) = capacity.never_fits(*size + demand.state_bytes) {
                    *child = Err(format!("with it, {why} and retry the graph").into());
                } else if let Some(reservation) = capacity.admit_child(graph, *size + *added, demand).await {
                    *added += demand.state_bytes;
                    reservations.push(reservation);
                } else {
                    sizes.insert(graph, None);
                    continue;
                }
            }
            commands.push(command);
        }
        if commands.is_empty() {
            continue;
        }
        let proposal = commands.iter().map(|command| Command::Flow(Box::new(command.clone()))).collect();
        let answers = context.shared.proposal_queue.propose(proposal).await.unwrap_or_default();
        count(&context, commands.iter().zip(&answers).filter(|(_, answer)| answer.is_ok()).map(|(command, _)| command));
        if !answers.iter().any(Result::is_ok) {
            sleep(RETRY_DELAY).await;
        }
    }
}

fn count<'a>(context: &Context, applied: impl Iterator<Item = &'a FlowCommand>) {
    let metrics = &context.shared.metrics;
    context.read(|state| {
        for command in applied {
            match command {
                FlowCommand::Verdict { verdict, .. } => metrics.verdict(verdict.as_ref().ok().copied()),
                FlowCommand::StartChild { instance: id, .. } => {
                    if state.graph(id.graph).is_some_and(|graph| graph.shape().child_of(id.node, id.index).is_some()) {
                        metrics.child_started();
                    }
                }
                FlowCommand::Answer { .. } | FlowCommand::Defer { .. } | FlowCommand::Outgrown { .. } => {}
            }
        }
    });
}
