//! Builds the clients of a bucket from its configuration and the environment.

use std::sync::Arc;

use antfarm_env::Env;
use object_store::RetryConfig;
use object_store::aws::{AmazonS3, AmazonS3Builder, AmazonS3ConfigKey, Checksum};

use super::Variables;
use super::client::Client;
use super::credentials::{CredentialSource, CredentialsFile};
use super::proxy::Proxy;
use crate::backend::adapter::describe;
use crate::config::{endpoint_host, is_name};
use crate::{BackendError, StoreConfig};

pub(super) struct Settings {
    pub(super) config: StoreConfig,
    pub(super) bucket: String,
    pub(super) variables: Variables,
    pub(super) env: Env,
}

/// Two clients that share their connections and credentials.
pub(super) struct Bucket {
    pub(super) usual: AmazonS3,
    /// Sends a SHA-256 checksum with each write, and deletes one object per request.
    pub(super) fallback: AmazonS3,
}

impl Settings {
    /// Reads files, and so blocks.
    pub(super) fn build(&self) -> Result<Bucket, BackendError> {
        let (config, endpoint) = (&self.config, self.endpoint());
        config.error_in("store").map_or(Ok(()), |error| Err(BackendError::new(error)))?;
        let invalid_endpoint =
            || BackendError::new("AWS_ENDPOINT_URL must be https://HOST[:PORT] or http://HOST[:PORT]");
        let host = endpoint.as_ref().map(|it| endpoint_host(it).ok_or_else(invalid_endpoint)).transpose()?;
        let region = config.region.as_ref().or(self.variable(&["AWS_REGION", "AWS_DEFAULT_REGION"]));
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
        if let Some(virtual_hosted) = config.virtual_hosted {
            builder = builder.with_virtual_hosted_style_request(virtual_hosted);
        }
        if let Some(key) = &config.kms_key_id {
            builder = builder.with_sse_kms_encryption(key);
        }
        match CredentialSource::choose(config.credentials_file.as_deref(), host.as_deref(), &self.variables)? {
            CredentialSource::File { path, profile } => {
                builder = builder.with_credentials(Arc::new(CredentialsFile { path, profile, env: self.env.clone() }));
            }
            CredentialSource::Variables | CredentialSource::Instance => {}
        }
        let proxy = config.proxy.as_deref().and_then(|url| Proxy::new(url, host));
        let builder = builder
            .with_bucket_name(&self.bucket)
            .with_retry(RetryConfig { max_retries: 0, ..RetryConfig::default() })
            .with_http_connector(Client::new(config.ca.clone(), proxy, self.env.clone()));
        let usual = builder.clone().build().map_err(|error| describe(&error))?;
        let fallback = builder
            .with_credentials(Arc::clone(usual.credentials()))
            .with_checksum_algorithm(Checksum::SHA256)
            .with_disable_bulk_delete(true);
        Ok(Bucket { usual, fallback: fallback.build().map_err(|error| describe(&error))? })
    }

    /// The server's URL, with the bucket in its host name if addresses are virtual-hosted.
    fn endpoint(&self) -> Option<String> {
        let inherited = self.variable(&["AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL", "AWS_ENDPOINT"]);
        let endpoint = self.config.endpoint.as_ref().or(inherited)?.trim_end_matches('/');
        let with_bucket = format!("://{}.", self.bucket);
        let lacks_bucket = self.config.virtual_hosted == Some(true) && !endpoint.contains(&with_bucket);
        Some(if lacks_bucket { endpoint.replacen("://", &with_bucket, 1) } else { endpoint.to_owned() })
    }

    fn variable(&self, names: &[&str]) -> Option<&String> {
        names.iter().find_map(|name| self.variables.get(*name))
    }
}
