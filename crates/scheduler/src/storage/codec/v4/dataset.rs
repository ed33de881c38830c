//! The stored forms of the commands and records about datasets.

use antfarm_model::{DatasetInput, FilePath};

use crate::command::FilesCommand;
use crate::state::Dataset;
use crate::storage::codec::frozen::{Frozen, frozen};
use crate::storage::codec::v1::entry::GraphSourceV1;

frozen! {
    enum FilesCommandV4 for FilesCommand {
        PutBundle { digest: [u8; 32], source: GraphSourceV1, datasets: Vec<[u8; 32]> },
        KeepDataset { digest: [u8; 32], files: u32, bytes: u64 },
        CompleteDataset { digest: [u8; 32], number: u64 },
    }
    except FilesCommand::UploadBundle { .. }
        | FilesCommand::KeepBundle { .. }
        | FilesCommand::SetStore { .. }
        | FilesCommand::ForagerStore { .. }
        | FilesCommand::Uploading { .. }
}

frozen! {
    struct DatasetV4 for Dataset {
        number: u64,
        stored_in: Option<[u64; 2]>,
        files: u32,
        bytes: u64,
        kept_until: u64,
    }
    apart users;
}

frozen! {
    struct DatasetInputV4 for DatasetInput { dataset: [u8; 32], path: Option<FilePath>, place: Option<FilePath> }
}
