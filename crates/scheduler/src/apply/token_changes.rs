//! Keeps a record of each change made with a token until the leader has archived it, so that a failover loses none.

use antfarm_model::{GraphNo, Name};

use super::{Answer, Step};
use crate::command::{AccessEvent, Command, Event, FilesCommand, FlowCommand, ScheduleCommand};
use crate::state::{InstanceId, ScheduleEvent, TokenChange, VerdictKind};

impl Step<'_> {
    /// Applies a command, and records it if it has an author and changes something.
    pub(super) fn apply_recorded(&mut self, command: &Command) -> Answer {
        let Some(by) = self.author.clone().filter(|_| self.state.archive().is_on()) else { return self.apply(command) };
        let (first_event, first_graph) = (self.events.len(), self.state.core.next_graph);
        let reply = self.apply(command)?;
        let events = &self.events[first_event..];
        let (limit, changes) = if matches!(command, Command::Submit(_) | Command::SubmitBatch(_)) {
            let added = (first_graph.0..self.state.core.next_graph.0).filter_map(|no| self.graph_id(GraphNo(no)));
            (TokenChange::MAX_PENDING / 2, added.map(|id| ("graph_submitted", id.to_string())).collect())
        } else {
            (TokenChange::MAX_PENDING, Vec::from_iter(self.describe(command, events)))
        };
        let (index, at) = (self.state.applied().index, self.wall());
        let archive = &mut self.state.core.files.archive;
        for (action, subject) in changes {
            let change = TokenChange { index, at, by: by.clone(), action: action.into(), subject: subject.into() };
            if archive.pending.len() < limit {
                archive.pending.insert(archive.root.next_change, change);
                archive.root.next_change = archive.root.next_change.saturating_add(1);
            } else {
                archive.root.dropped_changes = archive.root.dropped_changes.saturating_add(1);
            }
        }
        Ok(reply)
    }

    /// The action and the subject. A command that was repeated without effect has no events, and returns `None`.
    #[expect(clippy::wildcard_enum_match_arm, reason = "the events describe all other commands")]
    fn describe<'a>(&self, command: &Command, events: &'a [Event]) -> Option<(&'a str, String)> {
        let of_graph = |action, graph| (!events.is_empty()).then_some((action, self.graph_id(graph)?.to_string()));
        let of_forager = |action, forager| Some((action, self.state.forager(forager)?.name.to_string()));
        match command {
            Command::Cancel { graph, .. } => of_graph("graph_cancelled", *graph),
            Command::Flow(command) => {
                let FlowCommand::Answer { instance, value, .. } = &**command else { return None };
                Some((if value.is_some() { "node_approved" } else { "node_rejected" }, self.instance_path(*instance)?))
            }
            Command::PauseGraph { graph } => of_graph("graph_paused", *graph),
            Command::Resume { graph, .. } => of_graph("graph_resumed", *graph),
            Command::Retry(retry) => {
                of_graph(if retry.revision.is_some() { "graph_revised" } else { "graph_retried" }, retry.graph)
            }
            Command::Decide(decision) => {
                let action = match decision.verdict.kind() {
                    VerdictKind::Retry => "node_decided_retry",
                    VerdictKind::Succeed => "node_decided_succeed",
                    VerdictKind::Fail => "node_decided_fail",
                };
                Some((action, self.instance_path(decision.instance)?))
            }
            Command::Drain { forager } => of_forager("forager_drained", *forager),
            Command::Undrain { forager } => of_forager("forager_undrained", *forager),
            Command::DeleteTool { name } => Some(("tool_deleted", name.to_string())),
            Command::Schedule(ScheduleCommand::TriggerRun { id, .. }) => Some(("schedule_triggered", id.to_string())),
            Command::Schedule(ScheduleCommand::Backfill { id, .. }) => Some(("schedule_backfilled", id.to_string())),
            Command::Files(command) => match **command {
                FilesCommand::PutBundle { digest, .. } => Some(("bundle_uploaded", digest.to_string())),
                FilesCommand::SetStore { .. } => Some(("store_adopted", String::new())),
                _ => None,
            },
            Command::Archive(_) => None,
            // The last event counts, because creating a token can first revoke an expired one.
            _ => events.iter().rev().find_map(describe_event),
        }
    }

    fn graph_id(&self, graph: GraphNo) -> Option<&Name> {
        Some(&self.state.graph(graph)?.shape().graph().id)
    }

    fn instance_path(&self, InstanceId { graph, node, index }: InstanceId) -> Option<String> {
        Some(format!("{}/{}", self.graph_id(graph)?, self.state.graph(graph)?.instance_name(node, index)))
    }
}

#[expect(clippy::wildcard_enum_match_arm, reason = "the other events are consequences of a change")]
fn describe_event(event: &Event) -> Option<(&str, String)> {
    let (action, name) = match event {
        Event::GraphRemoved { id, .. } => ("graph_deleted", id),
        Event::ForagerForgotten { name, .. } => ("forager_removed", name),
        Event::Tool { name } => ("tool_applied", name),
        Event::Schedule { id, change: ScheduleEvent::Applied } => ("schedule_applied", id),
        Event::Schedule { id, change: ScheduleEvent::Paused } => ("schedule_paused", id),
        Event::Schedule { id, change: ScheduleEvent::Resumed } => ("schedule_resumed", id),
        Event::Schedule { id, change: ScheduleEvent::Deleted } => ("schedule_deleted", id),
        Event::Access(AccessEvent::Token { name, revoked: false }) => ("token_created", name),
        Event::Access(AccessEvent::Token { name, revoked: true }) => ("token_revoked", name),
        Event::Access(AccessEvent::ForagerRevoked(name)) => ("forager_revoked", name),
        Event::Access(AccessEvent::Announced { action, member }) => {
            return Some((action.as_str(), member.map_or_default(|member| member.to_string())));
        }
        Event::Drill { id, outcome, .. } => {
            return Some((if outcome.is_some() { "drill_ended" } else { "drill_started" }, id.to_string()));
        }
        _ => return None,
    };
    Some((action, name.to_string()))
}
