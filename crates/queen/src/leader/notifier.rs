//! Delivers the outbox to this queen's receivers, and adds the events that only the leader can observe.
//!
//! The range of notices in a message is committed before the message is sent, and its delivery afterwards. The next
//! leader therefore sends an unconfirmed message again, with the same id.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use antfarm_api::AlarmName;
use antfarm_model::Name;
use antfarm_planted::{Bug, planted};
use antfarm_scheduler::{Command, Cursor, Notice, NoticeKind, NotifyCommand, Outbox, Rule, State};
use futures_util::future::join_all;
use tokio::time::sleep;

use super::context::Context;
use super::worker::Worker;
use crate::config::notify::Receiver;
use crate::notify::{Message, POLL, drill_note};

/// A receiver gets this many messages within [`WINDOW`] at once. Later ones wait, and so become summaries.
const BURST: usize = 10;
const WINDOW: Duration = Duration::from_mins(10);

/// The pause between those later messages doubles from the first value to the second.
const PAUSES: (Duration, Duration) = (Duration::from_secs(5), Duration::from_mins(1));

/// A receiver that this queen's configuration lacks keeps its notices this long, for a leader that has it.
const FORGET_RECEIVER_AFTER: Duration = Duration::from_mins(10);

/// An alarm counts as new if it was absent for this long. A new leader needs a while to raise the current ones.
const FORGET_ALARM_AFTER: Duration = Duration::from_mins(2);

/// The most alarms that are tracked, and the most schedules that are examined at a time.
const MAX_BATCH: usize = 64;

/// Starts the task, unless neither this queen nor the cluster has a receiver.
pub(super) fn start(context: &Context) -> Option<Worker> {
    let is_unused = context.shared.options.notify.is_empty() && context.read(|it| it.outbox().receivers.is_empty());
    (!is_unused).then(|| Worker::start(context, |context, _| run(context)))
}

async fn run(context: Context) {
    let receivers = &context.shared.options.notify;
    let heartbeats = join_all(receivers.iter().map(|receiver| send_heartbeats(&context, receiver)));
    let events = async {
        while !context.read(|state| state.follows(Rule::Notifications)) {
            sleep(POLL).await;
        }
        let deliveries = join_all(receivers.iter().map(|receiver| deliver(&context, receiver)));
        tokio::join!(record_receivers(&context), deliveries, report_alarms(&context), report_schedules(&context));
    };
    tokio::join!(heartbeats, events);
}

/// After a failure, the caller finds the same work in the state again.
async fn commit(context: &Context, commands: impl IntoIterator<Item = NotifyCommand>) {
    let commands: Vec<Command> = commands.into_iter().map(Command::from).collect();
    if !commands.is_empty() && context.shared.proposal_queue.propose(commands).await.is_err() {
        sleep(POLL).await;
    }
}

fn outbox(context: &Context) -> Arc<Outbox> {
    context.read(|state| Arc::clone(state.outbox()))
}

async fn record_receivers(context: &Context) {
    let own: BTreeSet<Name> = context.shared.options.notify.iter().map(Receiver::name).collect();
    let (began, member, mut problem) = (context.clock.monotonic(), context.shared.config.id, None);
    loop {
        let outbox = outbox(context);
        let may_keep = context.clock.monotonic().saturating_sub(began) < FORGET_RECEIVER_AFTER;
        let mut foreign = outbox.receivers.iter().filter(|(name, _)| may_keep && !own.contains(*name));
        let wanted: BTreeSet<Name> = own.iter().chain(foreign.clone().map(|(name, _)| name)).cloned().collect();
        let current = foreign.find(|(_, cursor)| cursor.delivered < outbox.next).map(|(name, _)| {
            let text =
                format!("queen {member} leads, but has no [[notify]] named {name}; its events wait for 10 minutes");
            context.shared.notifier.raise(text)
        });
        drop(std::mem::replace(&mut problem, current));
        let has_changed = !wanted.iter().eq(outbox.receivers.keys());
        drop(outbox);
        commit(context, has_changed.then(|| NotifyCommand::SetReceivers(wanted.into_iter().collect()))).await;
        sleep(POLL).await;
    }
}

async fn deliver(context: &Context, to: &Receiver) {
    let (receiver, mut pace) = (to.name(), Pace::default());
    let advance = |delivered, sending| {
        [NotifyCommand::Advance { receiver: receiver.clone(), cursor: Cursor { delivered, sending } }]
    };
    loop {
        let outbox = outbox(context);
        let (first, next) = (outbox.first(), outbox.next);
        let idle = Cursor { delivered: next, sending: next };
        let Cursor { delivered, sending } = outbox.receivers.get(&receiver).copied().unwrap_or(idle);
        if delivered < sending {
            let message = message(context, to, &outbox, delivered, sending);
            drop(outbox);
            if planted(Bug::NoticeDroppedBeforeDelivery) {
                commit(context, advance(sending, sending)).await;
            }
            if let Some(message) = message {
                context.shared.deliver(to, &message).await;
                pace.sent.push_back(context.clock.monotonic());
            }
            commit(context, advance(sending, sending)).await;
            continue;
        }
        let wanted: Vec<u64> =
            outbox.notices(delivered..next).filter(|(_, notice)| to.wants(notice)).map(|(number, _)| number).collect();
        drop(outbox);
        let has_lost = delivered < first && NoticeKind::ALL.into_iter().any(|kind| to.takes(kind));
        if wanted.is_empty() && !has_lost {
            commit(context, advance(next, next).into_iter().filter(|_| delivered < next)).await;
        } else if let Some(allowed) = pace.allowed(context.clock.monotonic()) {
            let alone = wanted.first().filter(|_| wanted.len() <= allowed && !has_lost);
            commit(context, alone.map_or_else(|| advance(delivered, next), |&number| advance(number, number + 1)))
                .await;
            continue;
        }
        sleep(POLL).await;
    }
}

/// The message for the notices from `start` to below `end`. `None` if the receiver wants none of them.
fn message(context: &Context, to: &Receiver, outbox: &Outbox, start: u64, end: u64) -> Option<Message> {
    let cluster = context.read(State::cluster_uid).map_or_default(|uid| uid.to_string());
    let wanted = outbox.notices(start..end).filter(|(_, notice)| to.wants(notice));
    let wanted: Vec<(String, &Notice)> =
        wanted.map(|(number, notice)| (format!("{cluster}-{number}"), notice)).collect();
    match (wanted.as_slice(), outbox.first().min(end).saturating_sub(start)) {
        ([], 0) => None,
        ([(id, notice)], 0) => Some(Message::of_notice(id.clone(), notice)),
        (_, dropped) => {
            Some(Message::summary(format!("{cluster}-{start}-{end}"), &wanted, dropped, context.clock.now().wall))
        }
    }
}

/// Limits the rate of one receiver's messages.
#[derive(Default)]
struct Pace {
    sent: VecDeque<Duration>,
}

impl Pace {
    /// How many messages may be sent now, or `None` if the next one must wait.
    fn allowed(&mut self, now: Duration) -> Option<usize> {
        self.sent.retain(|at| now.saturating_sub(*at) < WINDOW);
        let Some(excess) = self.sent.len().checked_sub(BURST) else { return Some(BURST - self.sent.len()) };
        let pause = PAUSES.1.min(PAUSES.0 * (1 << excess.min(BURST)));
        self.sent.back().is_none_or(|last| now.saturating_sub(*last) >= pause).then_some(1)
    }
}

/// `commit_stalled` is reported by the queen that raises it, and each decision has a notice of its own.
async fn report_alarms(context: &Context) {
    let (began, mut last_seen) = (context.clock.monotonic(), BTreeMap::<Arc<str>, Duration>::new());
    loop {
        sleep(POLL).await;
        let (now, reported) = (context.clock.monotonic(), outbox(context).alarms.clone());
        let mut alarms = context.shared.alarms.all();
        alarms.retain(|alarm| ![AlarmName::CommitStalled, AlarmName::DecisionNeeded].contains(&alarm.name()));
        let mut current = BTreeMap::<Arc<str>, Arc<str>>::new();
        let note = context.read(drill_note);
        for alarm in alarms.into_iter().take(MAX_BATCH) {
            let member = alarm.member.map_or_default(|member| format!(" for queen {member}"));
            let key = format!("{}{member}{}", alarm.name, if alarm.critical { " (critical)" } else { "" });
            last_seen.insert(key.as_str().into(), now);
            current.insert(key.into(), format!("{:.500}{note}", alarm.message).into());
        }
        last_seen.retain(|_, at| now.saturating_sub(*at) < FORGET_ALARM_AFTER);
        let is_new_leader = now.saturating_sub(began) < FORGET_ALARM_AFTER;
        for key in reported.iter().filter(|key| is_new_leader || last_seen.contains_key(*key)) {
            current.entry(Arc::clone(key)).or_default();
        }
        let has_changed = !current.keys().eq(&reported) && !outbox(context).receivers.is_empty();
        commit(context, has_changed.then_some(NotifyCommand::SetAlarms(current))).await;
    }
}

async fn report_schedules(context: &Context) {
    let mut after = String::new();
    loop {
        // A pause between batches keeps a large number of schedules from delaying `apply`.
        sleep(if after.is_empty() { POLL } else { Duration::from_millis(1) }).await;
        let (now, mut reports) = (context.clock.now().wall, Vec::new());
        after = context.read(|state| {
            let batch = if state.outbox().receivers.is_empty() { 0 } else { MAX_BATCH };
            let mut last = "";
            for schedule in state.schedules_after(&after).take(batch) {
                let (id, health) = (&schedule.definition().id, schedule.health(now));
                last = id.as_str();
                let Some(reported) = schedule.unreported(&health) else { continue };
                let success = || format!("a run succeeded at {}", health.streak.last_success.unwrap_or(now));
                let detail = health.detail.clone().unwrap_or_else(success).into();
                reports.push(NotifyCommand::ReportSchedule { id: id.clone(), reported, detail });
            }
            last.to_owned()
        });
        commit(context, reports).await;
    }
}

/// A heartbeat says that the cluster can commit, so it is not repeated after a failure: the next one replaces it.
async fn send_heartbeats(context: &Context, to: &Receiver) {
    const TIME_LIMIT: Duration = Duration::from_secs(15);
    let (Some(every), shared, mut problem) = (to.heartbeat, &context.shared, None) else { return };
    loop {
        if shared.is_confirmed_leader() && shared.alarms.stall().is_none() {
            let result = shared.send(to, &Message::plain(shared, "heartbeat", "The cluster works."), TIME_LIMIT).await;
            let text = result.err().map(|error| format!("cannot send a heartbeat to {}: {error}", to.name()));
            drop(std::mem::replace(&mut problem, text.map(|text| shared.notifier.raise(text))));
            sleep(every.to_std()).await;
        } else {
            sleep(POLL).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flood_of_events_gets_a_burst_of_messages_and_then_about_one_a_minute() {
        let mut pace = Pace::default();
        let mut sent = Vec::new();
        for now in (0..300).map(Duration::from_secs) {
            if pace.allowed(now).is_some() {
                pace.sent.push_back(now);
                sent.push(now.as_secs());
            }
        }
        assert_eq!(sent, [0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 14, 24, 44, 84, 144, 204, 264]);
        assert_eq!(pace.allowed(Duration::from_secs(264) + WINDOW), Some(BURST));
    }
}
