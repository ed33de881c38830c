//! The snapshot records of bundles, datasets, the store's identity, the archive, backups and foragers' uploads.

use std::sync::Arc;

use antfarm_model::{ContentDigest, Elapsed, Fence, ForagerNo, Namespace, StoreMarker};

use super::graph::RECORD_BYTES;
use crate::levels::Rule;
use crate::state::{ArchiveRoot, Backups, BundleRecord, Core, Dataset, ForagerFiles, StoredBundle, TokenChange};

/// A snapshot record about files. These records come after those of the foragers.
#[derive(Debug)]
pub(crate) enum FilesRecord {
    Store {
        marker: Option<StoreMarker>,
        inherited: Vec<(Fence, Namespace)>,
    },
    Forager {
        forager: ForagerNo,
        files: Box<ForagerFiles>,
    },
    Bundle {
        digest: ContentDigest,
        kept_until: Elapsed,
        datasets: Vec<ContentDigest>,
    },
    Dataset {
        digest: ContentDigest,
        record: Dataset,
    },
    /// The next bytes of a bundle's archive.
    BundlePart {
        digest: ContentDigest,
        bytes: Arc<[u8]>,
    },
    Backups {
        backups: Backups,
    },
    Archive(Box<ArchiveRoot>),
    PendingChange {
        number: u64,
        change: TokenChange,
    },
}

impl FilesRecord {
    /// All records but the bundles' bytes. Values that equal their defaults are omitted.
    pub(super) fn leading(core: &Core) -> impl Iterator<Item = Self> + Send + '_ {
        let (marker, inherited) = (core.files.marker, core.files.inherited.clone());
        let store = (marker.is_some() || !inherited.is_empty()).then_some(Self::Store { marker, inherited });
        let foragers =
            core.foragers.values().filter_map(|it| Some(Self::Forager { forager: it.no, files: it.files.clone()? }));
        let bundles = core.files.bundles.iter().map(|(&digest, it)| Self::Bundle {
            digest,
            kept_until: it.kept_until,
            datasets: it.datasets.to_vec(),
        });
        let datasets = core.files.datasets.iter().map(|(&digest, &record)| Self::Dataset { digest, record });
        let backups = (core.files.backups != Backups::default()).then(|| core.files.backups.clone());
        let archive = &core.files.archive;
        let root = (archive.root != ArchiveRoot::default()).then(|| Self::Archive(Box::new(archive.root)));
        let changes = archive.pending.iter().map(|(&number, it)| Self::PendingChange { number, change: it.clone() });
        store
            .into_iter()
            .chain(foragers)
            .chain(datasets)
            .chain(bundles)
            .chain(root)
            .chain(changes)
            .chain(backups.map(|backups| Self::Backups { backups }))
    }

    pub(super) fn bundle_parts(core: &Core) -> impl Iterator<Item = Self> + Send + '_ {
        core.files.bundles.iter().flat_map(|(&digest, record)| {
            let pieces = record.archive.parts().iter().flat_map(|part| part.chunks(RECORD_BYTES));
            pieces.map(move |bytes| Self::BundlePart { digest, bytes: bytes.into() })
        })
    }

    /// Adds the record to a state that is being loaded. Returns `None` if the record is inconsistent with that state.
    pub(super) fn load(self, core: &mut Core) -> Option<()> {
        match self {
            _ if !core.follows(Rule::Files) => return None,
            Self::Store { marker, inherited } => (core.files.marker, core.files.inherited) = (marker, inherited),
            Self::Forager { forager, files } => {
                Arc::make_mut(core.foragers.get_mut(&forager)?).change_files(|loaded| *loaded = *files);
            }
            Self::Dataset { digest, record } => {
                (core.follows(Rule::Datasets) && record.number < core.next_graph).then_some(())?;
                core.files.datasets.insert(digest, Dataset { users: 0, ..record });
            }
            Self::Bundle { digest, kept_until, datasets } => {
                datasets.is_sorted().then_some(())?;
                for listed in &datasets {
                    core.files.datasets.get_mut(listed)?.users += 1;
                }
                let record =
                    BundleRecord { archive: StoredBundle::default(), datasets: datasets.into(), kept_until, users: 0 };
                core.files.bundles.insert(digest, record);
            }
            Self::Archive(root) => core.files.archive.root = *root,
            Self::PendingChange { number, change } => core.files.archive.pending.insert(number, change),
            Self::BundlePart { digest, bytes } => core.files.bundles.get_mut(&digest)?.archive.push(bytes),
            Self::Backups { backups } => core.files.backups = backups.is_ordered().then_some(backups)?,
        }
        Some(())
    }
}

/// Counts the users of each bundle in a loaded state. Returns `None` if a bundle is missing.
pub(super) fn count_bundle_users(core: &mut Core) -> Option<()> {
    for digest in core.used_bundles().collect::<Vec<_>>() {
        core.files.bundles.get_mut(&digest)?.users += 1;
    }
    Some(())
}
