//! Adds to an instance's explanation that a persistent worker delays it.

use antfarm_api::views::ExplanationView;
use antfarm_protocol::WorkerWait;
use antfarm_scheduler::{AttemptId, InstanceId, Reason};

use crate::api::Api;
use crate::leader::convert;

impl Api {
    pub(super) fn explain_worker(&self, instance: InstanceId, reason: &Reason, view: &mut ExplanationView) {
        let (Reason::Assigned { forager, fence, .. } | Reason::Runs { forager, fence, .. }) = reason else { return };
        let attempt = convert::attempt_ref(AttemptId { instance, fence: *fence });
        let announcements = self.shared.sessions.presence.announcements(|name| name == forager);
        let mut waiting = announcements.values().flat_map(|it| &it.workers).flat_map(|report| &report.waiting);
        let Some(found) = waiting.find(|it| it.attempt == attempt) else { return };
        let (cause, change) = match found.cause {
            WorkerWait::Start => (
                "; its worker is starting",
                "the task begins once the worker is ready; the node's log has the worker's output",
            ),
            WorkerWait::Backoff => (
                "; the last worker crashed at its start, so the next start is delayed",
                "a worker starts within 10 s; the attempt that failed as not started names the cause",
            ),
            WorkerWait::Room => (
                "; another worker has the slot or the resources that it needs",
                "it begins once that worker is free or has exited",
            ),
        };
        view.explanation += cause;
        view.change = Some(change.to_owned());
    }
}
