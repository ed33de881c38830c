//! Advances schedules at their due times and submits the graphs of their runs.
//!
//! A separate task does this, so that evaluating calendars and building graphs never delays the leader's loop. The task
//! has one entry in flight at a time. Its commands are conditional, so a stale or repeated command changes nothing.

use std::cell::OnceCell;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use antfarm_calendar::Calendar;
use antfarm_model::{ContentDigest, Fault, GraphDefinition, Limits, Schedule, ScheduledTime, WallTime};
use antfarm_scheduler::{Command, Event, GraphSource, PendingSchedule, Run, ScheduleCommand, ScheduleRecord, State};
use tokio::sync::Notify;
use tokio::time::sleep;

use super::context::Context;
use super::proposals::COMMAND_BYTES;
use super::worker::Worker;
use crate::capacity::watermarks::{Demand, format_size};
use crate::capacity::{Capacity, Reservation};

/// Maximum number of schedules handled in one log entry.
const MAX_BATCH: usize = 128;

/// Maximum sleep before due times are checked again, because the wall clock may be corrected meanwhile.
const MAX_SLEEP: Duration = Duration::from_secs(1);

/// The delay after a failed proposal, and between tries to start runs while the cluster is out of capacity.
const RETRY_DELAY: Duration = Duration::from_millis(250);

/// A handle to the task that fires schedules. Dropping it stops the task.
pub(super) struct Schedules {
    context: Context,
    worker: Worker,
}

impl Schedules {
    pub(super) fn start(context: Context) -> Self {
        Self { worker: Worker::start(&context, run), context }
    }

    /// Wakes the task if an applied entry may have made a schedule due or a run startable.
    pub(super) fn on_applied<'a>(&self, mut commands: impl Iterator<Item = &'a Command>, events: &[Event]) {
        // Check the state too: closing an attempt can make a run startable, but emits no event.
        if commands.any(|command| matches!(command, Command::Schedule(_)))
            || events.iter().any(|event| matches!(event, Event::Graph { finished: true, .. }))
            || self.context.read(State::has_startable_run)
        {
            self.worker.wake();
        }
    }
}

/// Builds and encodes the graph of a scheduled run.
pub(crate) fn build_graph(
    schedule: &Schedule,
    bundle: Option<ContentDigest>,
    time: ScheduledTime,
    limits: &Limits,
) -> Result<(Vec<u8>, Demand), String> {
    let graph = schedule.run_graph(schedule.run_id(time.at), time, limits).map_err(|errors| describe(&errors))?;
    encode_run(graph, bundle, limits)
}

/// Encodes the graph of one run. Fails if the graph does not fit in half a log entry.
pub(crate) fn encode_run(
    mut graph: GraphDefinition,
    bundle: Option<ContentDigest>,
    limits: &Limits,
) -> Result<(Vec<u8>, Demand), String> {
    graph.bundle = bundle;
    let (bytes, limit) = (GraphSource::encode_graph(&graph), limits.entry_bytes as usize / 2);
    if bytes.len() > limit {
        let (size, limit) = (format_size(bytes.len() as u64), format_size(limit as u64));
        return Err(format!(
            "the graph takes {size} in the log, but a scheduled graph may take at most {limit}, half of \
             limits.entry_bytes"
        ));
    }
    let demand = Demand::of_graph(&graph, bytes.len());
    Ok((bytes, demand))
}

/// Like [`build_graph`], with the values that the run's trigger gave. The schedule may have changed since.
fn build_queued(
    record: &ScheduleRecord,
    run: Run,
    time: ScheduledTime,
    limits: &Limits,
) -> Result<(Vec<u8>, Demand), String> {
    let (definition, params) = (record.definition(), record.params_of(run));
    let localize = |at| Calendar::of(definition).map(|it| it.localize(at)).map_err(|why| why.to_string());
    let time = record.time_repeated_by(run).map(localize).transpose()?.unwrap_or(time);
    let changed = params.map(|params| definition.with_params(params, limits)).transpose();
    let graph =
        changed.and_then(|it| it.as_ref().unwrap_or(definition).run_graph(run.graph_id(definition), time, limits));
    let mut graph = graph.map_err(|errors| describe(&errors))?;
    // A rerun needs the values after the queue has forgotten them. Like them, the record exists only from feature level 4.
    graph.params = params.into_iter().flatten().map(|(name, value)| (name.clone(), Some(value.clone()))).collect();
    encode_run(graph, record.bundle(), limits)
}

fn describe(errors: &[Fault]) -> String {
    errors.iter().map(ToString::to_string).collect::<Vec<_>>().join("; ")
}

async fn run(context: Context, changed: Arc<Notify>) {
    // While the cluster is out of capacity, runs stay queued and are tried again at this monotonic time.
    let mut retry_at = Duration::ZERO;
    loop {
        let now = context.clock.now().wall;
        let retry_in = Some(retry_at.saturating_sub(context.clock.monotonic())).filter(|left| !left.is_zero());
        let (pending, next) =
            context.read(|state| (select(state, now, retry_in.is_none()), state.next_schedule_time()));
        if pending.is_empty() {
            let due_in = next.map(|next| Duration::from_millis(next.0.saturating_sub(now.0)).min(MAX_SLEEP));
            let wait = due_in.into_iter().chain(retry_in).min();
            tokio::select! {
                biased;
                () = changed.notified() => {}
                () = sleep(wait.unwrap_or_default()), if wait.is_some() => {}
            }
            continue;
        }
        let (limits, capacity) = (context.settings.limits, context.shared.capacity.clone());
        let planned = context.shared.env.blocking(move || plan(&pending, now, &limits, &capacity)).await;
        let count = planned.len();
        let (commands, _reservation) = admit(&context, planned).await;
        if commands.len() < count {
            retry_at = context.clock.monotonic() + RETRY_DELAY;
        }
        if commands.is_empty() {
            continue;
        }
        let answers = context.shared.proposal_queue.propose(commands).await;
        if !answers.is_ok_and(|answers| answers.iter().any(Result::is_ok)) {
            sleep(RETRY_DELAY).await;
        }
    }
}

/// Selects the schedules for the next entry. Schedules with a run to start fill up to half of the batch, and schedules
/// that are due fill the rest.
fn select(state: &State, now: WallTime, may_start: bool) -> Vec<PendingSchedule> {
    let startable = state.startable_schedules().take(if may_start { MAX_BATCH / 2 } else { 0 });
    let mut seen = BTreeSet::new();
    let all = startable.chain(state.due_schedules(now));
    all.filter(|pending| seen.insert(pending.record().definition().id.clone())).take(MAX_BATCH).collect()
}

/// A command, with the capacity that it needs if it submits a graph.
type Planned = (ScheduleCommand, Option<Demand>);

/// Returns as many commands as fit in half an entry, and at least one if any is due. The rest are planned again for the
/// next entry.
fn plan(pending: &[PendingSchedule], now: WallTime, limits: &Limits, capacity: &Capacity) -> Vec<Planned> {
    let mut bytes = 0;
    let fits = |(command, _): &Planned| {
        let is_first = bytes == 0;
        bytes += COMMAND_BYTES + command.size();
        is_first || bytes <= limits.entry_bytes as usize / 2
    };
    // Commands that start runs come last, so that a capacity shortage cannot stop schedules from advancing.
    let plans: Vec<_> = pending.iter().map(|pending| (pending, plan_times(pending, now))).collect();
    let advances = plans.iter().filter_map(|(_, (command, _))| Some((command.clone()?, None)));
    let starts = plans.iter().flat_map(|(pending, (_, runs))| {
        runs.iter().map(move |&(run, time)| match build_queued(pending.record(), run, time, limits) {
            Ok((graph, demand)) => match capacity.never_fits(demand.state_bytes) {
                None => (pending.start(run, Ok(graph.into())), Some(demand)),
                Some(cause) => (pending.start(run, Err(Arc::from(cause))), None),
            },
            Err(cause) => (pending.start(run, Err(Arc::from(cause))), None),
        })
    });
    advances.chain(starts).take_while(fits).collect()
}

/// Returns the command that advances a schedule if it is due, and the startable runs, each with its local time.
fn plan_times(pending: &PendingSchedule, now: WallTime) -> (Option<ScheduleCommand>, Vec<(Run, ScheduledTime)>) {
    let definition = pending.record().definition();
    let calendar = match Calendar::of(definition) {
        Ok(calendar) => calendar,
        // A schedule that was valid can fail here if an earlier leader had a newer time zone database.
        Err(error) => {
            tracing::error!(schedule = %definition.id, %error, "cannot evaluate the schedule; pausing it");
            return (Some(ScheduleCommand::Pause(definition.id.clone())), Vec::new());
        }
    };
    let former = OnceCell::new();
    let plan = pending.plan(now, &|schedule, after| {
        let is_current = std::ptr::eq(schedule, definition.as_ref());
        let calendar =
            if is_current { &calendar } else { former.get_or_init(|| Calendar::of(schedule)).as_ref().ok()? };
        Some(calendar.next_after(after)?.at)
    });
    (plan.advance, plan.starts.into_iter().map(|run| (run, calendar.localize(run.time))).collect())
}

/// Reserves capacity for each graph, and drops the commands whose reservation fails.
async fn admit(context: &Context, planned: Vec<Planned>) -> (Vec<Command>, Vec<Reservation>) {
    let (mut commands, mut reservations) = (Vec::new(), Vec::new());
    for (command, demand) in planned {
        if let Some(demand) = demand {
            let Ok(reservation) = context.shared.capacity.admit_now(0, demand).await else { continue };
            reservations.push(reservation);
        }
        commands.push(Command::Schedule(command));
    }
    (commands, reservations)
}
