//! Tracks the starts and results that foragers report until they are committed.
//!
//! A result here is any report that ends an attempt, including a rejection, a cancellation or a return.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use antfarm_model::{ForagerNo, Outputs, ResourceUsage};
use antfarm_protocol::session::{AttemptEnd, Details};
use antfarm_protocol::{AttemptRef, AttemptUsages, JsonText};
use antfarm_scheduler::{AttemptId, AttemptOutcome, Command, FailureKind, Observed, ResourceCommand, Rule, State};

use super::clock::Clock;
use super::context::Context;
use super::convert;
use super::proposals::{Item, Origin, Proposals};
use super::sessions::Session;
use crate::config::Size;
use crate::sessions::SessionId;

/// How long a start report is delayed, so that the attempt's result can replace it or it can share another entry. An
/// entry with only starts would delay later results by one fsync.
const START_DELAY: Duration = Duration::from_millis(2);

/// A forager's message that attempts have started or ended.
pub(super) enum Report {
    Started(Vec<AttemptRef>),
    Ended(AttemptEnd),
    /// An end that has been through [`identity::check`](super::identity::check).
    Identified {
        end: AttemptEnd,
        is_same: bool,
    },
}

impl Report {
    /// The label in the metric of stale messages.
    pub(super) fn type_name(&self) -> &'static str {
        match self {
            Self::Started(_) => "task.accept",
            Self::Ended(end) | Self::Identified { end, .. } => end.ending.type_name(),
        }
    }
}

#[derive(Default)]
pub(super) struct ResultTracker {
    /// Reported usages that are not queued for proposal yet.
    usages: BTreeMap<ForagerNo, Vec<(AttemptId, Observed)>>,
    /// Reported starts that are not queued for proposal yet.
    starts: BTreeSet<(ForagerNo, AttemptId)>,
    /// The monotonic time by which `starts` must be queued.
    starts_due: Option<Duration>,
    /// Results that are queued or proposed, each with the session that reported it last.
    uncommitted: BTreeMap<(ForagerNo, AttemptId), SessionId>,
}

/// When a result may be confirmed to its forager.
#[must_use]
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Confirm {
    /// Confirm at once, because the state does not expect the result and it was discarded.
    Now,
    AfterCommit,
}

impl ResultTracker {
    /// Queues the usages ahead of their results. One command for many lets adjacent results still share theirs.
    pub(super) fn queue_usages(&mut self, proposals: &mut Proposals) {
        for (forager, all) in std::mem::take(&mut self.usages) {
            for usages in all.chunks(AttemptUsages::MAX_USAGES) {
                let commands = vec![ResourceCommand::ReportUsage { forager, usages: usages.into() }.into()];
                proposals.queue_first(Item { commands, origin: Origin::Internal });
            }
        }
    }

    /// Keeps an attempt's details for the next entry, unless this repeats a report or the state has no use for them.
    pub(super) fn record_details(&mut self, context: &Context, forager: ForagerNo, id: AttemptId, details: &Details) {
        // Counted apart from the rest, because the short attempts of workers have no usage.
        if let Some(bytes) = details.moved_input_bytes
            && !self.uncommitted.contains_key(&(forager, id))
            && context.read(|state| state.holder(&id) == Some(forager))
        {
            context.shared.metrics.inputs_moved(bytes);
        }
        // Only its details lead to an attempt's kept files and its warning, so they are recorded even without a measurement.
        let is_needed = details.kept_files.is_some() || details.keep_error.is_some() || details.warning.is_some();
        let usage = details.usage.or(is_needed.then(ResourceUsage::default));
        let observed = |state: &State| {
            let (_, instance) = state.instance(id.instance)?;
            let usage = usage.filter(|_| state.follows(Rule::Resources) && instance.usage(id.fence).is_none())?;
            let is_stored =
                |json: &String| state.follows(Rule::AttemptDetails) && json.len() <= Observed::MAX_DETAILS_BYTES;
            Some(Observed { usage, details: details.json_without_usage().filter(is_stored).map(Into::into) })
        };
        if !self.uncommitted.contains_key(&(forager, id))
            && let Some(observed) = context.read(observed)
        {
            context.shared.metrics.files_kept(details.kept_files.as_ref().map_or(0, |kept| kept.bytes));
            self.usages.entry(forager).or_default().push((id, observed));
        }
    }

    pub(super) fn record_start(&mut self, clock: &Clock, forager: ForagerNo, attempt: AttemptId) {
        self.starts_due.get_or_insert_with(|| clock.monotonic() + START_DELAY);
        self.starts.insert((forager, attempt));
    }

    pub(super) fn starts_due_in(&self, clock: &Clock) -> Option<Duration> {
        self.starts_due.map(|due| due.saturating_sub(clock.monotonic()))
    }

    /// Queues the recorded starts if their delay is over or an entry is about to be proposed anyway.
    pub(super) fn queue_due_starts(&mut self, clock: &Clock, proposals: &mut Proposals) {
        if self.starts_due.take_if(|due| proposals.queued() > 0 || *due <= clock.monotonic()).is_none() {
            return;
        }
        let mut commands: Vec<Command> = Vec::new();
        for (forager, attempt) in std::mem::take(&mut self.starts) {
            let started = Command::Started { forager, attempts: attempt.into() };
            if !commands.last_mut().is_some_and(|last| last.join(&started)) {
                commands.push(started);
            }
        }
        for command in commands {
            proposals.queue(Item { commands: vec![command], origin: Origin::Internal });
        }
    }

    /// Queues the command that ends an attempt, at most once however often the forager repeats its report.
    ///
    /// Assignments are sent only after they commit, so the leader has applied all of them. If the state does not expect
    /// this result now, it never will, and the result is discarded without a log entry.
    pub(super) fn record_result(
        &mut self,
        context: &Context,
        session: Session,
        attempt: AttemptRef,
        command: Command,
        proposals: &mut Proposals,
    ) -> Confirm {
        let (forager, id) = (session.forager, convert::attempt_id(attempt));
        self.starts.remove(&(forager, id));
        if !context.read(|state| state.holder(&id) == Some(forager) || state.accepts_late_result(&id)) {
            return Confirm::Now;
        }
        if self.uncommitted.insert((forager, id), session.id).is_none() {
            proposals.queue_result(forager, attempt, account_for_masking(context, attempt, command));
        }
        Confirm::AfterCommit
    }

    /// Stops tracking committed results. Returns them grouped by the session that awaits the confirmation.
    pub(super) fn settle(&mut self, forager: ForagerNo, attempts: &[AttemptRef]) -> Vec<(SessionId, Vec<AttemptRef>)> {
        let reported = attempts.iter().filter_map(|attempt| {
            let id = self.uncommitted.remove(&(forager, convert::attempt_id(*attempt)))?;
            Some((id, *attempt))
        });
        let mut groups: Vec<(SessionId, Vec<AttemptRef>)> = Vec::new();
        for (id, attempt) in reported {
            match groups.last_mut().filter(|(last, _)| *last == id) {
                Some((_, group)) => group.push(attempt),
                None => groups.push((id, vec![attempt])),
            }
        }
        groups
    }
}

/// The outcome to commit for a success. The leader does not rely on the forager's own limit of the result's size.
pub(super) fn succeeded(
    context: &Context,
    result: JsonText,
    masked: bool,
    outputs: Option<Box<Outputs>>,
) -> AttemptOutcome {
    let (result, limit) = (result.into_text(), Size(context.settings.limits.result_bytes.into()));
    if result.len() as u64 > limit.0 {
        let message = format!("the forager sent a result of {} bytes, and at most {limit} are accepted", result.len());
        return failed(context, AttemptOutcome::Failed { kind: FailureKind::ResultTooLarge, message: message.into() });
    }
    // Below feature level 3 no node has outputs, and older members would halt on an entry with any.
    match outputs.filter(|_| context.read(|state| state.follows(Rule::Files))) {
        Some(outputs) => AttemptOutcome::SucceededWithOutputs { result, masked, outputs },
        None if masked => AttemptOutcome::SucceededMasked { result },
        None => AttemptOutcome::Succeeded { result },
    }
}

/// Counts a masked result in the metrics. Below feature level 3 the state cannot record masking, so this also logs a
/// warning and turns the result into a plain success.
fn account_for_masking(context: &Context, attempt: AttemptRef, mut command: Command) -> Command {
    if let Command::End { outcome, .. } = &mut command
        && outcome.is_masked()
    {
        context.shared.metrics.masked_result();
        if let AttemptOutcome::SucceededMasked { result } = outcome
            && context.read(|state| !state.follows(Rule::MaskedResults))
        {
            tracing::warn!(%attempt, "masking changed a result; run `antfarm cluster upgrade` to record that");
            *outcome = AttemptOutcome::Succeeded { result: result.clone() };
        }
    }
    command
}

/// The outcome to commit for a failure. At feature level 1, the message of a permanent one explains why it is still retried.
pub(super) fn failed(context: &Context, mut outcome: AttemptOutcome) -> AttemptOutcome {
    if outcome.is_permanent_failure()
        && context.read(|state| !state.follows(Rule::PermanentFailures))
        && let AttemptOutcome::Failed { message, .. } | AttemptOutcome::FailedPermanently { message, .. } = &mut outcome
    {
        let note = "feature level 1 retries even this failure; run `antfarm cluster upgrade` to stop that";
        *message = format!("{message}\n({note})").into();
    }
    outcome
}
