//! A page of a list: `[version u8][JSON][BLAKE3 of both]`.

use antfarm_model::{BatchId, Elapsed};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

use super::Extent;
use super::table::Table;
use crate::seal::{seal, unseal};

const VERSION: u8 = 1;

/// Consecutive entries of a list, and the references to everything older.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Page {
    /// The entries, newest first.
    pub entries: Vec<Entry>,
    pub(super) previous: Option<BatchId>,
    /// The index of all earlier pages, oldest first.
    pub(super) tables: Vec<Table>,
}

/// An archived graph or change.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Entry {
    /// When it was archived.
    pub(super) at: Elapsed,
    /// A graph's id and number, by which it can be found.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) key: Option<(String, u64)>,
    /// Where a graph is stored.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub extent: Option<Extent>,
    pub(super) summary: Box<RawValue>,
}

impl Page {
    pub(super) const MAX_BYTES: u64 = 16 << 20;

    /// Every page but the newest has at least this many entries, which bounds the requests for a part of the list.
    pub(super) const MIN_ENTRIES: usize = 64;

    pub(super) fn find(&self, name: &str, number: Option<u64>) -> Option<&Entry> {
        let matches = |key: &(String, u64)| key.0 == name && number.is_none_or(|number| number == key.1);
        self.entries.iter().find(|entry| entry.key.as_ref().is_some_and(matches))
    }

    pub(super) fn encode(&self) -> Vec<u8> {
        let mut bytes = vec![VERSION];
        serde_json::to_writer(&mut bytes, self).expect("strings and numbers serialize to JSON");
        seal(bytes)
    }

    pub(super) fn decode(object: &[u8]) -> Option<Self> {
        serde_json::from_slice(unseal(object)?.strip_prefix(&[VERSION])?).ok()
    }
}

impl Entry {
    /// The summary that was added with this entry; `None` if it is not a `T`.
    pub fn summary<T: DeserializeOwned>(&self) -> Option<T> {
        serde_json::from_str(self.summary.get()).ok()
    }
}
