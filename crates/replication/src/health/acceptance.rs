//! Whether an operator must accept a cluster that seems to have started empty by accident.
//!
//! Each member stores the highest value that it has seen, and the reports spread it. That needs no log entry, so it
//! works at every feature level.

use antfarm_storage::{Fact, LogEngine, StorageError};
use serde::{Deserialize, Serialize};

use super::Health;
use crate::codec::{self, Kind};
use crate::log_store::durable;

/// The storage key. See [`INITIAL_LEVEL`](crate::levels::INITIAL_LEVEL) for its form.
pub(crate) const ACCEPTANCE: Fact = Fact::PeerDisk(u64::MAX - 3);

/// A cluster only moves to later values.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Acceptance {
    /// Nothing suggests an accident.
    #[default]
    NotNeeded,
    /// The foragers of an earlier cluster refused this one before it was in use, so it refuses work.
    Needed,
    /// An operator wants this cluster.
    Given,
}

impl Health {
    pub(super) fn load_acceptance(&self, engine: &dyn LogEngine) {
        let stored = engine.fact(ACCEPTANCE).and_then(|bytes| codec::decode(Kind::Acceptance, &bytes).ok());
        self.state().own.acceptance = stored.unwrap_or_default();
    }

    /// Takes effect at once, and does not wait for the disk. A failed write stops the replica.
    pub(crate) fn raise_acceptance(&self, engine: &dyn LogEngine, to: Acceptance) {
        let mut state = self.state(); // the lock orders the writes
        if to > state.own.acceptance {
            state.own.acceptance = to;
            engine.save_fact(ACCEPTANCE, codec::encode(Kind::Acceptance, &to), Box::new(drop));
        }
    }

    pub(crate) async fn accept(&self, engine: &dyn LogEngine) -> Result<(), StorageError> {
        self.state().own.acceptance = Acceptance::Given;
        let bytes = codec::encode(Kind::Acceptance, &Acceptance::Given);
        durable(|on_durable| engine.save_fact(ACCEPTANCE, bytes, on_durable)).await
    }
}
