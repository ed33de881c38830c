//! Describes the pool for the leader.

use std::time::Duration;

use antfarm_protocol::{WaitingAttempt, WorkerReport, WorkerWait};

use super::Pool;

/// The minimum interval between reports.
const REPORT_INTERVAL: Duration = Duration::from_secs(1);

/// The last report that the attached forager received.
#[derive(Default)]
pub(in crate::keeper::server) struct Reported {
    report: WorkerReport,
    next_at: Duration,
}

impl Reported {
    /// Returns a new report if one is due and the pool has changed.
    pub(in crate::keeper::server) fn update(&mut self, pool: &Pool, now: Duration) -> Option<WorkerReport> {
        let report = (now >= self.next_at).then(|| pool.report()).filter(|report| *report != self.report)?;
        *self = Self { report: report.clone(), next_at: now + REPORT_INTERVAL };
        Some(report)
    }
}

impl Pool {
    fn report(&self) -> WorkerReport {
        let mut report = WorkerReport { started: self.started, crashed: self.crashed, ..WorkerReport::default() };
        for worker in self.workers.values() {
            match worker.attempt() {
                Some(attempt) if !worker.is_ready => {
                    report.starting += 1;
                    report.waiting.push(WaitingAttempt { attempt, cause: WorkerWait::Start });
                }
                Some(_) => report.busy += 1,
                None => report.idle += 1,
            }
        }
        let waiting = self.waiting.iter().map(|(waiting, _)| waiting.attempt());
        report.waiting.extend(waiting.map(|attempt| WaitingAttempt { attempt, cause: WorkerWait::Room }));
        report.waiting.truncate(WorkerReport::MAX_WAITING);
        report
    }
}
