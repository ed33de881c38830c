//! Adds what the leader knows about an instance's files to its explanation.

use antfarm_api::views::ExplanationView;
use antfarm_protocol::Transfer;
use antfarm_scheduler::{AttemptId, InstanceId, Reason};

use crate::api::Api;
use crate::capacity::watermarks::format_size;

const DELAYED: &str = "the forager retries until the store responds, which uses up neither the timeout nor a retry; \
    `antfarm store status` shows who can reach it";

impl Api {
    /// Describes the download or upload that the instance's forager reports, if any.
    pub(super) fn explain_transfer(&self, instance: InstanceId, reason: &Reason, view: &mut ExplanationView) {
        let (Reason::Assigned { forager, fence, .. }
        | Reason::Runs { forager, fence, .. }
        | Reason::Uploading { forager, fence }) = reason
        else {
            return;
        };
        let attempt = AttemptId { instance, fence: *fence };
        let Some(Transfer { upload, done, total, error, .. }) = self.shared.store.transfer(&attempt) else { return };
        let (code, activity, change) = match (upload, reason) {
            (true, _) => (
                antfarm_api::Reason::Uploading,
                format!("its program has succeeded, and {forager} is uploading its outputs"),
                "it succeeds when the upload ends",
            ),
            (false, Reason::Assigned { .. }) => (
                antfarm_api::Reason::Downloading,
                format!("{forager} is downloading its files"),
                "its program starts when the download ends",
            ),
            // The report is older than the attempt's start.
            (false, _) => return,
        };
        let progress =
            if total > 0 { format!(": {} of {}", format_size(done), format_size(total)) } else { String::new() };
        let delay = error.as_ref().map_or_default(|error| format!("; the transfer is delayed: {error}"));
        view.reason = code.into();
        view.explanation = format!("{activity} (fence {}){progress}{delay}", fence.0);
        view.change = Some(if error.is_some() { DELAYED } else { change }.to_owned());
    }

    /// Replaces the advice for an instance that failed because an input is gone, since a plain retry would fail again.
    /// The forager's message names the command for the producer.
    pub(super) fn explain_lost_input(
        &self,
        id: &str,
        instance: InstanceId,
        reason: &Reason,
        view: &mut ExplanationView,
    ) {
        let Reason::Failed { why, .. } = reason else { return };
        let Ok(snapshot) = self.snapshot(id) else { return };
        let inputs = snapshot.graph.shape().files(instance.node).into_iter().flat_map(|files| &files.inputs);
        let mut commands = inputs.map(|input| format!("`{}`", snapshot.rerun_command(input.of.node)));
        if let Some(command) = commands.find(|command| why.contains(command)) {
            view.change = Some(format!("{command} runs the producer again, and then this node"));
        }
    }
}
