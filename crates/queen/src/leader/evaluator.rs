//! Evaluates conditions and starts the children of sub-graphs.
//!
//! A separate task does this, so that users' expressions and documents never delay the leader's loop. The task has one
//! entry in flight at a time. Its work follows from the state, so a new leader continues where the last one stopped.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use antfarm_model::GraphNo;
use antfarm_scheduler::{Command, Evaluated, FlowCommand, InstanceState, State};
use tokio::sync::Notify;
use tokio::time::sleep;

use super::context::Context;
use super::worker::Worker;
use crate::capacity::Shortage;
use crate::capacity::watermarks::{Demand, format_size};

/// The delay after a proposal that had no effect.
const RETRY_DELAY: Duration = Duration::from_millis(50);

/// The delay between tries to start children for which the cluster has no room.
const CAPACITY_DELAY: Duration = Duration::from_secs(1);

/// The memory of an instance whose child could not start.
const FAILURE_BYTES: u64 = 512;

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
    let (mut served, mut held, mut retry_at) = (GraphNo(0), BTreeSet::new(), Duration::ZERO);
    let capacity = &context.shared.capacity;
    loop {
        let retry_in = retry_at.saturating_sub(context.clock.monotonic());
        if retry_in.is_zero() {
            capacity.retain_held(&std::mem::take(&mut held));
        }
        let work = context.read(|state| state.evaluations(served, &held));
        if work.is_empty() {
            tokio::select! {
                biased;
                () = changed.notified() => {}
                () = sleep(retry_in), if !retry_in.is_zero() => {}
            }
            continue;
        }
        let (limits, mut commands, mut reservations) = (context.settings.limits, Vec::new(), Vec::new());
        for Evaluated { graph, mut command, child } in context.shared.env.blocking(move || work.run(&limits)).await {
            served = graph;
            if let Some(child) = child {
                if held.contains(&graph) {
                    continue;
                }
                let demand = Demand::of_graph(&child, command.size());
                match capacity.admit(demand).await {
                    Ok(reservation) => reservations.push(reservation),
                    Err(shortage) if fail_if_hopeless(&context, &mut command, demand, shortage).await => {}
                    Err(shortage) => {
                        if held.is_empty() {
                            retry_at = context.clock.monotonic() + CAPACITY_DELAY;
                        }
                        held.insert(graph);
                        capacity.hold(graph, shortage);
                        continue;
                    }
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

/// Turns the start of a child into a failure if its graph would not fit even alone. Returns whether it did.
async fn fail_if_hopeless(context: &Context, command: &mut FlowCommand, demand: Demand, shortage: Shortage) -> bool {
    let FlowCommand::StartChild { instance, child, .. } = command else { return false };
    let Shortage::Memory { member, needed, limit } = shortage else { return false };
    let Some(graph) = context.read(|state| state.shared_graph(instance.graph)) else { return false };
    // Every waiting instance may fail in the same way. That must not take the state to where all assignments stop.
    let failures = FAILURE_BYTES * u64::from(graph.counts().of(InstanceState::Waiting));
    if needed.saturating_sub(demand.state_bytes) + failures > limit + limit / 8 {
        return false;
    }
    let alone = demand.state_bytes + context.shared.env.blocking(move || graph.bytes()).await as u64;
    if alone > limit {
        let (alone, limit) = (format_size(alone), format_size(limit));
        let why = format!(
            "with it, this graph alone needs {alone}, and limits.state_bytes is {limit} on queen {member}; make it \
             smaller, or raise the setting and retry the graph"
        );
        *child = Err(why.into());
    }
    alone > limit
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
