//! Announces the cluster's store to foragers, and records their reports about it and about their transfers.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use antfarm_model::{ForagerNo, StoreMarker};
use antfarm_protocol::{ClusterStore, ForagerStore, StoreStatus, Transfer};
use antfarm_scheduler::{AttemptId, Capability, Command, FilesCommand, Rule, State};

use super::archiver::Archiver;
use super::backups::Backups;
use super::connections::Connections;
use super::context::Context;
use super::convert;
use super::proposals::{Item, Origin, Proposals};
use super::sessions::{ActiveSessions, Session};
use super::store_upkeep::StoreUpkeep;
use crate::store::{ForagerReport, SharedReports};

/// The maximum length of a forager's error text that is kept, in characters.
const MAX_TEXT_CHARS: usize = 1_024;

/// The leader's side of the forager protocol's messages about files.
pub(super) struct Files {
    context: Context,
    /// The cluster's marker in the applied state.
    marker: Option<StoreMarker>,
    /// Foragers whose sessions have not been sent `marker`.
    unannounced: BTreeSet<ForagerNo>,
    /// Foragers whose latest report about the store must be compared with the state.
    unchecked: BTreeSet<ForagerNo>,
    /// Foragers with a `ForagerStore` command that is not applied yet. They are compared again afterwards.
    proposed: BTreeSet<ForagerNo>,
    reports: Arc<SharedReports>,
    /// `None` if this queen has no store.
    upkeep: Option<StoreUpkeep>,
    _archiver: Archiver,
    _backups: Option<Backups>,
}

impl Files {
    pub(super) fn new(context: Context) -> Self {
        let reports = context.shared.store.start_reports();
        let archiver = Archiver::start(&context, Arc::clone(&reports));
        let upkeep = StoreUpkeep::start(&context, Arc::clone(&reports));
        let (marker, (unannounced, unchecked, proposed)) = (context.read(State::store_marker), Default::default());
        Self {
            _backups: Backups::start(&context, Arc::clone(&reports)),
            context,
            marker,
            unannounced,
            unchecked,
            proposed,
            reports,
            upkeep,
            _archiver: archiver,
        }
    }

    pub(super) fn upkeep(&self) -> Option<&StoreUpkeep> {
        self.upkeep.as_ref()
    }

    pub(super) fn attach(&mut self, forager: ForagerNo) {
        self.unannounced.extend(self.marker.map(|_| forager));
    }

    pub(super) fn detach(&mut self, forager: ForagerNo) {
        self.reports.lock().foragers.remove(&forager);
    }

    /// Starts announcing the cluster's marker if it has changed. Reports about another store are dropped.
    pub(super) fn follow_marker(&mut self, sessions: &ActiveSessions) {
        let marker = self.context.read(State::store_marker);
        let before = std::mem::replace(&mut self.marker, marker);
        if before != marker {
            self.unannounced.extend(sessions.iter().map(|session| session.forager));
        }
        if !before.zip(marker).is_some_and(|(before, now)| before.is_same_store(now)) {
            self.reports.lock().foragers.values_mut().for_each(|report| report.store = None);
        }
    }

    pub(super) fn announce(&mut self, sessions: &ActiveSessions, connections: &mut Connections) {
        let Some(marker) = self.marker else { return };
        for session in std::mem::take(&mut self.unannounced).into_iter().filter_map(|forager| sessions.of(forager)) {
            if let Some(connection) = connections.get_mut(session.id) {
                // An older forager would restart its transfers at each renewal.
                let is_old = !connection.supports(Capability::Renewals);
                let needs_first = is_old && self.context.read(|state| state.follows(Rule::StoreUpkeep));
                let marker = if needs_first { marker.first() } else { marker };
                connection.queue(ClusterStore { epoch: self.context.epoch, marker });
            }
        }
    }

    pub(super) fn on_store(&mut self, forager: ForagerNo, store: &ForagerStore) {
        if self.marker.is_some_and(|marker| marker.is_same_store(store.marker)) {
            let store = ForagerStore { detail: printable(&store.detail), ..*store };
            self.update(forager, |report| report.store = Some(store));
            self.unchecked.insert(forager);
        }
    }

    /// Publishes the progress of open attempts, and proposes `Uploading` for each upload that is new in this session.
    pub(super) fn on_transfers(&self, forager: ForagerNo, transfers: Vec<Transfer>, proposals: &mut Proposals) {
        let (mut open, mut uploads) = (BTreeMap::<AttemptId, Transfer>::new(), BTreeSet::new());
        self.context.read(|state| {
            for transfer in transfers {
                let id = convert::attempt_id(transfer.attempt);
                if state.holder(&id) != Some(forager) {
                    continue;
                }
                // A node has outputs only at a feature level that permits the command.
                if transfer.upload && has_outputs(state, id) && !state.is_uploading_outputs(&id) {
                    uploads.insert(id);
                }
                open.insert(id, Transfer { error: transfer.error.as_deref().map(printable), ..transfer });
            }
        });
        self.update(forager, |report| {
            uploads.retain(|id| !report.transfers.get(id).is_some_and(|before| before.upload));
            report.transfers = open;
        });
        for attempt in uploads {
            let commands = vec![FilesCommand::Uploading { forager, attempt }.into()];
            proposals.queue(Item { commands, origin: Origin::Internal });
        }
    }

    fn update(&self, forager: ForagerNo, change: impl FnOnce(&mut ForagerReport)) {
        let Some(name) = self.context.read(|state| Some(state.forager(forager)?.name.clone())) else { return };
        match self.reports.lock().foragers.entry(forager) {
            Entry::Occupied(report) => change(report.into_mut()),
            Entry::Vacant(room) => change(room.insert(ForagerReport { name, store: None, transfers: BTreeMap::new() })),
        }
    }

    /// Proposes the verifications that differ from the state. An outage does not withdraw a verification, so that it
    /// only delays a forager's transfers.
    pub(super) fn record_stores(&mut self, sessions: &ActiveSessions, proposals: &mut Proposals) {
        for forager in std::mem::take(&mut self.unchecked) {
            let Some(session @ Session { incarnation, .. }) = sessions.of(forager) else { continue };
            let reported = self.reports.lock().foragers.get(&forager).and_then(|one| Some(one.store.as_ref()?.status));
            let marker = match reported {
                Some(StoreStatus::Same) => self.marker,
                Some(StoreStatus::Different | StoreStatus::Unconfigured) => None,
                Some(StoreStatus::Unreachable) | None => continue,
            };
            if self.context.read(|state| state.forager_store(forager)) != marker && self.proposed.insert(forager) {
                let command: Command = FilesCommand::ForagerStore { forager, incarnation, marker }.into();
                proposals.queue(Item { commands: vec![command], origin: Origin::ForagerStore(session) });
            }
        }
    }

    /// Compares the forager's report again, because it may have changed since the command was proposed. A refused command
    /// is not repeated for the same session.
    pub(super) fn on_store_applied(&mut self, sessions: &ActiveSessions, of: Session, is_accepted: bool) {
        self.proposed.remove(&of.forager);
        if is_accepted || sessions.of(of.forager) != Some(of) {
            self.unchecked.insert(of.forager);
        }
    }
}

/// Whether the attempt's node declares outputs, or may attach files.
pub(super) fn has_outputs(state: &State, id: AttemptId) -> bool {
    state.graph(id.instance.graph).is_some_and(|graph| graph.shape().may_have_outputs_at(id.instance.node))
}

/// Shortens a forager's text to one line without control characters, because it ends up in alarms and terminals.
fn printable(text: &str) -> String {
    text.chars().take(MAX_TEXT_CHARS).map(|c| if c.is_control() { ' ' } else { c }).collect()
}
