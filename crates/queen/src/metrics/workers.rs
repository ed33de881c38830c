//! Metrics about persistent workers, which foragers report to the leader.

use antfarm_protocol::{WorkerReport, WorkerWait};

use super::page::Page;
use crate::sessions::Announcements;

pub(super) fn add(page: &mut Page, foragers: &Announcements) {
    let reports = || foragers.values().filter_map(|announced| announced.workers.as_deref());
    let sum = |count: fn(&WorkerReport) -> u32| reports().map(count).map(u64::from).sum::<u64>();
    let states = [("starting", sum(|it| it.starting)), ("busy", sum(|it| it.busy)), ("idle", sum(|it| it.idle))];
    page.gauges("antfarm_workers", "Persistent workers of the connected foragers.", "state", states);
    let waiting = |cause| reports().flat_map(|report| &report.waiting).filter(|it| it.cause == cause).count();
    let causes = [("start", WorkerWait::Start), ("backoff", WorkerWait::Backoff), ("room", WorkerWait::Room)];
    let causes = causes.map(|(name, cause)| (name, waiting(cause)));
    page.gauges("antfarm_worker_waiting_attempts", "Accepted attempts that a worker delays.", "cause", causes);
}
