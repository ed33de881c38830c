//! Stores a submitter's files, block by block, in the format of an attempt's outputs.

mod local;

use std::collections::BTreeMap;

use antfarm_model::{ContentDigest, ObjectKey, Outputs};
use bytes::Bytes;

use crate::listing::{BLOCK_BYTES, Contents, block_span, digest};
use crate::{ReadError, Store, StoreError, keys};
pub use local::LocalFiles;

/// What a valid listing says about the objects of a dataset.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Blocks {
    /// The digest of the listing, which names the dataset.
    pub digest: ContentDigest,
    /// The number of regular files.
    pub files: u32,
    /// Their total size.
    pub bytes: u64,
    digests: Vec<ContentDigest>,
}

impl Blocks {
    /// The size of every block but the last.
    pub const BYTES: u64 = BLOCK_BYTES;

    /// The largest listing that a submitter may send.
    pub const MAX_LISTING_BYTES: u64 = 32 << 20;

    /// Reads a listing. `None` unless it is well-formed, sorted and safe, and has a digest for each block.
    pub fn of_listing(json: &[u8]) -> Option<Self> {
        let Contents { listing, blocks } = Contents::decode(json)?;
        Some(Self { digest: digest(json), files: listing.files(), bytes: listing.bytes(), digests: blocks })
    }

    /// The number of blocks.
    pub fn count(&self) -> u64 {
        self.digests.len() as u64
    }

    /// The size of a block, which must exist.
    pub fn length(&self, number: u64) -> u64 {
        let span = block_span(number, self.bytes);
        span.end - span.start
    }

    /// Whether `block` has the size and the digest that the listing gives for this number.
    pub fn matches(&self, number: u64, block: &[u8]) -> bool {
        let expected = usize::try_from(number).ok().and_then(|number| self.digests.get(number));
        expected.is_some_and(|expected| block.len() as u64 == self.length(number) && digest(block) == *expected)
    }
}

impl Store {
    /// Writes the listing of a dataset unless the store has it, and returns the blocks that the store lacks.
    #[doc(hidden)]
    pub async fn begin_dataset(&self, key: ObjectKey, blocks: &Blocks, json: Bytes) -> Result<Vec<u64>, StoreError> {
        let prefix = keys::attempt(key);
        let listed = self.list(&prefix).await?.objects.into_iter();
        let sizes: BTreeMap<_, _> = listed.map(|(name, size)| (keys::child(&prefix, &name), size)).collect();
        if sizes.get(&keys::listing(key)) != Some(&(json.len() as u64)) {
            self.put(&keys::listing(key), json).await?;
        }
        let is_missing = |number: &u64| sizes.get(&keys::block(key, *number)) != Some(&blocks.length(*number));
        Ok((0..blocks.count()).filter(is_missing).collect())
    }

    /// Reads and verifies the listing that [`Self::begin_dataset`] wrote.
    #[doc(hidden)]
    pub async fn dataset_blocks(&self, Outputs { key, listing, .. }: Outputs) -> Result<Blocks, ReadError> {
        let json = self.read_object(key, &keys::listing(key), None).await?;
        let blocks = self.env.blocking(move || Blocks::of_listing(&json)).await;
        blocks.filter(|blocks| blocks.digest == listing).ok_or(ReadError::Corrupt)
    }

    /// Writes a block that [`Blocks::matches`] has accepted.
    #[doc(hidden)]
    pub async fn put_dataset_block(&self, key: ObjectKey, number: u64, block: Bytes) -> Result<(), StoreError> {
        self.put(&keys::block(key, number), block).await
    }
}
