//! The commands about bundles, datasets, the object store and uploads of outputs.

use std::sync::Arc;

use antfarm_model::{ContentDigest, ForagerNo, GraphNo, Incarnation, StoreMarker};
use serde::{Deserialize, Serialize};

use super::{Command, GraphSource};
use crate::state::AttemptId;

/// A command about files. Each is safe to repeat.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum FilesCommand {
    /// A part of a bundle that is too large for one entry. Unlike [`Command::Upload`], it is never read as a graph.
    UploadBundle {
        /// The upload's id.
        upload: u64,
        /// The number of the part, from 0.
        part: u32,
        /// The part's content.
        bytes: Arc<[u8]>,
    },
    /// Stores a bundle, or renews its expiry if the digest is known.
    PutBundle {
        /// The digest of the archive, which the proposer has validated and hashed.
        digest: ContentDigest,
        /// Where the archive's bytes are.
        source: GraphSource,
        /// The datasets that the archive lists, which must be complete. Any needs feature level 4.
        datasets: Vec<ContentDigest>,
    },
    /// Renews the expiry of a stored bundle.
    KeepBundle {
        /// The bundle.
        digest: ContentDigest,
    },
    /// Sets the marker that identifies the cluster's store (compare-and-set).
    SetStore {
        /// The new marker, which must be in the cluster's namespace.
        marker: StoreMarker,
        /// The marker that the proposer has seen in the state.
        replaces: Option<StoreMarker>,
    },
    /// Records the marker that a forager's incarnation has found in its store. The default is none.
    ForagerStore {
        /// The forager.
        forager: ForagerNo,
        /// The forager's current incarnation.
        incarnation: Incarnation,
        /// The marker.
        marker: Option<StoreMarker>,
    },
    /// A forager reports that an attempt's program has succeeded, and that it is storing the outputs. This implies
    /// `Started`, stops the timeout and withdraws a cancellation for it.
    Uploading {
        /// The reporting forager.
        forager: ForagerNo,
        /// The attempt.
        attempt: AttemptId,
    },
    /// Records a dataset that is about to be sent, or renews its expiry. Needs feature level 4.
    KeepDataset {
        /// The digest of its listing, which the proposer has validated.
        digest: ContentDigest,
        /// The number of its regular files.
        files: u32,
        /// Their total size.
        bytes: u64,
    },
    /// Records that all objects of a dataset are in the cluster's namespace. Needs feature level 4.
    CompleteDataset {
        /// The dataset.
        digest: ContentDigest,
        /// The number under which the proposer has found them. It changes if the dataset expires and is sent again.
        number: GraphNo,
    },
}

impl FilesCommand {
    /// The size of the command's variable-length fields.
    pub fn size(&self) -> usize {
        match self {
            Self::UploadBundle { bytes, .. } => bytes.len(),
            Self::PutBundle { source, datasets, .. } => {
                size_of_val(&**datasets) + if let GraphSource::Inline(bytes) = source { bytes.len() } else { 0 }
            }
            Self::KeepBundle { .. }
            | Self::KeepDataset { .. }
            | Self::CompleteDataset { .. }
            | Self::SetStore { .. }
            | Self::ForagerStore { .. }
            | Self::Uploading { .. } => 0,
        }
    }
}

impl Command {
    /// Whether the command may take the number that the next graph would get.
    pub(crate) fn may_number_dataset(&self) -> bool {
        matches!(self, Self::Files(command) if matches!(**command, FilesCommand::KeepDataset { .. }))
    }
}

impl From<FilesCommand> for Command {
    fn from(command: FilesCommand) -> Self {
        Self::Files(Box::new(command))
    }
}
