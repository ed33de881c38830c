//! Sends datasets. These requests need feature level 4 and an object store.

use antfarm_api::Operation;
use antfarm_api::views::{Dataset, Datasets};
use bytes::Bytes;
use hyper::Method;

use crate::address::path;
use crate::client::Client;
use crate::error::ClientError;
use crate::transport::Ask;

impl Client {
    /// Returns the number and size of the cluster's datasets, and the limit for one. Fails if it takes none.
    pub async fn datasets(&self) -> Result<Datasets, ClientError> {
        self.ask(&Ask::read(Operation::ShowDatasets.path())).await.map_err(ClientError::or_unknown_route)?.json()
    }

    /// Begins, continues or keeps the dataset that has this listing. It is complete once no block is missing. The
    /// cluster keeps it for ten minutes, and for as long as a bundle lists it.
    pub async fn put_dataset(&self, listing: impl Into<Bytes>) -> Result<Dataset, ClientError> {
        let ask = Ask::post(Operation::PutDataset.path(), listing, "application/json");
        self.ask(&ask).await.map_err(ClientError::or_unknown_route)?.json()
    }

    /// Sends a block that [`Self::put_dataset`] has reported as missing.
    pub async fn put_dataset_block(&self, digest: &str, number: u64, block: Bytes) -> Result<(), ClientError> {
        let ask = Ask::change(Method::PUT, path(Operation::PutDatasetBlock, &[digest, &number.to_string()]));
        self.ask(&ask.with_body(block, "application/octet-stream")).await.map(drop)
    }
}
