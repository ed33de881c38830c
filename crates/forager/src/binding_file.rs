//! The file that records which cluster a data directory belongs to: `[version u8][payload][crc-32c u32, little
//! endian]`.

use std::path::PathBuf;
use std::sync::Arc;

use antfarm_storage::{Damage, Disk, Item, StorageError, write_atomically};

use crate::cluster_identity::ClusterIdentity;

const VERSION: u8 = 1;

/// Stores the identity of the cluster that the forager has joined (is bound to). It is a separate file, so that Antfarm
/// 0.1.0 can ignore it.
pub(crate) struct BindingFile {
    disk: Arc<dyn Disk>,
    path: PathBuf,
    cluster: ClusterIdentity,
}

impl BindingFile {
    /// Reads the file. If it does not exist, the forager is not bound to a cluster yet.
    pub(crate) fn open(disk: Arc<dyn Disk>, path: PathBuf) -> Result<Self, StorageError> {
        let cluster = match disk.read(&path) {
            Ok(bytes) => decode(&bytes).map_err(|what| StorageError::Damaged { path: path.clone(), what })?,
            Err(error) if error.is_not_found() => ClusterIdentity::ANY,
            Err(error) => return Err(error),
        };
        Ok(Self { disk, path, cluster })
    }

    pub(crate) fn cluster(&self) -> &ClusterIdentity {
        &self.cluster
    }

    /// Durably replaces the stored cluster identity.
    pub(crate) fn store(&mut self, cluster: ClusterIdentity) -> Result<(), StorageError> {
        write_atomically(self.disk.as_ref(), &self.path, &encode(&cluster))?;
        self.cluster = cluster;
        Ok(())
    }
}

pub(crate) fn encode(cluster: &ClusterIdentity) -> Vec<u8> {
    let mut bytes = vec![VERSION];
    bytes.extend(antfarm_binary::encode(cluster));
    bytes.extend(crc32c::crc32c(&bytes).to_le_bytes());
    bytes
}

pub(crate) fn decode(bytes: &[u8]) -> Result<ClusterIdentity, Damage> {
    let item = Item::Record(0);
    let Some((body @ [version, payload @ ..], crc)) = bytes.split_last_chunk() else {
        return Err(Damage::Malformed { item });
    };
    if crc32c::crc32c(body).to_le_bytes() != *crc {
        return Err(Damage::Checksum { item });
    }
    if *version != VERSION {
        return Err(Damage::Version { item, found: (*version).into(), known: VERSION.into() });
    }
    antfarm_binary::decode(payload).ok_or(Damage::Malformed { item })
}

#[cfg(test)]
mod tests {
    use antfarm_model::Name;

    use super::*;

    #[test]
    fn the_cluster_binding_file_matches_its_golden_bytes_and_corruption_is_detected() {
        let cluster = ClusterIdentity { name: Name::new("a").ok(), uid: Name::new("7f").ok(), ..ClusterIdentity::ANY };
        let bytes = encode(&cluster);
        assert_eq!(bytes[..bytes.len() - 4], [1, 1, 1, b'a', 1, 2, b'7', b'f', 1]);
        assert_eq!(decode(&bytes).ok(), Some(cluster));
        for at in 0..bytes.len() {
            let mut flipped = bytes.clone();
            flipped[at] ^= 1;
            assert!(decode(&flipped).is_err() && decode(&bytes[..at]).is_err(), "byte {at}");
        }
    }
}
