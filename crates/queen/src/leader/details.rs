//! Commits each forager's protocol level, labels, capacity, names of secrets and prefetch offer to the state, for task placement.

use std::collections::BTreeSet;
use std::sync::Arc;

use antfarm_model::{FeatureLevel, ForagerNo, ProtocolLevel};
use antfarm_protocol::Prefetch;
use antfarm_protocol::session::Profile;
use antfarm_scheduler::{Command, ForagerCapacity, LeaseCommand, ResourceCommand, Rule, State};

use super::connections::Connections;
use super::context::Context;
use super::proposals::{Item, Origin, Proposals};
use super::sessions::{ActiveSessions, Session};

/// Compares the details of foragers' sessions with the state, and proposes any differences. If the feature level cannot
/// store the details, the comparison waits for the upgrade.
#[derive(Default)]
pub(super) struct DetailRecorder {
    unchecked: BTreeSet<ForagerNo>,
    /// The cluster's feature level at the last comparison.
    cluster: Option<FeatureLevel>,
}

impl DetailRecorder {
    pub(super) fn check_later(&mut self, forager: ForagerNo) {
        self.unchecked.insert(forager);
    }

    pub(super) fn record(
        &mut self,
        context: &Context,
        sessions: &ActiveSessions,
        connections: &mut Connections,
        proposals: &mut Proposals,
    ) {
        if self.cluster != Some(FeatureLevel::LATEST) {
            let cluster = Some(context.read(State::feature_level));
            if std::mem::replace(&mut self.cluster, cluster) != cluster {
                self.unchecked.extend(sessions.iter().map(|session| session.forager));
            }
        }
        if !self.cluster.is_some_and(|level| Rule::ForagerDetails.applies_at(level)) {
            return;
        }
        for forager in std::mem::take(&mut self.unchecked) {
            let Some(Session { id, incarnation, .. }) = sessions.of(forager) else { continue };
            let Some(connection) = connections.get_mut(id) else { continue };
            let mut commands = Vec::new();
            if let Some(Prefetch { depth, tools }) = connection.prefetch.take() {
                commands.push(Command::Lease(LeaseCommand::SetPrefetch { forager, incarnation, depth, tools }));
            }
            let (level, Profile { labels, resources, secrets }) = (connection.level(), &connection.profile);
            let capacity =
                resources.clone().map(|it| ForagerCapacity { resources: it.capacity, enforcement: it.enforcement });
            context.read(|state| {
                let implied = (!state.follows(Rule::ExplicitProtocolLevels)).then_some(ProtocolLevel::V1);
                if state.protocol_level(forager).or(implied) != Some(level) {
                    commands.push(Command::Lease(LeaseCommand::set_protocol_level(forager, incarnation, level)));
                }
                if state.follows(Rule::Resources) && state.forager_capacity(forager) != capacity.as_ref() {
                    let capacity = capacity.map(Arc::new);
                    commands.push(ResourceCommand::SetCapacity { forager, incarnation, capacity }.into());
                }
                if state.follows(Rule::Secrets) && state.forager_secrets(forager) != secrets {
                    commands.push(Command::Lease(LeaseCommand::SetSecrets {
                        forager,
                        incarnation,
                        secrets: secrets.clone(),
                    }));
                }
                if state.forager_labels(forager).map_or(!labels.is_empty(), |stored| stored != labels) {
                    commands.push(Command::Lease(LeaseCommand::SetLabels {
                        forager,
                        incarnation,
                        labels: labels.clone(),
                    }));
                }
            });
            if !commands.is_empty() {
                proposals.queue(Item { commands, origin: Origin::Internal });
            }
        }
    }
}
