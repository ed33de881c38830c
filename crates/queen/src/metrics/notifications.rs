//! Metrics about notifications.

use antfarm_scheduler::State;

use super::page::Page;
use crate::notify::Notifier;

pub(super) fn add(page: &mut Page, state: &State, notifier: &Notifier) {
    let outbox = state.outbox();
    let pending = outbox.receivers.iter().map(|(name, cursor)| (name.as_str(), outbox.next - cursor.delivered));
    page.gauges("antfarm_notifications_pending", "Events that wait for the receiver.", "receiver", pending);
    let help = "Requests that this queen has sent to receivers of notifications.";
    page.counters("antfarm_notification_requests_total", help, "result", notifier.requests().into_iter());
}
