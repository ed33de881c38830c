//! The stored forms of the commands and records about files, and of a graph that has files.

use std::sync::Arc;

use antfarm_model::{
    BatchId, ContentDigest, FilePath, FilePattern, GraphDefinition, Input, Name, Namespace, NodeFiles, ObjectKey,
    Outputs, StoreMarker,
};
use serde::{Deserialize, Serialize};

use super::command_group::command_group;
use crate::command::{ArchiveCommand, BackupCommand, Command, FilesCommand};
use crate::state::{ArchiveRoot, BackupRecord, Backups, ForagerFiles, TokenChange};
use crate::storage::codec::buffers::Bytes;
use crate::storage::codec::frozen::{Frozen, frozen, unwrapped};
use crate::storage::codec::v1::entry::GraphSourceV1;
use crate::storage::codec::v1::graph::DependencyV1;
use crate::storage::codec::v1::values::AttemptIdV1;
use crate::storage::snapshot::FilesRecord;

unwrapped!([u8; 32]: ContentDigest);
unwrapped!([u64; 2]: Namespace);

command_group! {
    enum FilesCommandV3 for Files(FilesCommand) {
        UploadBundle { upload: u64, part: u32, bytes: Bytes },
        PutBundle { digest: [u8; 32], source: GraphSourceV1 } except datasets,
        KeepBundle { digest: [u8; 32] },
        SetStore { marker: StoreMarkerV3, replaces: Option<StoreMarkerV3> },
        ForagerStore { forager: u32, incarnation: u64, marker: Option<StoreMarkerV3> },
        Uploading { forager: u32, attempt: AttemptIdV1 },
    }
    moved {
        BeginBackup { taken_at: u64 } => Command::Backup(BackupCommand::Begin { taken_at: taken_at.thaw() }),
        KeepBackup { index: u64 } => Command::Backup(BackupCommand::Keep { index: index.thaw() }),
        ForgetBackups { before: u64 } => Command::Backup(BackupCommand::Forget { before: before.thaw() }),
        Archive(command: ArchiveCommandV3) => Command::Archive(Box::new(command.thaw())),
    }
    except FilesCommand::KeepDataset { .. } | FilesCommand::CompleteDataset { .. }
}

impl FilesCommandV3 {
    pub(super) fn of_backup(command: BackupCommand) -> Self {
        match command {
            BackupCommand::Begin { taken_at } => Self::BeginBackup { taken_at: taken_at.0 },
            BackupCommand::Keep { index } => Self::KeepBackup { index: index.0 },
            BackupCommand::Forget { before } => Self::ForgetBackups { before: before.0 },
        }
    }
}

frozen! {
    enum FilesRecordV3 for FilesRecord {
        Store { marker: Option<StoreMarkerV3>, inherited: Vec<(u64, [u64; 2])> },
        Forager { forager: u32, files: Box<ForagerFilesV3> },
        Bundle { digest: [u8; 32], kept_until: u64 } except datasets,
        BundlePart { digest: [u8; 32], bytes: Bytes },
        Backups { backups: BackupsV3 },
        Archive(root: Box<ArchiveRootV3>),
        PendingChange { number: u64, change: TokenChangeV3 },
    }
    except FilesRecord::Dataset { .. }
}

frozen! {
    enum ArchiveCommandV3 for ArchiveCommand {
        SetRetention(retention: u64),
        Expire(horizon: u64),
        Graphs { replaces: Option<BatchIdV3>, head: Option<BatchIdV3>, archived: Vec<(u64, u32)> },
        Changes { replaces: Option<BatchIdV3>, head: Option<BatchIdV3>, through: u64 },
    }
    except ArchiveCommand::SetFailedRetention { .. } | ArchiveCommand::ExpireOutputs
}

frozen! {
    struct ArchiveRootV3 for ArchiveRoot {
        retention: Option<u64>,
        horizon: u64,
        predecessor: Option<[u64; 2]>,
        dropped_changes: u64,
        next_change: u64,
        heads: [Option<BatchIdV3>; 2],
    }
    except failed_retention, default_failed_retention, outputs_horizon
}

frozen! { struct TokenChangeV3 for TokenChange { index: u64, at: u64, by: Name, action: Arc<str>, subject: Arc<str> } }
frozen! { struct BatchIdV3 for BatchId { at: u64, namespace: [u64; 2], nonce: u64 } }
frozen! {
    struct BackupRecordV3 for BackupRecord {
        index: u64,
        taken_at: u64,
        graphs: u64,
        open_graphs: u64,
        pinned: Vec<u64>,
    }
}

frozen! { struct BackupsV3 for Backups { kept: Vec<Box<BackupRecordV3>>, pending: Option<Box<BackupRecordV3>> } }
frozen! { struct StoreMarkerV3 for StoreMarker { namespace: [u64; 2], id: u64 } }
frozen! { struct ForagerFilesV3 for ForagerFiles { marker: Option<StoreMarkerV3>, uploading: Vec<AttemptIdV1> } }
frozen! { struct ObjectKeyV3 for ObjectKey { namespace: [u64; 2], graph: u64, node: u32, index: u32, fence: u64 } }
frozen! { struct OutputsV3 for Outputs { key: ObjectKeyV3, listing: [u8; 32], files: u32, bytes: u64 } }
frozen! { struct NodeFilesV3 for NodeFiles { inputs: Vec<InputV3>, outputs: Vec<FilePattern> } }

frozen! {
    struct InputV3 for Input {
        of: DependencyV1,
        path: Option<FilePath>,
        place: Option<FilePath>,
    }
}

/// What a graph of version 3 stores after the fields of version 2.
#[derive(Serialize, Deserialize)]
pub(in crate::storage) struct GraphFilesV3 {
    bundle: Option<[u8; 32]>,
    nodes: Vec<(u32, Box<NodeFilesV3>)>,
}

impl GraphFilesV3 {
    pub(in crate::storage) fn of(graph: &GraphDefinition) -> Self {
        let nodes = graph.numbered().filter_map(|(no, node)| Some((no.0, Frozen::freeze(node.files.as_ref()?))));
        Self { bundle: graph.bundle.map(|digest| digest.0), nodes: nodes.collect() }
    }

    /// Adds the files to their graph. Returns `None` if they name a node that it does not have.
    pub(in crate::storage) fn add_to(self, mut graph: GraphDefinition) -> Option<GraphDefinition> {
        graph.bundle = self.bundle.map(ContentDigest);
        for (node, files) in self.nodes {
            graph.nodes.get_mut(node as usize)?.files = Some(Frozen::thaw(files));
        }
        Some(graph)
    }
}
