//! The commands about bundles, the object store and uploads of outputs.

use std::sync::Arc;

use antfarm_model::{ContentDigest, ForagerNo, Incarnation, StoreMarker};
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
}

impl FilesCommand {
    /// The size of the command's variable-length fields.
    pub fn size(&self) -> usize {
        match self {
            Self::UploadBundle { bytes, .. } | Self::PutBundle { source: GraphSource::Inline(bytes), .. } => {
                bytes.len()
            }
            Self::PutBundle { source: GraphSource::Uploaded { .. }, .. }
            | Self::KeepBundle { .. }
            | Self::SetStore { .. }
            | Self::ForagerStore { .. }
            | Self::Uploading { .. } => 0,
        }
    }
}

impl From<FilesCommand> for Command {
    fn from(command: FilesCommand) -> Self {
        Self::Files(Box::new(command))
    }
}
