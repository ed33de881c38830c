//! Automatic backups in a store: one object each, and a receipt that is written once the backup has been verified.

use std::collections::BTreeMap;
use std::ops::Range;

use antfarm_model::{ContentDigest, LogIndex, Name, Namespace, ObjectKey};
use bytes::Bytes;
use futures_util::StreamExt as _;
use futures_util::future::BoxFuture;
use futures_util::stream::{self, BoxStream};
use serde::{Deserialize, Serialize};

use crate::backend::{MAX_WHOLE_BYTES, PARTIAL};
use crate::listing::{BLOCK_BYTES, block_span, digest};
use crate::{BackendError, Store, StoreError, Usage, keys};

const BACKUP: &str = ".backup.gz";
const RECEIPT: &str = ".json";

/// A backup is read in parts of this size, so that the size and time limits of a request do not apply to all of it.
const PART_BYTES: u64 = 32 << 20;

const MAX_RECEIPT_BYTES: u64 = 64 << 20;

/// Names a backup. A cluster's backups are ordered by `index`, whatever the clocks read.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct BackupId {
    /// The cluster's unique id.
    pub namespace: Namespace,
    /// The log entry that began the backup.
    pub index: LogIndex,
}

/// What a store has of one backup.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ListedBackup {
    /// The backup.
    pub id: BackupId,
    /// Its compressed size; `None` if there is only its receipt, or a part of it.
    pub bytes: Option<u64>,
    /// Whether it has a receipt.
    pub has_receipt: bool,
}

/// Describes a verified backup to those who lack the cluster's state, as JSON.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupReceipt {
    /// The cluster's name.
    pub cluster: Name,
    /// When the backup began, in milliseconds since the Unix epoch.
    pub wall_ms: u64,
    /// The number of graphs.
    pub graphs: u64,
    /// The number of unfinished graphs.
    pub open_graphs: u64,
    /// The number of registered foragers when the backup was verified. The newest backup's 0 is updated once one joins.
    pub foragers: Option<u64>,
    /// The numbers of the graphs whose files the backup needs.
    pub pinned: Vec<u64>,
}

/// A whole receipt. [`BackupReceipt`] is released, and so cannot gain a field.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[doc(hidden)]
pub struct Receipt {
    /// What the backup contains.
    #[serde(flatten)]
    pub contents: BackupReceipt,
    /// Whether a second queen had the same digest of the state.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub confirmed: bool,
}

/// What is needed to read a part of a backup back.
#[derive(Debug)]
#[doc(hidden)]
pub struct WrittenPart {
    range: Range<u64>,
    digest: ContentDigest,
}

impl BackupId {
    /// The key of the backup itself, relative to the store's URL.
    pub fn key(self) -> String {
        self.key_with(BACKUP)
    }

    fn key_with(self, suffix: &str) -> String {
        format!("{}/{}{suffix}", keys::backups(self.namespace), self.index.0)
    }
}

impl Receipt {
    /// Returns `None` if the JSON is not a receipt. It reads the text twice, because `flatten` would hold all values in
    /// memory, at up to 64 times their size.
    pub fn decode(json: &[u8]) -> Option<Self> {
        #[derive(Deserialize)]
        struct Added {
            #[serde(default)]
            confirmed: bool,
        }
        let Added { confirmed } = serde_json::from_slice(json).ok()?;
        Some(Self { contents: serde_json::from_slice(json).ok()?, confirmed })
    }
}

impl Store {
    /// Lists a cluster's backups, oldest first, including incomplete ones.
    pub async fn backups(&self, namespace: Namespace) -> Result<Vec<ListedBackup>, StoreError> {
        let mut found = BTreeMap::new();
        for (name, bytes) in self.list(&keys::backups(namespace)).await?.objects {
            let whole = name.strip_suffix(PARTIAL).unwrap_or(&name);
            let number = whole.strip_suffix(BACKUP).or_else(|| name.strip_suffix(RECEIPT)).and_then(keys::number);
            let Some(id) = number.map(|index| BackupId { namespace, index: LogIndex(index) }) else { continue };
            let listed = found.entry(id).or_insert(ListedBackup { id, bytes: None, has_receipt: false });
            if name.ends_with(BACKUP) {
                listed.bytes = Some(bytes);
            } else if name.ends_with(RECEIPT) {
                listed.has_receipt = true;
            }
        }
        Ok(found.into_values().collect())
    }

    /// The verified backups of all clusters, in order, with their sizes.
    pub async fn verified_backups(&self) -> Result<Vec<(BackupId, u64)>, StoreError> {
        let mut all = Vec::new();
        for namespace in self.namespaces().await? {
            let verified = self.backups(namespace).await?.into_iter().filter(|listed| listed.has_receipt);
            all.extend(verified.filter_map(|listed| Some((listed.id, listed.bytes?))));
        }
        Ok(all)
    }

    /// Counts the objects of a cluster's backups.
    pub async fn backup_usage(&self, namespace: Namespace) -> Result<Usage, StoreError> {
        let objects = self.list(&keys::backups(namespace)).await?.objects;
        Ok(Usage { objects: objects.len() as u64, bytes: objects.iter().map(|(_, bytes)| bytes).sum() })
    }

    /// The URL that `antfarm cluster restore` takes for a backup.
    pub fn backup_url(&self, id: BackupId) -> String {
        format!("{}/{}", self.url().trim_end_matches('/'), id.key())
    }

    /// Writes a compressed backup of up to 5 GiB.
    pub async fn put_backup(&self, id: BackupId, bytes: Bytes) -> Result<(), StoreError> {
        self.check_backup_size("write to", bytes.len())?;
        self.put(&id.key(), bytes).await
    }

    /// Writes a compressed backup of any size, with the parts that [`Backend::put_parts`](crate::Backend::put_parts) takes.
    #[doc(hidden)]
    pub fn put_backup_parts<'a>(
        &'a self,
        id: BackupId,
        parts: BoxStream<'a, Bytes>,
    ) -> BoxFuture<'a, Result<Vec<WrittenPart>, StoreError>> {
        Box::pin(async move {
            let mut written = Vec::<WrittenPart>::new();
            let hashed = parts.then(|part| self.env.blocking(move || (digest(&part), part)));
            let record = |(digest, part): (ContentDigest, Bytes)| {
                let start = written.last().map_or(0, |last| last.range.end);
                written.push(WrittenPart { range: start..start + part.len() as u64, digest });
                part
            };
            let mut parts = hashed.map(record).boxed();
            let first = parts.next().await.unwrap_or_default();
            if let Some(second) = parts.next().await {
                self.put_parts(&id.key(), stream::iter([first, second]).chain(parts).boxed()).await?;
            } else {
                drop(parts);
                self.put(&id.key(), first).await?;
            }
            // Asking for one more byte shows whether the object ends there.
            if let Some(last) = written.last_mut() {
                last.range.end += 1;
            }
            Ok(written)
        })
    }

    /// Reads a part again. `None` unless the store returns it as it was written.
    #[doc(hidden)]
    pub async fn read_back(&self, id: BackupId, part: WrittenPart) -> Result<Option<Bytes>, StoreError> {
        let stored = self.patient().read_backup(&id.key(), Some(part.range)).await?;
        Ok(self.env.blocking(move || stored.filter(|stored| digest(stored) == part.digest)).await)
    }

    /// Whether an attempt's listing exists, and all blocks of its `bytes` with their sizes. It reads none of them.
    #[doc(hidden)]
    pub async fn has_outputs(&self, key: ObjectKey, bytes: u64) -> Result<bool, StoreError> {
        let prefix = keys::attempt(key);
        let listed = self.list(&prefix).await?.objects.into_iter();
        let sizes: BTreeMap<_, _> = listed.map(|(name, size)| (keys::child(&prefix, &name), size)).collect();
        let has_block = |number| {
            let span = block_span(number, bytes);
            sizes.get(&keys::block(key, number)) == Some(&(span.end - span.start))
        };
        Ok(sizes.contains_key(&keys::listing(key)) && (0..bytes.div_ceil(BLOCK_BYTES)).all(has_block))
    }

    /// Reads a backup under any key, or a range of it, of up to 5 GiB.
    pub async fn read_backup(&self, key: &str, range: Option<Range<u64>>) -> Result<Option<Bytes>, StoreError> {
        let Range { start, end } = range.clone().unwrap_or(0..u64::MAX);
        let (mut rest, mut all, patient) = (range, Vec::new(), self.patient());
        loop {
            // A wrong address fails at once. Later on, a failure would waste what has been read.
            let store = if start == 0 && all.is_empty() { self } else { &patient };
            let Some(part) = store.get(key, rest, PART_BYTES).await? else { return Ok(None) };
            let length = all.len() + part.len();
            self.check_backup_size("read from", length)?;
            let next = start.saturating_add(length as u64);
            let is_last = (part.len() as u64) < PART_BYTES || next >= end;
            if is_last && all.is_empty() {
                return Ok(Some(part));
            }
            // Growing the buffer can copy gigabytes.
            let append = move || {
                all.extend_from_slice(&part);
                all
            };
            all = self.env.blocking(append).await;
            if is_last {
                return Ok(Some(all.into()));
            }
            rest = Some(next..end);
        }
    }

    fn check_backup_size(&self, action: &'static str, bytes: usize) -> Result<(), StoreError> {
        if bytes as u64 > MAX_WHOLE_BYTES {
            return Err(self.error(action, BackendError::new("the compressed backup exceeds 5 GiB")));
        }
        Ok(())
    }

    /// Marks a backup as verified.
    pub async fn put_backup_receipt(&self, id: BackupId, receipt: &BackupReceipt) -> Result<(), StoreError> {
        self.put_receipt(id, &Receipt { contents: receipt.clone(), confirmed: false }).await
    }

    /// Like [`Self::put_backup_receipt`], with all fields.
    #[doc(hidden)]
    pub async fn put_receipt(&self, id: BackupId, receipt: &Receipt) -> Result<(), StoreError> {
        let json = serde_json::to_vec(receipt).map_err(|error| self.error("write to", BackendError::new(error)))?;
        self.put_at_most(&id.key_with(RECEIPT), json.into(), MAX_RECEIPT_BYTES).await
    }

    /// A backup's receipt, if it has a readable one.
    pub async fn backup_receipt(&self, id: BackupId) -> Result<Option<BackupReceipt>, StoreError> {
        Ok(self.receipt(id).await?.map(|receipt| receipt.contents))
    }

    /// Like [`Self::backup_receipt`], with all fields.
    #[doc(hidden)]
    pub async fn receipt(&self, id: BackupId) -> Result<Option<Receipt>, StoreError> {
        let object = self.get(&id.key_with(RECEIPT), None, MAX_RECEIPT_BYTES).await?;
        Ok(object.and_then(|json| Receipt::decode(&json)))
    }

    /// Deletes a backup and its receipt, or what its writer left unfinished.
    pub async fn delete_backup(&self, id: BackupId) -> Result<(), StoreError> {
        self.delete(&[id.key_with(RECEIPT), id.key(), id.key() + PARTIAL]).await
    }
}
