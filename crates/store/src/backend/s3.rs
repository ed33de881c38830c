//! A store in an S3 bucket.

mod client;
mod connection;
pub(crate) mod credentials;

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use antfarm_env::Env;
use bytes::Bytes;
use futures_util::future::BoxFuture;
use object_store::RetryConfig;
use object_store::aws::{AmazonS3, AmazonS3Builder, AmazonS3ConfigKey};
use tokio::sync::OnceCell;
use tokio::time::timeout;

use super::{Backend, BackendError, Children, adapter, write_allowance};
use crate::config::{endpoint_host, is_name};
use crate::pool::Pool;
use crate::{StoreConfig, keys};
use credentials::{CredentialSource, CredentialsFile};

/// Ends a request to a server that sends just enough to avoid the connection's stall timeout.
const REQUEST_TIMEOUT: Duration = Duration::from_mins(30);

/// Environment variables by name.
pub(crate) type Variables = BTreeMap<String, String>;

pub(crate) struct S3Backend {
    settings: Arc<Settings>,
    prefix: String,
    /// Built by the first request that can, since that reads files.
    bucket: OnceCell<AmazonS3>,
    pool: Pool,
}

struct Settings {
    config: StoreConfig,
    bucket: String,
    variables: Variables,
    env: Env,
}

/// The variables of this process that configure the client.
pub(crate) fn process_variables() -> Variables {
    let all = std::env::vars_os().filter_map(|(name, value)| name.into_string().ok().zip(value.into_string().ok()));
    all.filter(|(name, value)| (name.starts_with("AWS_") || name == "HOME") && !value.is_empty()).collect()
}

impl S3Backend {
    pub(crate) fn new(
        config: &StoreConfig,
        bucket: &str,
        prefix: &str,
        variables: Variables,
        pool: Pool,
        env: Env,
    ) -> Self {
        let settings = Settings { config: config.clone(), bucket: bucket.to_owned(), variables, env };
        Self { settings: Arc::new(settings), prefix: prefix.to_owned(), bucket: OnceCell::new(), pool }
    }

    async fn bucket(&self) -> Result<&AmazonS3, BackendError> {
        let settings = Arc::clone(&self.settings);
        self.bucket.get_or_try_init(|| self.settings.env.blocking(move || settings.build())).await
    }

    fn key(&self, key: &str) -> String {
        keys::child(&self.prefix, key)
    }
}

impl Settings {
    fn build(&self) -> Result<AmazonS3, BackendError> {
        let variable = |names: &[&str]| names.iter().find_map(|name| self.variables.get(*name));
        let endpoint = variable(&["AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL", "AWS_ENDPOINT"]);
        let endpoint = self.config.endpoint.as_ref().or(endpoint);
        let invalid_endpoint =
            || BackendError::new("AWS_ENDPOINT_URL must be https://HOST[:PORT] or http://HOST[:PORT]");
        let host = endpoint.map(|endpoint| endpoint_host(endpoint).ok_or_else(invalid_endpoint)).transpose()?;
        let region = self.config.region.as_ref().or(variable(&["AWS_REGION", "AWS_DEFAULT_REGION"]));
        if region.is_some_and(|region| !is_name(region)) {
            return Err(BackendError::new("AWS_REGION is not a region's name"));
        }
        // Readers verify BLAKE3 digests. Signing the payload would add SHA-256, which is several times slower.
        let mut builder = AmazonS3Builder::new().with_unsigned_payload(true);
        for (name, value) in &self.variables {
            if !name.contains(char::is_lowercase)
                && let Ok(key) = name.to_ascii_lowercase().parse()
            {
                builder = builder.with_config(key, value);
            }
        }
        if let Some(endpoint) = endpoint {
            builder = builder.with_config(AmazonS3ConfigKey::S3Endpoint, endpoint);
        }
        if let Some(region) = region {
            builder = builder.with_region(region);
        }
        match CredentialSource::choose(self.config.credentials_file.as_deref(), host.as_deref(), &self.variables)? {
            CredentialSource::File { path, profile } => {
                builder = builder.with_credentials(Arc::new(CredentialsFile { path, profile, env: self.env.clone() }));
            }
            CredentialSource::Variables | CredentialSource::Instance => {}
        }
        builder
            .with_bucket_name(&self.bucket)
            .with_retry(RetryConfig { max_retries: 0, ..RetryConfig::default() })
            .with_http_connector(client::Client::new(self.config.ca.clone(), self.env.clone()))
            .build()
            .map_err(|error| adapter::describe(&error))
    }
}

impl Backend for S3Backend {
    fn put<'a>(&'a self, key: &'a str, bytes: Bytes) -> BoxFuture<'a, Result<(), BackendError>> {
        let limit = REQUEST_TIMEOUT + write_allowance(&bytes);
        bounded(limit, async move { adapter::put(self.bucket().await?, &self.key(key), bytes).await })
    }

    fn get<'a>(
        &'a self,
        key: &'a str,
        range: Option<Range<u64>>,
        max_bytes: u64,
    ) -> BoxFuture<'a, Result<Option<Bytes>, BackendError>> {
        bounded(REQUEST_TIMEOUT, async move {
            adapter::get(self.bucket().await?, &self.key(key), range, max_bytes, &self.pool).await
        })
    }

    fn list<'a>(&'a self, prefix: &'a str) -> BoxFuture<'a, Result<Children, BackendError>> {
        bounded(REQUEST_TIMEOUT, async move { adapter::list(self.bucket().await?, &self.key(prefix)).await })
    }

    fn delete<'a>(&'a self, keys: &'a [String]) -> BoxFuture<'a, Result<(), BackendError>> {
        let keys: Vec<_> = keys.iter().map(|key| self.key(key)).collect();
        bounded(REQUEST_TIMEOUT, async move { adapter::delete(self.bucket().await?, &keys).await })
    }
}

fn bounded<'a, T>(
    limit: Duration,
    request: impl Future<Output = Result<T, BackendError>> + Send + 'a,
) -> BoxFuture<'a, Result<T, BackendError>> {
    Box::pin(async move {
        let late = |_| BackendError::new(format_args!("the request took longer than {} s", limit.as_secs()));
        timeout(limit, request).await.map_err(late)?
    })
}
