//! Writes a large object to a directory part by part, under another name until it is complete.

use std::fs::{self, File};
use std::io::Write as _;
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::StreamExt as _;
use futures_util::stream::BoxStream;

use super::{DirectoryBackend, FILE_BITS, REQUEST_TIMEOUT, check_in_use, create_parents, mode, set_mode, sync_parents};
use crate::backend::{BackendError, PARTIAL, write_allowance};

impl DirectoryBackend {
    /// A writer that dies leaves a file that ends in [`PARTIAL`] behind. It is listed like any object, so that it can be deleted.
    pub(super) async fn write_parts(&self, key: &str, parts: BoxStream<'_, Bytes>) -> Result<(), BackendError> {
        let written = self.append_and_rename(key, parts).await;
        if written.is_err() {
            let partial = partial_key(key);
            // The first error is the one to report.
            let _ = self.call(REQUEST_TIMEOUT, move |root| fs::remove_file(root.join(partial))).await;
        }
        written
    }

    async fn append_and_rename(&self, key: &str, mut parts: BoxStream<'_, Bytes>) -> Result<(), BackendError> {
        let partial = partial_key(key);
        let create = move |root: &Path| {
            check_in_use(root)?;
            create_parents(root, &partial)?;
            let file = File::create(root.join(&partial))?;
            set_mode(&root.join(partial), mode(root)? & FILE_BITS).map(|()| file)
        };
        let mut file = self.call(REQUEST_TIMEOUT, create).await?;
        while let Some(part) = parts.next().await {
            let limit = REQUEST_TIMEOUT + write_allowance(&part);
            // One sync of gigabytes would exceed any time limit, and delay the queen's log on the same disk.
            let append = move |_: &Path| file.write_all(&part).and_then(|()| file.sync_data()).map(|()| file);
            file = self.call(limit, append).await?;
        }
        let (key, durable) = (key.to_owned(), Arc::clone(&self.durable));
        let rename = move |root: &Path| {
            file.sync_all()?;
            fs::rename(root.join(partial_key(&key)), root.join(&key))?;
            sync_parents(root, &key, &durable)
        };
        self.call(REQUEST_TIMEOUT, rename).await
    }
}

fn partial_key(key: &str) -> String {
    format!("{key}{PARTIAL}")
}
