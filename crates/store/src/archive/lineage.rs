//! Finds the head that a restored cluster continues, among those that related clusters have published.

use std::collections::BTreeSet;

use antfarm_model::{BatchId, Namespace, Series};

use super::{Archive, ArchiveError, Entry};
use crate::StoreError;
use crate::keys::ARCHIVE;

/// The history that a restored cluster takes over.
#[derive(Debug, Clone, PartialEq, Eq)]
#[doc(hidden)]
pub struct Inheritance {
    pub head: Option<BatchId>,
    /// The clusters that archived something after the backup which `head` does not list.
    pub diverged: Vec<Namespace>,
}

impl Archive {
    /// The latest head that lists everything in this archive, and everything that `predecessor` added after the backup.
    /// It can be that of a cluster that was restored earlier. Reads the pages that such clusters wrote.
    #[doc(hidden)]
    pub async fn inheritance(&self, predecessor: Namespace, series: Series) -> Result<Inheritance, StoreError> {
        let is_related = |namespace: &Namespace| namespace.is_related_to(predecessor);
        let mut related =
            BTreeSet::from_iter(self.store.prefixes(ARCHIVE, |name| name.parse().ok().filter(is_related)).await?);
        related.insert(predecessor);
        let mut later = Vec::new();
        for namespace in related {
            let published = self.store.archive_head(namespace, series).await?;
            later.extend(published.filter(|head| self.keeps(*head) && Some(*head) > self.head));
        }
        later.sort_unstable();
        let required = later.iter().copied().find(|head| head.namespace == predecessor).or(self.head);
        let mut head = required;
        for candidate in later.iter().copied().rev().take_while(|it| Some(*it) > required) {
            if self.continues(Some(candidate), required).await? {
                head = Some(candidate);
                break;
            }
        }
        let mut diverged = Vec::new();
        for other in later {
            if !self.continues(head, Some(other)).await? {
                diverged.push(other.namespace);
            }
        }
        Ok(Inheritance { head, diverged })
    }

    /// Whether the list at `head` has the newest entry of the list at `earlier`. An unreadable list has nothing.
    async fn continues(&self, head: Option<BatchId>, earlier: Option<BatchId>) -> Result<bool, StoreError> {
        let Some(earlier) = earlier.filter(|earlier| Some(*earlier) != head) else { return Ok(true) };
        let search = async {
            let Some(newest) = self.page(earlier).await?.entries.into_iter().next() else { return Ok(true) };
            let is_newest = |entry: &Entry| entry.at == newest.at && entry.summary.get() == newest.summary.get();
            let mut next = head;
            while let Some(id) = next.filter(|id| id.at >= newest.at) {
                let page = self.page(id).await?;
                if page.entries.iter().any(is_newest) {
                    return Ok(true);
                }
                next = page.previous;
            }
            Ok(false)
        };
        match search.await {
            Ok(found) => Ok(found),
            Err(ArchiveError::Store(error)) => Err(error),
            Err(ArchiveError::Missing(_) | ArchiveError::Damaged(_)) => Ok(false),
        }
    }
}
