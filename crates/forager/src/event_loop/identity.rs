//! The identity of this forager process in the cluster.

use std::sync::Arc;

use antfarm_model::Incarnation;
use antfarm_storage::StorageError;

use crate::event_loop::EventLoop;
use crate::journal::{Record, Registration};

/// The identity of this process, and of the previous one whose journal it inherited.
pub(crate) struct Identity {
    former: Option<Registration>,
    incarnation: Option<Incarnation>,
    process: u64,
    boot_id: Arc<str>,
}

impl Identity {
    /// The identity of a process that is not registered yet. `process` is a random number.
    pub(crate) fn new(former: Option<Registration>, process: u64, boot_id: Arc<str>) -> Self {
        Self { former, incarnation: None, process, boot_id }
    }

    /// The random number that identifies this process.
    pub(super) fn process(&self) -> u64 {
        self.process
    }

    /// The incarnation of the process that wrote the journal before this one.
    pub(super) fn former(&self) -> Option<Incarnation> {
        self.former.as_ref().map(|former| former.incarnation)
    }

    /// The incarnation of this process.
    pub(super) fn incarnation(&self) -> Option<Incarnation> {
        self.incarnation
    }

    /// Whether the machine has rebooted since the previous process was registered.
    pub(crate) fn rebooted(&self) -> bool {
        self.former.as_ref().is_some_and(|former| former.boot_id != self.boot_id)
    }

    /// The journal record of the latest registration.
    pub(super) fn record(&self) -> Option<Record> {
        let former = || {
            self.former.clone().map(|Registration { incarnation, boot_id }| Record::Registered { incarnation, boot_id })
        };
        let own = |incarnation| Record::Registered { incarnation, boot_id: Arc::clone(&self.boot_id) };
        self.incarnation.map(own).or_else(former)
    }
}

impl EventLoop {
    /// Records the incarnation that a leader assigned. It is journaled durably before any of its work starts.
    pub(super) fn register(&mut self, incarnation: Incarnation) -> Result<(), StorageError> {
        let identity = &mut self.parts.identity;
        if identity.incarnation == Some(incarnation) {
            return Ok(());
        }
        identity.incarnation = Some(incarnation);
        tracing::info!(forager = %self.parts.config.name, %incarnation, "registered");
        let boot_id = Arc::clone(&identity.boot_id);
        self.parts.history.registered(incarnation);
        self.parts.journal.append_synced(&Record::Registered { incarnation, boot_id })
    }
}
