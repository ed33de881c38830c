//! Sends bundles. These requests need feature level 3.

use antfarm_api::views::BundleView;
use antfarm_api::{Operation, ProblemType};
use antfarm_model::ContentDigest;
use bytes::Bytes;
use hyper::Method;

use crate::address::{path, with_query};
use crate::client::Client;
use crate::error::ClientError;
use crate::transport::Ask;

impl Client {
    /// Makes sure that the cluster has a bundle, and then runs `request`, which refers to it by `digest`.
    ///
    /// `archive` is uploaded only if the cluster lacks it. If the bundle expires before the request arrives, it is
    /// uploaded and the request is repeated, once.
    pub async fn with_bundle<T, F: Future<Output = Result<T, ClientError>>>(
        &self,
        digest: ContentDigest,
        archive: Bytes,
        request: impl Fn() -> F,
    ) -> Result<T, ClientError> {
        match self.keep_bundle(digest).await {
            Ok(Some(_)) => {}
            // The outcome is unknown if one queen failed during the request, and the next did not have the bundle.
            Ok(None) | Err(ClientError::OutcomeUnknown(_)) => drop(self.put_bundle(archive.clone()).await?),
            Err(error) => return Err(error),
        }
        match request().await {
            Err(error) if error.is_problem(ProblemType::UnknownBundle) => {}
            result => return result,
        }
        self.put_bundle(archive).await?;
        request().await
    }

    /// Uploads a tar archive, which may be compressed with gzip. The cluster keeps it for ten minutes, and for as long as
    /// a graph or schedule uses it. A large upload may take longer than the client's timeout.
    pub async fn put_bundle(&self, archive: impl Into<Bytes>) -> Result<BundleView, ClientError> {
        let ask = Ask::post(Operation::PutBundle.path(), archive, "application/x-tar");
        self.ask(&ask).await.map_err(ClientError::or_unknown_route)?.json()
    }

    /// Keeps a bundle for another ten minutes. Returns `None` if the cluster does not have it.
    pub async fn keep_bundle(&self, digest: ContentDigest) -> Result<Option<BundleView>, ClientError> {
        let ask = Ask::change(Method::POST, path(Operation::KeepBundle, &[&digest.to_string()]));
        match self.unless_too_old(self.ask(&ask).await).await {
            Ok(answer) => answer.json().map(Some),
            Err(error) if error.is_problem(ProblemType::NotFound) => Ok(None),
            Err(error) => Err(error),
        }
    }
}

/// Adds the query parameter that names a bundle, if there is one.
pub(crate) fn naming(path: &str, bundle: Option<ContentDigest>) -> String {
    with_query(path, &[("bundle", bundle.map(|digest| digest.to_string()))])
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scripted::{MockQueens, MockResponse};

    const DIGEST: ContentDigest = ContentDigest([0xab; 32]);

    fn bundle() -> MockResponse {
        MockResponse::new(200, "", &format!(r#"{{"digest": "{DIGEST}", "bytes": 3, "files": 1}}"#))
    }

    fn unknown() -> MockResponse {
        MockResponse::problem(ProblemType::UnknownBundle)
    }

    fn ok() -> MockResponse {
        MockResponse::new(200, "", "{}")
    }

    fn absent() -> MockResponse {
        MockResponse::problem(ProblemType::NotFound)
    }

    fn queen(responses: impl IntoIterator<Item = MockResponse>) -> MockQueens {
        responses.into_iter().fold(MockQueens::default(), |mock, response| mock.respond("a:1", response))
    }

    /// Sends a request that uses a bundle. Returns the outcome, and the paths of all requests.
    async fn submit(mock: &MockQueens) -> (Result<(), ClientError>, String) {
        let (client, ask) = (mock.client(), Ask::read(naming("/v1/graphs", Some(DIGEST))));
        let result = client.with_bundle(DIGEST, "tar".into(), || client.ask(&ask)).await;
        let requests = mock.requests();
        let paths: Vec<_> = requests.iter().filter_map(|request| Some(request.split_once("/v1/")?.1)).collect();
        (result.map(drop), paths.join(", ").replace(&DIGEST.to_string(), "D"))
    }

    #[tokio::test(start_paused = true)]
    async fn a_bundle_is_uploaded_only_if_the_cluster_lacks_it() {
        assert_eq!(submit(&queen([bundle(), ok()])).await, (Ok(()), "bundles/D/keep, graphs?bundle=D".to_owned()));
        let uploaded = submit(&queen([absent(), ok(), bundle(), ok()])).await;
        assert_eq!(uploaded, (Ok(()), "bundles/D/keep, store, bundles, graphs?bundle=D".to_owned()));
    }

    #[tokio::test(start_paused = true)]
    async fn a_bundle_is_uploaded_if_a_queen_fails_while_it_is_asked_to_keep_it() {
        let mock = queen([MockResponse::new(504, "", "")]);
        let mock = [absent(), bundle(), ok()].into_iter().fold(mock, |mock, response| mock.respond("b:1", response));
        let requests = "bundles/D/keep, bundles/D/keep, bundles, graphs?bundle=D";
        assert_eq!(submit(&mock).await, (Ok(()), requests.to_owned()));
    }

    #[tokio::test(start_paused = true)]
    async fn a_bundle_that_expired_is_uploaded_again_but_only_once() {
        let requests = "bundles/D/keep, graphs?bundle=D, bundles, graphs?bundle=D";
        assert_eq!(submit(&queen([bundle(), unknown(), bundle(), ok()])).await, (Ok(()), requests.to_owned()));
        let (result, sent) = submit(&queen([bundle(), unknown(), bundle(), unknown(), bundle(), ok()])).await;
        assert!(result.is_err_and(|error| error.is_problem(ProblemType::UnknownBundle)));
        assert_eq!(sent, requests);
    }

    #[tokio::test(start_paused = true)]
    async fn a_queen_without_the_route_gets_no_upload_and_the_error_advises_an_upgrade() {
        let (result, sent) = submit(&queen([MockResponse::unknown_route(), MockResponse::unknown_route()])).await;
        assert!(result.expect_err("it is too old").to_string().contains("antfarm cluster upgrade"));
        assert_eq!(sent, "bundles/D/keep, store");
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_upload_outlasts_the_timeout_while_the_queen_is_healthy() {
        let delay = std::time::Duration::from_secs(100);
        let mock = queen([bundle().after(delay)].into_iter().chain(vec![ok(); 250]));
        assert_eq!(mock.client().put_bundle(vec![0; 16 << 20]).await.expect("it is stored").bytes, 3);
    }
}
