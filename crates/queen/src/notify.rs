//! Sends notifications to the receivers in this queen's configuration.
//!
//! The leader delivers the replicated outbox (`leader/notifier.rs`). The loss of a quorum cannot be committed, so every
//! queen reports that by itself.

mod message;
mod webhook;

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use antfarm_scheduler::{Notice, NoticeKind, Rule, State};
use futures_util::future::join_all;
use tokio::time::sleep;

use crate::config::notify::Receiver;
use crate::shared::Shared;
pub(crate) use message::Message;

/// The interval at which the state and the alarms are read.
pub(crate) const POLL: Duration = Duration::from_secs(1);

/// How long a problem lasts before it raises the alarm.
pub(crate) const ALARM_AFTER: Duration = Duration::from_secs(15);

const REQUEST_TIMEOUT: Duration = Duration::from_secs(15);

/// The pause after a failed request doubles up to this.
const MAX_BACKOFF: Duration = Duration::from_mins(1);

/// What this queen knows about its deliveries.
#[derive(Default)]
pub(crate) struct Notifier(Mutex<Deliveries>);

#[derive(Default)]
struct Deliveries {
    problems: BTreeMap<u64, String>,
    next_problem: u64,
    accepted: u64,
    failed: u64,
}

/// A cause of the alarm, which ends when this is dropped.
pub(crate) struct Problem<'a>(&'a Notifier, u64);

impl Notifier {
    pub(crate) fn raise(&self, problem: String) -> Problem<'_> {
        let mut deliveries = self.lock();
        let number = deliveries.next_problem;
        deliveries.next_problem += 1;
        deliveries.problems.insert(number, problem);
        Problem(self, number)
    }

    pub(crate) fn problems(&self) -> Vec<String> {
        self.lock().problems.values().cloned().collect()
    }

    /// The numbers of requests by their result.
    pub(crate) fn requests(&self) -> [(&'static str, u64); 2] {
        let deliveries = self.lock();
        [("accepted", deliveries.accepted), ("failed", deliveries.failed)]
    }

    fn lock(&self) -> MutexGuard<'_, Deliveries> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Problem<'_> {
    fn drop(&mut self) {
        self.0.lock().problems.remove(&self.1);
    }
}

impl Shared {
    /// Sends a message once. The error contains neither the URL's path nor the response's body.
    pub(crate) async fn send(&self, to: &Receiver, message: &Message, time_limit: Duration) -> Result<(), String> {
        let result = tokio::time::timeout(time_limit, webhook::post(self, to, message)).await;
        let result = result.unwrap_or_else(|_| Err(format!("no response within {} s", time_limit.as_secs())));
        let deliveries = &mut *self.notifier.lock();
        *(if result.is_ok() { &mut deliveries.accepted } else { &mut deliveries.failed }) += 1;
        result
    }

    /// Sends a message until the receiver accepts it.
    pub(crate) async fn deliver(&self, to: &Receiver, message: &Message) {
        let (began, mut backoff, mut problem) = (self.env.monotonic(), POLL, None);
        while let Err(error) = self.send(to, message, REQUEST_TIMEOUT).await {
            if self.env.monotonic().saturating_sub(began) >= ALARM_AFTER {
                problem.replace(self.notifier.raise(format!("cannot notify {}: {error}", to.name())));
            }
            sleep(backoff).await;
            backoff = MAX_BACKOFF.min(2 * backoff);
        }
    }
}

/// The part that runs on every queen with receivers. Never returns.
pub(crate) async fn run(shared: Shared) {
    let receivers = shared.options.notify.iter().filter(|receiver| receiver.takes(NoticeKind::AlarmRaised));
    tokio::join!(join_all(receivers.map(|receiver| report_stalls(&shared, receiver))), check_receivers(&shared));
}

/// What to append to an alarm's message, so that nobody mistakes a drill for an outage.
pub(crate) fn drill_note(state: &State) -> &'static str {
    if state.running_drill().is_some() { " (a drill is running, and may be the cause)" } else { "" }
}

/// Sends one message for each time that this queen raises `commit_stalled`.
async fn report_stalls(shared: &Shared, to: &Receiver) {
    let mut is_reported = false;
    loop {
        sleep(POLL).await;
        let stall = shared.alarms.stall();
        if let Some(alarm) = stall.as_ref().filter(|_| !is_reported) {
            let detail = format!("{}{}", alarm.message, shared.replica.read(drill_note));
            let notice = Notice::new(NoticeKind::AlarmRaised, shared.cluster_wall(), &detail);
            let notice = Notice { subject: Some(alarm.name.as_str().into()), ..notice };
            shared.deliver(to, &Message::of_notice(Message::random_id(shared), &notice)).await;
        }
        is_reported = stall.is_some();
    }
}

/// Raises the alarm while the cluster collects no events for one of this queen's receivers.
async fn check_receivers(shared: &Shared) {
    let (mut missing_for, mut problem) = (Duration::ZERO, None);
    loop {
        sleep(POLL).await;
        let (is_upgraded, missing) = shared.replica.read(|state| {
            let mut names = shared.options.notify.iter().map(Receiver::name);
            (state.follows(Rule::Notifications), names.find(|name| !state.outbox().receivers.contains_key(name)))
        });
        let missing = missing.filter(|_| shared.is_receiving_commits() || shared.is_confirmed_leader());
        missing_for = if missing.is_some() { missing_for + POLL } else { Duration::ZERO };
        let cause = if is_upgraded {
            "the leader's configuration lacks it; give all queens the same [[notify]] tables"
        } else {
            "notifications begin after `antfarm cluster upgrade`"
        };
        let missing = missing.filter(|_| missing_for >= ALARM_AFTER);
        let current = missing.map(|name| shared.notifier.raise(format!("{name} is not notified: {cause}")));
        drop(std::mem::replace(&mut problem, current));
    }
}
