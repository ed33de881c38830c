//! `Notify`: maintains the outbox, and adds a notice for each event of an entry that a person should learn of.

use std::collections::BTreeSet;
use std::sync::Arc;

use antfarm_model::{DrillId, GraphNo, Name, NodeNo};

use super::Step;
use crate::command::{Event, NotifyCommand};
use crate::machine::Pending;
use crate::state::{
    Cursor, DrillOutcome, GraphRecord, GraphState, HealthStatus, InstanceId, InstanceState, Instances, Notice,
    NoticeKind, Outbox, Reply, Reported, RunOutcome, ScheduleEvent, Stage,
};

/// The most nodes that the first receivers are told of, for decisions and for approvals.
const MAX_ANNOUNCED: usize = 500;

impl Step<'_> {
    pub(super) fn notify(&mut self, command: &NotifyCommand) -> Reply {
        let now = self.wall();
        match command {
            NotifyCommand::SetReceivers(names) => {
                let outbox = self.outbox();
                let is_first = outbox.receivers.is_empty() && !names.is_empty();
                let new = Cursor { delivered: outbox.next, sending: outbox.next };
                let cursor = |name: &Name| (name.clone(), outbox.receivers.get(name).copied().unwrap_or(new));
                outbox.receivers = names.iter().map(cursor).collect();
                outbox.alarms.retain(|_| !names.is_empty());
                if is_first {
                    self.announce_pending();
                }
            }
            NotifyCommand::Advance { receiver, cursor } => {
                let Outbox { receivers, next, .. } = self.outbox();
                if let Some(Cursor { delivered, sending }) = receivers.get_mut(receiver) {
                    *delivered = cursor.delivered.clamp(*delivered, *next);
                    *sending = cursor.sending.clamp(*delivered.max(sending), *next);
                }
            }
            NotifyCommand::SetAlarms(alarms) => {
                let outbox = self.outbox();
                let before = std::mem::replace(&mut outbox.alarms, alarms.keys().cloned().collect());
                for (key, message) in alarms.iter().filter(|(key, _)| !before.contains(*key)) {
                    let subject = Some(Arc::clone(key));
                    outbox.push(Notice { subject, ..Notice::new(NoticeKind::AlarmRaised, now, message) });
                }
            }
            NotifyCommand::ReportSchedule { id, reported, detail } => self.report_schedule(id, *reported, detail),
        }
        self.outbox().trim();
        Reply::Done
    }

    /// Nobody has been told of what began to wait while there was no receiver, such as the decisions after a restore.
    fn announce_pending(&mut self) {
        let mut notices = Vec::new();
        for (kind, notice_kind) in
            [(Pending::Decision, NoticeKind::DecisionWaiting), (Pending::Approval, NoticeKind::ApprovalWaiting)]
        {
            let first_after = |after| self.state.pending(kind, None, after).next();
            let next_node = |id: &InstanceId| first_after(Some(InstanceId { index: u32::MAX, ..*id }));
            let mut firsts = std::iter::successors(first_after(None), next_node);
            notices.extend(firsts.by_ref().take(MAX_ANNOUNCED).filter_map(|InstanceId { graph, node, index }| {
                self.of_waiting(&Instances { graph, node, start: index, len: 1 }, &mut BTreeSet::new())
            }));
            if firsts.next().is_some() {
                let detail = format!("only {MAX_ANNOUNCED} were announced; `antfarm node pending` lists all");
                notices.push(Notice::new(notice_kind, self.wall(), &detail));
            }
        }
        for notice in notices {
            self.outbox().push(notice);
        }
    }

    fn report_schedule(&mut self, id: &Name, reported: Reported, detail: &str) {
        let before = self.change_schedule(id, |record| std::mem::replace(&mut record.reported, reported));
        if before.is_some_and(|before| before.status != reported.status) {
            let kind = match reported.status {
                HealthStatus::Ok => NoticeKind::ScheduleRecovered,
                HealthStatus::Failing => NoticeKind::ScheduleFailing,
                HealthStatus::Late => NoticeKind::ScheduleLate,
            };
            let notice = Notice { schedule: Some(id.clone()), ..Notice::new(kind, self.wall(), detail) };
            self.outbox().push(notice);
        }
    }

    /// Ends an entry. The instances of one node that wait for an answer or a decision share a notice.
    pub(super) fn add_notices(&mut self) {
        if self.state.core.outbox.receivers.is_empty() {
            return;
        }
        let mut seen = BTreeSet::new();
        let asked = self.asked.iter().filter_map(|instances| self.of_waiting(instances, &mut seen));
        let mut notices: Vec<Notice> = asked.collect();
        notices.extend(self.events.iter().filter_map(|event| self.of_event(event, &mut seen)));
        for notice in notices {
            self.outbox().push(notice);
        }
    }

    #[expect(clippy::wildcard_enum_match_arm, reason = "most events need nobody's attention")]
    fn of_event(&self, event: &Event, seen: &mut BTreeSet<(GraphNo, NodeNo)>) -> Option<Notice> {
        match event {
            Event::Graph { graph, state: GraphState::Failed | GraphState::Expired, finished: true } => {
                let graph = self.state.graph(*graph)?;
                let (node, index) = first_failure(graph).unwrap_or((NodeNo(0), 0));
                let message = graph.failure_message(node, index);
                let detail = message.as_deref().unwrap_or("it missed its deadline");
                self.of_instance(NoticeKind::GraphFailed, graph, (node, index), detail)
            }
            Event::Instances { instances, state: InstanceState::NeedsDecision, .. } => self.of_waiting(instances, seen),
            Event::Schedule { id, change: ScheduleEvent::Run(run) } => {
                let RunOutcome::Failed(cause) = &run.outcome else { return None };
                Some(Notice { schedule: Some(id.clone()), ..Notice::new(NoticeKind::GraphFailed, self.wall(), cause) })
            }
            Event::Drill { id, plan, outcome: Some(DrillOutcome::Failed) } => {
                let results = self.state.drill_history().runs.back().map(|run| run.results.as_slice());
                let failed = results.unwrap_or_default().iter().find(|it| it.outcome == DrillOutcome::Failed);
                let detail = failed.map_or_else(|| plan.to_string(), |it| format!("{}: {}", it.name, it.detail));
                let subject = Some(id.to_string().into());
                Some(Notice { subject, ..Notice::new(NoticeKind::DrillFailed, self.wall(), &detail) })
            }
            _ => None,
        }
    }

    /// The notice about the first of these instances that still waits for a person.
    fn of_waiting(&self, instances: &Instances, seen: &mut BTreeSet<(GraphNo, NodeNo)>) -> Option<Notice> {
        let (graph, node) = (self.state.graph(instances.graph)?, instances.node);
        let (index, instance) = instances.iter().find_map(|id| {
            let instance = graph.instance(node, id.index)?;
            let is_asking = instance.stage == Stage::Asking && !graph.forbids_start(node);
            (is_asking || instance.state == InstanceState::NeedsDecision).then_some((id.index, instance))
        })?;
        let (kind, detail) = match graph.shape.options(node).approval() {
            Some(approval) => (NoticeKind::ApprovalWaiting, &*approval.prompt),
            None => (NoticeKind::DecisionWaiting, instance.text.as_deref().unwrap_or_default()),
        };
        self.of_instance(kind, graph, (node, index), detail).filter(|_| seen.insert((graph.no, node)))
    }

    /// `None` for a drill's canary.
    fn of_instance(&self, kind: NoticeKind, graph: &GraphRecord, at: (NodeNo, u32), detail: &str) -> Option<Notice> {
        let id = &graph.shape.graph().id;
        DrillId::owner_of(id.as_str()).is_none().then(|| Notice {
            graph: Some(id.clone()),
            schedule: graph.schedule.clone(),
            subject: Some(graph.instance_name(at.0, at.1).into()),
            ..Notice::new(kind, self.wall(), detail)
        })
    }

    fn outbox(&mut self) -> &mut Outbox {
        Arc::make_mut(&mut self.state.core.outbox)
    }
}

/// The innermost instance whose failure or expiry has decided the graph's state.
fn first_failure(graph: &GraphRecord) -> Option<(NodeNo, u32)> {
    let search = || {
        let nodes = (0..).map(NodeNo).take(graph.shape.submitted_count());
        nodes.filter(|node| !graph.shape.options(*node).optional).find_map(|node| {
            let has_failed = |index: &u32| {
                let state = graph.instance(node, *index).map(|it| it.state);
                matches!(state, Some(InstanceState::Failed | InstanceState::Expired))
            };
            Some((node, graph.equal_ranges(&graph.all_of(node)).map(|range| range.start).find(has_failed)?))
        })
    };
    let (node, index) = graph.stopped_by.map(|id| (id.node, id.index)).or_else(search)?;
    graph.failure_below(node, index).or(Some((node, index)))
}
