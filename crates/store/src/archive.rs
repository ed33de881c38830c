//! The archive: lists of immutable pages, newest first, with an index by name.
//!
//! ```text
//! replicated head ──► page ──► page ──► …     summaries; a short page is copied into the next one
//!                      │ └──► blocks          the graphs and logs of one batch
//!                      └──► tables            from a name's hash to the older pages that have it
//! ```
//!
//! Reads only follow references, and never list. An object refers only to older ones, so objects expire by their names.

mod batch;
mod compat;
mod expiry;
#[cfg(test)]
mod fuzz;
mod graph;
mod keys;
mod lineage;
mod page;
mod table;
#[cfg(test)]
mod tests;

use std::ops::Range;

use antfarm_model::{BatchId, Elapsed, Namespace, Series};
use bytes::Bytes;
use futures_util::{StreamExt as _, stream};

use crate::{Store, StoreError};
pub use batch::{Batch, Extent};
pub use graph::{ArchivedGraph, ArchivedLog};
pub use keys::Cursor;
pub use lineage::Inheritance;
pub use page::{Entry, Page};

/// Maximum number of tables that one lookup reads at once.
const CONCURRENT_TABLES: usize = 16;

/// Maximum number of pages that one call of [`Archive::list`] reads.
const MAX_PAGES: usize = 16;

/// One series of the archive, as of one committed state.
#[derive(Debug, Clone)]
pub struct Archive {
    /// The store that holds it.
    pub store: Store,
    /// The newest batch.
    pub head: Option<BatchId>,
    /// Everything that was archived before this time has expired.
    pub horizon: Elapsed,
}

/// Why the archive cannot be read or extended.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ArchiveError {
    /// The store is unavailable.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The store works, but lacks the object with this key.
    #[error("the store lacks the object {0}")]
    Missing(String),
    /// The object with this key fails its checks.
    #[error("the object {0} is damaged or in a newer format")]
    Damaged(String),
}

impl Archive {
    /// Returns up to `limit` entries that `select` accepts, newest first, and where to continue. It can return fewer
    /// before the end of the list, because it reads a bounded number of pages.
    pub async fn list<T>(
        &self,
        after: Option<Cursor>,
        limit: usize,
        select: impl Fn(&Entry) -> Option<T>,
    ) -> Result<(Vec<T>, Option<Cursor>), ArchiveError> {
        let start_of = |page: Option<BatchId>| Some(Cursor { page: page.filter(|id| self.keeps(*id))?, skipped: 0 });
        let (mut found, mut next) = (Vec::new(), after.or(start_of(self.head)).filter(|at| self.keeps(at.page)));
        for _ in 0..MAX_PAGES {
            let Some(cursor) = next.filter(|_| found.len() < limit) else { break };
            let page = match self.page(cursor.page).await {
                Err(_) if !found.is_empty() => break, // the next call reports it
                page => page?,
            };
            for (skipped, entry) in page.entries.iter().enumerate().skip(cursor.skipped) {
                if found.len() == limit {
                    return Ok((found, Some(Cursor { skipped, ..cursor })));
                }
                found.extend(select(entry));
            }
            next = start_of(page.previous);
        }
        Ok((found, next))
    }

    /// The newest entry with this name and, if given, this number. Reads two pages and one range of each table.
    pub async fn find(&self, name: &str, number: Option<u64>) -> Result<Option<Entry>, ArchiveError> {
        self.find_from(&self.newest().await?, name, number).await
    }

    /// Like [`find`](Self::find), for a caller that has the [`newest`](Self::newest) page.
    pub async fn find_from(
        &self,
        newest: &Page,
        name: &str,
        number: Option<u64>,
    ) -> Result<Option<Entry>, ArchiveError> {
        if let Some(entry) = newest.find(name, number) {
            return Ok(Some(entry.clone()));
        }
        let searches: Vec<_> = newest.tables.iter().rev().map(|table| self.search(*table, name)).collect();
        let mut searches = stream::iter(searches).buffered(CONCURRENT_TABLES);
        while let Some(rows) = searches.next().await {
            for row in rows?.into_iter().rev() {
                if self.keeps(row.page)
                    && number.is_none_or(|number| number == row.number)
                    && let Some(entry) = self.page(row.page).await?.find(name, number)
                {
                    return Ok(Some(entry.clone()));
                }
            }
        }
        Ok(None)
    }

    /// The head's page, or an empty one.
    pub async fn newest(&self) -> Result<Page, ArchiveError> {
        match self.head.filter(|head| self.keeps(*head)) {
            Some(head) => self.page(head).await,
            None => Ok(Page::default()),
        }
    }

    /// Reads a page, without what has expired.
    async fn page(&self, id: BatchId) -> Result<Page, ArchiveError> {
        let key = keys::page(id);
        let bytes = self.read(&key, None, Page::MAX_BYTES).await?;
        let page = Page::decode(&bytes).filter(|page| page.previous.is_none_or(|previous| previous.at < id.at));
        let mut page = page.ok_or(ArchiveError::Damaged(key))?;
        page.entries.retain(|entry| entry.at >= self.horizon);
        page.tables.retain(|table| self.keeps(table.batch));
        Ok(page)
    }

    async fn read(&self, key: &str, range: Option<Range<u64>>, max_bytes: u64) -> Result<Bytes, ArchiveError> {
        self.store.get(key, range, max_bytes).await?.ok_or_else(|| ArchiveError::Missing(key.to_owned()))
    }

    fn keeps(&self, batch: BatchId) -> bool {
        batch.at >= self.horizon
    }
}

impl Store {
    /// Stores a committed head under the cluster that wrote it.
    #[doc(hidden)]
    pub async fn publish_head(&self, series: Series, head: BatchId) -> Result<(), StoreError> {
        self.put(&keys::head(head.namespace, series), Cursor { page: head, skipped: 0 }.to_string().into()).await
    }

    /// The head that a cluster has published, if it is readable. It was committed, but may not be the latest.
    pub async fn archive_head(&self, namespace: Namespace, series: Series) -> Result<Option<BatchId>, StoreError> {
        let object = self.get(&keys::head(namespace, series), None, Cursor::MAX_BYTES).await?;
        Ok(object.and_then(|text| Some(Cursor::parse(&String::from_utf8_lossy(&text))?.page)))
    }
}
