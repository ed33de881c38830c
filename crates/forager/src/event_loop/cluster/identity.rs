//! The identity of this forager process in the cluster.

use std::sync::Arc;

use antfarm_model::Incarnation;

use crate::journal::Registration;

/// The identity of this forager process, and of the previous process whose journal it inherited.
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
    pub(crate) fn incarnation(&self) -> Option<Incarnation> {
        self.incarnation
    }

    /// Whether the machine has rebooted since the previous process was registered.
    pub(crate) fn rebooted(&self) -> bool {
        self.former.as_ref().is_some_and(|former| former.boot_id != self.boot_id)
    }

    /// This process's registration or, if it has not registered yet, the previous process's.
    pub(crate) fn registration(&self) -> Option<Registration> {
        let own = |incarnation| Registration { incarnation, boot_id: Arc::clone(&self.boot_id) };
        self.incarnation.map(own).or_else(|| self.former.clone())
    }

    /// Sets the incarnation. Returns the registration if it is new.
    pub(super) fn register(&mut self, incarnation: Incarnation) -> Option<Registration> {
        if self.incarnation.replace(incarnation) == Some(incarnation) { None } else { self.registration() }
    }
}
