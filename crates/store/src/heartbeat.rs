//! The object by which a running cluster protects what it needs from another cluster's prune.

use antfarm_model::Namespace;
use serde::{Deserialize, Serialize};

use crate::{BackendError, Store, StoreError, keys};

const MAX_HEARTBEAT_BYTES: u64 = 64 << 10;

/// What a cluster's leader writes periodically, as JSON.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Heartbeat {
    /// When it was written, in milliseconds since the Unix epoch.
    pub wall_ms: u64,
    /// The clusters that this one was restored from, and whose objects it may read.
    pub inherited: Vec<Namespace>,
}

impl Store {
    /// Replaces a cluster's heartbeat.
    pub async fn write_heartbeat(&self, namespace: Namespace, heartbeat: &Heartbeat) -> Result<(), StoreError> {
        let json = serde_json::to_vec(heartbeat).map_err(|error| self.error("write to", BackendError::new(error)))?;
        self.put_at_most(&keys::heartbeat(namespace), json.into(), MAX_HEARTBEAT_BYTES).await
    }

    /// A cluster's latest heartbeat, if it has a readable one.
    pub async fn heartbeat(&self, namespace: Namespace) -> Result<Option<Heartbeat>, StoreError> {
        let object = self.get(&keys::heartbeat(namespace), None, MAX_HEARTBEAT_BYTES).await?;
        Ok(object.and_then(|json| serde_json::from_slice(&json).ok()))
    }
}
