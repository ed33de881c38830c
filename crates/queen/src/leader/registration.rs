//! Turns a forager's hello into a registration.

use std::collections::BTreeMap;

use antfarm_model::Incarnation;
use antfarm_protocol::{Hello, Refused};
use antfarm_scheduler::{AttemptId, Command, Ending, Refusal, Registration};

use super::context::Context;
use super::convert;
use super::proposals::{Item, Origin, Proposals};
use super::results::Report;
use super::sessions::{ActiveSessions, Session};
use crate::sessions::SessionId;

/// Maximum number of reports buffered per pending registration. The forager resends any that are dropped.
const MAX_EARLY_REPORTS: usize = 65_536;

/// What the leader does with a hello.
pub(super) enum Admission {
    /// The hello comes from the forager's current incarnation, which resumes without a log entry.
    Resume(Session),
    /// The name is free or may be taken over, so a new incarnation is registered.
    Register,
    Refuse(Refused),
}

/// Checks a hello against the applied state, so that repeated hellos for a taken name cost no log entries.
pub(super) fn admit(context: &Context, sessions: &ActiveSessions, id: SessionId, hello: &Hello) -> Admission {
    let cluster = &context.shared.config.cluster_id;
    if let Some(other) = hello.cluster.as_ref().filter(|other| *other != cluster) {
        let reason =
            format!("this is cluster {cluster}, but the forager belongs to {other}; check the queen addresses").into();
        return Admission::Refuse(Refused { reason, retry: false });
    }
    context.read(|state| {
        let Some(record) = state.forager_named(hello.name.as_str()) else { return Admission::Register };
        // A hello that the forager sent before its welcome arrived has no incarnation, although its session may already
        // have one.
        let session = sessions.of(record.no).filter(|session| session.id == id);
        let incarnation = hello.incarnation.or(session.map(|session| session.incarnation));
        if !record.lost && (incarnation == Some(record.incarnation) || record.is_process(hello.process)) {
            Admission::Resume(Session { id, forager: record.no, incarnation: record.incarnation })
        } else if record.may_be_followed_by(hello.process, journal_owner(hello)) {
            Admission::Register
        } else {
            Admission::Refuse(convert::refused(&Refusal::NameHeld(hello.name.clone())))
        }
    })
}

/// Registrations that are queued or proposed, but not applied yet.
#[derive(Default)]
pub(super) struct Registrations(BTreeMap<SessionId, PendingRegistration>);

pub(super) struct PendingRegistration {
    hello: Hello,
    early_reports: Vec<Report>,
}

impl Registrations {
    /// Queues a registration. If the session already has one pending, only its hello is replaced.
    pub(super) fn start(&mut self, context: &Context, id: SessionId, hello: Hello, proposals: &mut Proposals) {
        if let Some(pending) = self.0.get_mut(&id) {
            pending.hello = hello;
            return;
        }
        proposals.queue(Item { commands: vec![command(context, &hello)], origin: Origin::Registration(id) });
        self.0.insert(id, PendingRegistration { hello, early_reports: Vec::new() });
    }

    pub(super) fn pending(&mut self, id: SessionId) -> Option<&mut PendingRegistration> {
        self.0.get_mut(&id)
    }

    /// Returns the session's latest hello and its buffered reports.
    pub(super) fn remove(&mut self, id: SessionId) -> Option<(Hello, Vec<Report>)> {
        self.0.remove(&id).map(|pending| (pending.hello, pending.early_reports))
    }
}

impl PendingRegistration {
    /// Keeps a report until the registration is applied.
    pub(super) fn buffer(&mut self, report: Report) {
        if self.early_reports.len() < MAX_EARLY_REPORTS {
            self.early_reports.push(report);
        }
    }
}

fn command(context: &Context, hello: &Hello) -> Command {
    let reported = hello.running.iter().chain(&hello.unstarted).chain(&hello.ended);
    let reported = reported.map(|attempt| convert::attempt_id(*attempt));
    // List only open attempts, which the new incarnation can take over, and lost attempts, whose recorded loss can be
    // reverted. Omitting the rest bounds the size of the entry.
    let known = context.read(|state| {
        let Some(former) = state.forager_named(hello.name.as_str()) else { return Vec::new() };
        let was_lost = |id: &AttemptId| {
            let mut closed = state.instance(id.instance).into_iter().flat_map(|(_, instance)| &instance.closed);
            closed.any(|closed| (closed.fence, closed.forager, closed.ending) == (id.fence, former.no, Ending::Lost))
        };
        reported.filter(|id| state.holder(id) == Some(former.no) || was_lost(id)).collect()
    });
    Command::Register(Registration {
        known,
        name: hello.name.clone(),
        process: hello.process,
        former: journal_owner(hello),
        rebooted: hello.rebooted,
        slots: hello.slots,
        class_slots: hello.class_slots.0,
        prefetch: hello.prefetch,
        tools: hello.tools.clone(),
        poison_limit: context.settings.poison_limit,
    })
}

/// The incarnation that wrote the forager's journal: the current one, or its predecessor after a restart.
fn journal_owner(hello: &Hello) -> Option<Incarnation> {
    hello.incarnation.or(hello.former)
}
