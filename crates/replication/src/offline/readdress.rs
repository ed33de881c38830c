//! Copies a replica's data, rewriting the member addresses in every stored configuration.
//!
//! No log id changes, so the replica keeps its votes and acknowledgements, and the cluster loses nothing.

use std::collections::{BTreeMap, BTreeSet};

use antfarm_model::MemberId;
use antfarm_storage::{Fact, Record};
use futures_util::future::BoxFuture;
use openraft::EntryPayload;

use super::{OfflineError, Store};
use crate::health::{ACCEPTANCE, DIVERGED};
use crate::levels::INITIAL_LEVEL;
use crate::log_store::durable;
use crate::member::{Member, RaftMember};
use crate::raft_id::RaftId;
use crate::record::encode_entry;
use crate::repair::REPAIRED;
use crate::snapshot;
use crate::types::{Membership, StoredMembership};

impl Store {
    /// Copies this store to the empty `target` with new member addresses. Members not listed in `addresses` keep their
    /// old addresses.
    pub fn readdress<'a>(
        &'a self,
        target: &'a Self,
        addresses: &'a BTreeMap<MemberId, Member>,
    ) -> BoxFuture<'a, Result<(), OfflineError>> {
        Box::pin(async move {
            target.check_empty()?;
            let mut mentioned = BTreeSet::new();
            let mut rewrite = |membership: &Membership| {
                mentioned.extend(membership.nodes().map(|(id, _)| *id));
                let moved = |(id, member): (&u64, &RaftMember)| {
                    (*id, addresses.get(&RaftId(*id).member()).map_or_else(|| member.clone(), |to| member.moved_to(to)))
                };
                let members: BTreeMap<u64, RaftMember> = membership.nodes().map(moved).collect();
                Membership::new(membership.get_joint_config().clone(), members).expect("the ids are unchanged")
            };
            if let Some(file) = self.files.latest()? {
                let (mut meta, mut reader) = snapshot::open(&self.files, &file)?;
                let stored = &meta.last_membership;
                meta.last_membership = StoredMembership::new(*stored.log_id(), rewrite(stored.membership()));
                let mut writer = snapshot::begin(&target.files, &meta)?;
                while let Some(chunk) = reader.next_chunk()? {
                    writer.write(&chunk)?;
                }
                writer.finish()?;
            }
            let first = self.engine.bounds().first;
            if let Some(purged) = first.checked_sub(1) {
                durable(|done| target.engine.purge_to(purged, done)).await?;
            }
            for batch in self.batches(first) {
                let records = batch?.into_iter().map(|mut entry| {
                    if let EntryPayload::Membership(membership) = &mut entry.payload {
                        *membership = rewrite(membership);
                    }
                    Record { index: entry.log_id.index, payload: encode_entry(&entry) }
                });
                let records = records.collect();
                durable(|done| target.engine.append(records, done)).await?;
            }
            if let Some(vote) = self.engine.vote() {
                durable(|done| target.engine.save_vote(vote, done)).await?;
            }
            let disks = mentioned.into_iter().map(Fact::PeerDisk);
            let own = [INITIAL_LEVEL, DIVERGED, REPAIRED, ACCEPTANCE, Fact::Purged, Fact::Committed, Fact::Identity];
            for fact in disks.chain(own) {
                if let Some(value) = self.engine.fact(fact) {
                    target.save_fact(fact, value).await?;
                }
            }
            Ok(())
        })
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;
    use std::sync::Arc;

    use antfarm_model::FeatureLevel;
    use antfarm_storage::{MemoryDisk, MemoryEngine, SnapshotFiles};

    use super::*;
    use crate::levels::Levels;

    fn empty_store() -> Store {
        let files = SnapshotFiles::open(Arc::new(MemoryDisk::new()), Path::new("/snapshots"));
        Store::new(Arc::new(MemoryEngine::new()), files.expect("the disk is in memory"))
    }

    #[tokio::test]
    async fn the_copy_keeps_the_feature_level_that_was_agreed_at_bootstrap() {
        let (source, target) = (empty_store(), empty_store());
        let levels = |store: &Store| Levels::new(FeatureLevel::LATEST, store.engine.clone());
        levels(&source).set_initial(FeatureLevel::V3).await.expect("it is stored");
        source.readdress(&target, &BTreeMap::new()).await.expect("the target is empty");
        assert_eq!(levels(&target).initial(), FeatureLevel::V3);
    }
}
