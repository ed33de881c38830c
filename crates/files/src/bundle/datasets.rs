//! The file in which a bundle lists its datasets.

use std::collections::BTreeSet;

use antfarm_model::{ContentDigest, DATASETS_FILE, MAX_DATASETS};

use super::Bundle;
use crate::{Entry, EntryKind};

/// A bundle's list of datasets cannot be read.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("{DATASETS_FILE} must be a file with one digest in each of at most {MAX_DATASETS} lines")]
pub struct InvalidDatasets;

impl Bundle {
    /// The datasets that the bundle lists, sorted.
    #[doc(hidden)]
    pub fn datasets(&self) -> Result<Vec<ContentDigest>, InvalidDatasets> {
        let Some((entry, content)) = self.entries.iter().find(|(entry, _)| is_list(entry)) else {
            return Ok(Vec::new());
        };
        let text = str::from_utf8(&self.archive[content.clone()]).map_err(|_| InvalidDatasets)?;
        let digests = text.lines().map(|line| line.parse().map_err(|_| InvalidDatasets));
        let digests = digests.collect::<Result<BTreeSet<_>, _>>()?;
        let is_valid = matches!(entry.kind, EntryKind::File { .. }) && digests.len() <= MAX_DATASETS;
        is_valid.then(|| digests.into_iter().collect()).ok_or(InvalidDatasets)
    }
}

pub(super) fn is_list(entry: &Entry) -> bool {
    entry.path.as_str() == DATASETS_FILE
}

pub(super) fn text(datasets: &BTreeSet<ContentDigest>) -> String {
    datasets.iter().flat_map(|digest| [digest.to_string(), "\n".to_owned()]).collect()
}
