//! Deletes the archive's expired objects, including those of batches that were never committed.

use antfarm_model::{Elapsed, Namespace};

use super::keys::{self, HOUR_MS};
use crate::keys::child;
use crate::{Store, StoreError, Usage};

impl Store {
    /// Deletes what a cluster archived before `horizon`, which must be committed. Returns what was deleted.
    pub async fn delete_expired(&self, namespace: Namespace, horizon: Elapsed) -> Result<Usage, StoreError> {
        let (mut usage, last) = (Usage::default(), horizon.0 / HOUR_MS);
        let hours = self.prefixes(&keys::root(namespace), |name| name.parse::<u64>().ok()).await?;
        for hour in hours.into_iter().take_while(|hour| *hour < last) {
            usage += self.delete_prefix(keys::hour(namespace, hour)).await?;
        }
        let (prefix, mut expired) = (keys::hour(namespace, last), Vec::new());
        for (name, bytes) in self.list(&prefix).await?.objects {
            if keys::written_at(&name).is_some_and(|at| at < horizon) {
                expired.push(child(&prefix, &name));
                usage += Usage { objects: 1, bytes };
            }
        }
        self.delete(&expired).await?;
        Ok(usage)
    }
}
