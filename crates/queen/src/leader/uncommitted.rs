//! The planted bug [`Bug::SentBeforeCommit`]: sends assignments when they are proposed, with a predicted fencing token.

use antfarm_model::LogIndex;
use antfarm_planted::{Bug, planted};
use antfarm_scheduler::{AttemptId, Command, InFlight};

use super::assignment::AssignmentBuilder;
use super::context::Context;
use super::outbox::Outbox;
use super::sessions::ActiveSessions;

pub(super) fn send(
    context: &Context,
    sessions: &ActiveSessions,
    in_flight: &InFlight,
    commands: &[Command],
    outbox: &mut Outbox,
) {
    if !planted(Bug::SentBeforeCommit) {
        return;
    }
    let now = context.clock.now();
    context.read(|state| {
        let fence = state.fence(LogIndex(state.applied().index.0 + in_flight.len() as u64));
        let mut builder = AssignmentBuilder::new(state, context, now.wall);
        for command in commands {
            let Command::Assign { forager, incarnation, instances } = command else { continue };
            let Some(session) = sessions.of(*forager) else { continue };
            for instance in instances.iter() {
                if let Ok(Some(assign)) = builder.build(*incarnation, AttemptId { instance, fence }, None) {
                    outbox.push(session.id, assign);
                }
            }
        }
    });
}
