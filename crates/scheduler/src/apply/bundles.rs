//! `PutBundle` and `KeepBundle`: store a bundle once, and keep it while it is used or was recently asked for.

use std::collections::BTreeSet;
use std::sync::Arc;

use antfarm_model::ContentDigest;

use super::{Answer, Step};
use crate::command::{GraphSource, Refusal};
use crate::index::Timer;
use crate::machine::State;
use crate::state::{BundleRecord, Reply, Shape, StoredBundle};

impl Step<'_> {
    pub(super) fn put_bundle(
        &mut self,
        digest: ContentDigest,
        source: &GraphSource,
        datasets: &[ContentDigest],
    ) -> Answer {
        let parts = self.take_parts(source);
        if self.state.bundle(&digest).is_none() {
            let mut archive = StoredBundle::default();
            parts?.into_iter().for_each(|part| archive.push(part));
            let datasets: Arc<[_]> = datasets.iter().copied().collect::<BTreeSet<_>>().into_iter().collect();
            self.use_datasets(&datasets)?;
            let record = BundleRecord { archive, datasets, kept_until: self.elapsed(), users: 0 };
            self.state.core.files.bundles.insert(digest, record);
        }
        self.keep_bundle(digest)
    }

    pub(super) fn keep_bundle(&mut self, digest: ContentDigest) -> Answer {
        let until = self.elapsed().plus(StoredBundle::KEPT_FOR);
        let State { core, index, .. } = &mut *self.state;
        let record = core.files.bundles.get_mut(&digest).ok_or(Refusal::UnknownBundle(digest))?;
        index.timers.cancel_elapsed(std::mem::replace(&mut record.kept_until, until), Timer::Bundle(digest.into()));
        index.timers.at_elapsed(until, Timer::Bundle(digest.into()));
        Ok(Reply::Done)
    }

    /// Refuses a graph or a schedule whose bundle is not stored.
    pub(super) fn check_bundle(&self, bundle: Option<ContentDigest>) -> Result<(), Refusal> {
        let unknown = bundle.filter(|digest| self.state.bundle(digest).is_none());
        unknown.map_or(Ok(()), |digest| Err(Refusal::UnknownBundle(digest)))
    }

    /// Refuses a graph whose bundle is not stored, or does not list a dataset that a node takes.
    pub(super) fn check_files(&self, shape: &Shape) -> Result<(), Refusal> {
        self.check_bundle(shape.bundle())?;
        let node = self.state.node_with_unlisted_dataset(shape);
        node.map_or(Ok(()), |node| Err(Refusal::UnlistedDataset(shape.local_name(node).into())))
    }

    /// Counts a new graph or schedule as a user of its bundle.
    pub(super) fn use_bundle(&mut self, bundle: Option<ContentDigest>) {
        if let Some(record) = bundle.and_then(|digest| self.state.core.files.bundles.get_mut(&digest)) {
            record.users += 1;
        }
    }

    /// Undoes [`Step::use_bundle`].
    pub(super) fn release_bundle(&mut self, bundle: Option<ContentDigest>) {
        let Some(digest) = bundle else { return };
        if let Some(record) = self.state.core.files.bundles.get_mut(&digest) {
            record.users -= 1;
        }
        self.drop_bundle_if_unused(digest);
    }

    /// Removes a bundle that has no users and has expired.
    pub(super) fn drop_bundle_if_unused(&mut self, digest: ContentDigest) {
        let State { core, garbage, .. } = &mut *self.state;
        let is_unused = |record: &&BundleRecord| record.users == 0 && record.kept_until <= core.elapsed;
        if let Some(record) = core.files.bundles.get(&digest).filter(is_unused) {
            garbage.keep(record.archive.clone());
            let datasets = Arc::clone(&record.datasets);
            core.files.bundles.remove(&digest);
            self.release_datasets(&datasets);
        }
    }
}
