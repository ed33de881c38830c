//! Records the protocol level of each forager in the state, where placement reads it.

use std::collections::BTreeSet;

use antfarm_model::{FeatureLevel, ForagerNo};
use antfarm_scheduler::{Command, LeaseCommand, State};

use super::connections::Connections;
use super::context::Context;
use super::proposals::{Item, Origin, Proposals};
use super::sessions::{ActiveSessions, Session};

/// The foragers whose sessions have not been compared with the state. They wait here until the cluster is upgraded.
#[derive(Default)]
pub(super) struct Levels(BTreeSet<ForagerNo>);

impl Levels {
    pub(super) fn check_later(&mut self, forager: ForagerNo) {
        self.0.insert(forager);
    }

    pub(super) fn record(
        &mut self,
        context: &Context,
        sessions: &ActiveSessions,
        connections: &mut Connections,
        proposals: &mut Proposals,
    ) {
        if self.0.is_empty() || context.read(State::feature_level) < FeatureLevel::V2 {
            return;
        }
        for forager in std::mem::take(&mut self.0) {
            let Some(Session { id, incarnation, .. }) = sessions.of(forager) else { continue };
            let Some(level) = connections.get_mut(id).map(|connection| connection.level()) else { continue };
            if level != context.read(|state| state.forager_level(forager)) {
                let commands = vec![Command::Lease(LeaseCommand::SetLevel { forager, incarnation, level })];
                proposals.queue(Item { commands, origin: Origin::Internal });
            }
        }
    }
}
