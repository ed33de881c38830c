//! Requests about the cluster's object store.

use antfarm_api::requests::PruneRequest;
use antfarm_api::views::{Adoption, InheritedView, NamespaceView, StoreView};
use antfarm_api::{Operation, ProblemType};
use hyper::Method;

use crate::address::path;
use crate::client::{Client, JSON, encode};
use crate::error::ClientError;
use crate::transport::Ask;

impl Client {
    /// Returns the state of the store, and the cluster's limit for bundles. The cluster need not have a store.
    pub async fn store(&self) -> Result<StoreView, ClientError> {
        self.read(path(Operation::ShowStore, &[])).await.map_err(ClientError::or_unknown_route)
    }

    /// Like [`store`](Self::store), but the leader first reads from its store and writes to it, unless it is too old.
    pub async fn check_store(&self) -> Result<StoreView, ClientError> {
        match self.read(format!("{}?check=true", Operation::ShowStore.path())).await {
            Err(error) if error.is_problem(ProblemType::BadRequest) => self.store().await,
            result => result.map_err(ClientError::or_unknown_route),
        }
    }

    /// Says what [`adopt_store`](Self::adopt_store) would lose.
    pub async fn preview_adoption(&self) -> Result<Adoption, ClientError> {
        self.open(&Ask::read(Operation::PreviewAdoption.path()))
            .await
            .map_err(ClientError::or_unknown_route)?
            .json()
            .await
    }

    /// Makes the store that the leader is configured with the cluster's store. No object is copied. It is refused while
    /// other queens or foragers still see the cluster's store, and the leader does not.
    pub async fn adopt_store(&self) -> Result<StoreView, ClientError> {
        self.adopt_at(Operation::AdoptStore.path().to_owned()).await
    }

    /// Like [`adopt_store`](Self::adopt_store), even if others still see the cluster's store.
    pub async fn adopt_store_by_force(&self) -> Result<StoreView, ClientError> {
        self.adopt_at(format!("{}?force=true", Operation::AdoptStore.path())).await
    }

    async fn adopt_at(&self, address: String) -> Result<StoreView, ClientError> {
        self.ask(&Ask::change(Method::POST, address)).await.map_err(ClientError::or_unknown_route)?.json()
    }

    /// Lists the objects of other clusters in the store, such as the one that this cluster was restored from.
    pub async fn inherited(&self) -> Result<InheritedView, ClientError> {
        let stream = self.open(&Ask::read(Operation::PreviewPrune.path())).await;
        stream.map_err(ClientError::or_unknown_route)?.json().await
    }

    /// Deletes the objects of the cluster with the unique id `id`, except those of graphs that this cluster has. Returns
    /// what was deleted. Without `force`, a cluster that has used the store recently is refused.
    pub async fn prune_store(&self, id: &str, force: bool) -> Result<NamespaceView, ClientError> {
        // A prune can take minutes, and parallel copies would each report a part of it. So find a queen that responds,
        // and send the request only there.
        self.store().await?;
        let ask = Ask::post(path(Operation::PruneStore, &[id]), encode(&PruneRequest { force }), JSON);
        match async { self.open_at(self.preferred(), &ask).await?.json().await }.await {
            Err(ClientError::NoLeader(why)) => Err(ClientError::OutcomeUnknown(format!("A retry is safe. {why}"))),
            result => result,
        }
    }

    /// Replaces a 404 with an upgrade hint if the queens have no routes for files. This takes another request, because a
    /// missing graph or bundle is the same type of problem as a missing route.
    pub(crate) async fn unless_too_old<T>(&self, result: Result<T, ClientError>) -> Result<T, ClientError> {
        let error = match result {
            Err(error) if error.is_problem(ProblemType::NotFound) => error,
            result => return result,
        };
        Err(self.store().await.err().filter(|old| old.is_problem(ProblemType::FeatureLevelTooLow)).unwrap_or(error))
    }
}
