//! The `[store]` section of a queen's or a forager's configuration.

use std::path::{Path, PathBuf};

use antfarm_env::proxy::{HttpProxy, is_valid_host};
use serde::{Deserialize, Serialize};

use crate::backend::s3::credentials::variables_in_use;
use crate::backend::s3::process_variables;

/// Where the store is, and how to reach it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct StoreConfig {
    /// `s3://BUCKET/PREFIX` or `file:///PATH`. The path is literal, without percent-encoding.
    pub url: String,
    /// The URL of an S3 server other than AWS.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub endpoint: Option<String>,
    /// The bucket's region.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub region: Option<String>,
    /// A file in the format of `~/.aws/credentials`. It takes precedence over environment variables.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub credentials_file: Option<PathBuf>,
    /// A PEM file with CA certificates to trust in addition to the system's.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ca: Option<PathBuf>,
    /// Whether the bucket's name is part of the host name, and not of the path.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub virtual_hosted: Option<bool>,
    /// The KMS key with which the server encrypts new objects.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kms_key_id: Option<String>,
    /// The URL of an HTTP proxy.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub proxy: Option<String>,
}

/// An invalid `[store]` section. The message omits the value, which may contain a password.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("{}", self.in_section("store"))]
pub enum ConfigError {
    /// The URL has another scheme.
    Scheme,
    /// The URL names no valid directory.
    Directory,
    /// The URL names no valid bucket.
    Bucket,
    /// The part after the bucket is not valid.
    Prefix,
    /// The endpoint is not a plain HTTP URL.
    Endpoint,
    /// The region is not a name.
    Region,
    /// A key that only S3 uses is set for a directory.
    OnlyForS3(&'static str),
}

impl ConfigError {
    /// The message, for a section that has the keys of `[store]`.
    pub fn in_section(self, section: &str) -> String {
        let rule = match self {
            Self::Scheme => "url must be s3://BUCKET/PREFIX or file:///PATH",
            Self::Directory => "url must have an absolute path after file://, as in file:///mnt/antfarm, without `..`",
            Self::Bucket => {
                "url must have a bucket's name after s3://, which consists of letters, digits, `.`, `-` and `_`"
            }
            Self::Prefix => "url must have a prefix without empty names, `.`, `..`, `?`, `#` and control characters",
            Self::Endpoint => {
                "endpoint must be https://HOST[:PORT] or http://HOST[:PORT], without a user name or a query"
            }
            Self::Region => "region must consist of letters, digits, `.`, `-` and `_`",
            Self::OnlyForS3(key) => &format!("{key} applies only to an s3:// store"),
        };
        format!("{section}.{rule}")
    }
}

/// A valid `store.url`.
pub(crate) enum Location<'a> {
    Directory(&'a Path),
    Bucket { name: &'a str, prefix: &'a str },
}

impl StoreConfig {
    /// A section with only `url`.
    pub fn new(url: impl Into<String>) -> Self {
        let (endpoint, region, credentials_file, ca, virtual_hosted, kms_key_id, proxy) = Default::default();
        Self { url: url.into(), endpoint, region, credentials_file, ca, virtual_hosted, kms_key_id, proxy }
    }

    /// Checks the section without any I/O.
    pub fn check(&self) -> Result<(), ConfigError> {
        self.location().map(drop)
    }

    /// Like [`Self::check`], but also checks the keys for which [`ConfigError`], which is released, has no variant.
    #[doc(hidden)]
    pub fn error_in(&self, section: &str) -> Option<String> {
        let is_key = |id: &str| !id.is_empty() && id.bytes().all(|byte| byte.is_ascii_graphic());
        if let Err(error) = self.check() {
            Some(error.in_section(section))
        } else if let Some(Err(error)) = self.proxy.as_deref().map(HttpProxy::address_of) {
            Some(format!("{section}.{error}"))
        } else if !self.kms_key_id.as_deref().is_none_or(is_key) {
            Some(format!("{section}.kms_key_id must be a key's id, ARN or alias, without spaces"))
        } else {
            None
        }
    }

    /// The variables of this process from which the store gets its credentials.
    #[doc(hidden)]
    pub fn credential_variables(&self) -> Vec<&'static str> {
        if self.is_s3() { variables_in_use(self.credentials_file.as_deref(), &process_variables()) } else { Vec::new() }
    }

    /// Resolves relative paths against `dir`.
    #[must_use]
    pub fn resolved_in(self, dir: &Path) -> Self {
        let resolve = |path: Option<PathBuf>| path.map(|path| dir.join(path));
        Self { credentials_file: resolve(self.credentials_file), ca: resolve(self.ca), ..self }
    }

    /// Whether the store is a bucket, and so has credentials.
    pub fn is_s3(&self) -> bool {
        self.url.starts_with("s3://")
    }

    pub(crate) fn location(&self) -> Result<Location<'_>, ConfigError> {
        if let Some(path) = self.url.strip_prefix("file://") {
            return self.directory(path);
        }
        let rest = self.url.strip_prefix("s3://").ok_or(ConfigError::Scheme)?;
        let (name, prefix) = rest.split_once('/').unwrap_or((rest, ""));
        let prefix = prefix.trim_end_matches('/');
        let is_invalid = |part: &str| {
            matches!(part, "" | "." | "..") || part.contains(|c: char| c.is_control() || matches!(c, '?' | '#'))
        };
        if !is_name(name) {
            Err(ConfigError::Bucket)
        } else if !prefix.is_empty() && prefix.split('/').any(is_invalid) {
            Err(ConfigError::Prefix)
        } else if self.endpoint.as_deref().is_some_and(|endpoint| endpoint_host(endpoint).is_none()) {
            Err(ConfigError::Endpoint)
        } else if self.region.as_deref().is_some_and(|region| !is_name(region)) {
            Err(ConfigError::Region)
        } else {
            Ok(Location::Bucket { name, prefix })
        }
    }

    fn directory<'a>(&self, path: &'a str) -> Result<Location<'a>, ConfigError> {
        if !path.starts_with('/') || path.contains(char::is_control) || path.split('/').any(|name| name == "..") {
            return Err(ConfigError::Directory);
        }
        let keys = [
            ("endpoint", self.endpoint.is_some()),
            ("region", self.region.is_some()),
            ("credentials_file", self.credentials_file.is_some()),
            ("ca", self.ca.is_some()),
            ("virtual_hosted", self.virtual_hosted.is_some()),
            ("kms_key_id", self.kms_key_id.is_some()),
            ("proxy", self.proxy.is_some()),
        ];
        match keys.into_iter().find(|(_, is_set)| *is_set) {
            Some((key, _)) => Err(ConfigError::OnlyForS3(key)),
            None => Ok(Location::Directory(Path::new(path))),
        }
    }
}

/// Whether `text` is safe as a bucket or a region in a URL and a header.
pub(crate) fn is_name(text: &str) -> bool {
    text.starts_with(|c: char| c.is_ascii_alphanumeric())
        && text.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '.' | '-' | '_'))
}

/// The host of a valid endpoint.
pub(crate) fn endpoint_host(endpoint: &str) -> Option<String> {
    let uri: http::Uri = endpoint.parse().ok()?;
    let (authority, host) = (uri.authority()?, uri.host()?);
    let has_valid_port = authority.as_str() == host || authority.port_u16().is_some();
    let is_valid = matches!(uri.scheme_str()?, "http" | "https")
        && !endpoint.contains(['@', '?', '#'])
        && has_valid_port
        && is_valid_host(host);
    is_valid.then(|| host.to_ascii_lowercase())
}
