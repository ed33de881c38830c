//! Evaluates conditions and starts the children of sub-graphs.
//!
//! A separate task does this, so that users' expressions and documents never delay the leader's loop. The task has one
//! entry in flight at a time. Its work follows from the state, so a new leader continues where the last one stopped.

use std::sync::Arc;
use std::time::Duration;

use antfarm_model::GraphNo;
use antfarm_scheduler::{Command, Evaluated, FlowCommand, State};
use tokio::sync::Notify;
use tokio::time::sleep;

use super::context::Context;
use super::worker::Worker;
use crate::capacity::watermarks::Demand;

/// The delay after a proposal that had no effect.
const RETRY_DELAY: Duration = Duration::from_millis(50);

/// The delay between tries to start children while the cluster is out of capacity.
const CAPACITY_DELAY: Duration = Duration::from_secs(1);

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
    let (mut served, mut retry_at) = (GraphNo(0), Duration::ZERO);
    loop {
        let retry_in = retry_at.saturating_sub(context.clock.monotonic());
        let work = context.read(|state| state.evaluations(served, retry_in.is_zero()));
        if work.is_empty() {
            tokio::select! {
                biased;
                () = changed.notified() => {}
                () = sleep(retry_in), if !retry_in.is_zero() => {}
            }
            continue;
        }
        let (limits, mut commands, mut reservations) = (context.settings.limits, Vec::new(), Vec::new());
        for Evaluated { graph, command, child } in context.shared.env.blocking(move || work.run(&limits)).await {
            served = graph;
            if let Some(child) = child {
                let Ok(reservation) = context.shared.capacity.admit(Demand::of_graph(&child, command.size())).await
                else {
                    retry_at = context.clock.monotonic() + CAPACITY_DELAY;
                    break;
                };
                reservations.push(reservation);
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
                FlowCommand::Answer { .. } | FlowCommand::Cancel { .. } => {}
            }
        }
    });
}
