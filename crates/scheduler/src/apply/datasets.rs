//! `KeepDataset` and `CompleteDataset`: record a dataset while a bundle lists it or it was recently asked for.

use antfarm_model::{ContentDigest, GraphNo};

use super::{Answer, Step};
use crate::command::Refusal;
use crate::index::Timer;
use crate::machine::State;
use crate::state::{Dataset, Reply, StoredBundle};

impl Step<'_> {
    pub(super) fn keep_dataset(&mut self, digest: ContentDigest, files: u32, bytes: u64) -> Reply {
        let kept_until = self.elapsed().plus(StoredBundle::KEPT_FOR);
        let State { core, index, .. } = &mut *self.state;
        let timer = || Timer::Dataset(digest.into());
        if let Some(record) = core.files.datasets.get_mut(&digest) {
            index.timers.cancel_elapsed(std::mem::replace(&mut record.kept_until, kept_until), timer());
        } else {
            let number = core.next_graph;
            core.next_graph = GraphNo(number.0 + 1);
            let record = Dataset { number, stored_in: None, files, bytes, kept_until, users: 0 };
            core.files.datasets.insert(digest, record);
            index.datasets.insert(number);
        }
        index.timers.at_elapsed(kept_until, timer());
        Reply::Done
    }

    pub(super) fn complete_dataset(&mut self, digest: ContentDigest, number: GraphNo) -> Answer {
        let namespace = self.state.namespace();
        let record = self.state.core.files.datasets.get_mut(&digest).filter(|record| record.number == number);
        let (record, namespace) = record.zip(namespace).ok_or(Refusal::UnknownDataset(digest))?;
        record.stored_in = Some(namespace);
        Ok(Reply::Done)
    }

    /// Counts a new bundle as a user of its datasets, if all are complete.
    pub(super) fn use_datasets(&mut self, digests: &[ContentDigest]) -> Result<(), Refusal> {
        let is_complete = |digest| self.state.dataset(digest).is_some_and(|record| record.stored_in.is_some());
        if let Some(unknown) = digests.iter().find(|digest| !is_complete(digest)) {
            return Err(Refusal::UnknownDataset(*unknown));
        }
        for digest in digests {
            self.state.core.files.datasets.get_mut(digest).expect("it was just found").users += 1;
        }
        Ok(())
    }

    /// Undoes [`Step::use_datasets`].
    pub(super) fn release_datasets(&mut self, digests: &[ContentDigest]) {
        for digest in digests {
            self.state.core.files.datasets.get_mut(digest).expect("a listed dataset is recorded").users -= 1;
            self.drop_dataset_if_unused(*digest);
        }
    }

    /// Removes a dataset that has no users and has expired. Its number is never used again.
    pub(super) fn drop_dataset_if_unused(&mut self, digest: ContentDigest) {
        let State { core, index, .. } = &mut *self.state;
        let is_unused = |record: &&Dataset| record.users == 0 && record.kept_until <= core.elapsed;
        if let Some(record) = core.files.datasets.get(&digest).filter(is_unused) {
            index.datasets.remove(&record.number);
            core.files.datasets.remove(&digest);
        }
    }
}
