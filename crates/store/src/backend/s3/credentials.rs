//! Chooses where the S3 client gets its credentials, and reads AWS credentials files.

use std::fs::File;
use std::io::Read as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use antfarm_env::Env;
use object_store::CredentialProvider;
use object_store::aws::AwsCredential;

use super::Variables;
use crate::BackendError;

const MAX_FILE_BYTES: u64 = 1 << 20;

const DEFAULT_PROFILE: &str = "default";

/// The variables whose values are sent in headers.
const KEY_VARIABLES: [&str; 4] = ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN", "AWS_TOKEN"];

const OTHER_VARIABLES: [&str; 11] = [
    "AWS_CONTAINER_AUTHORIZATION_TOKEN",
    "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE",
    "AWS_CONTAINER_CREDENTIALS_FULL_URI",
    "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI",
    "AWS_METADATA_ENDPOINT",
    "AWS_PROFILE",
    "AWS_ROLE_ARN",
    "AWS_ROLE_SESSION_NAME",
    "AWS_SHARED_CREDENTIALS_FILE",
    "AWS_SSE_CUSTOMER_KEY_BASE64",
    "AWS_WEB_IDENTITY_TOKEN_FILE",
];

/// Whether an environment variable holds credentials of an S3 store, or leads to them.
pub fn is_credential_variable(name: &str) -> bool {
    KEY_VARIABLES.contains(&name) || OTHER_VARIABLES.contains(&name)
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum CredentialSource {
    File {
        path: PathBuf,
        profile: String,
    },
    /// Keys, a web identity or a container's role, which `object_store` reads from the variables.
    Variables,
    /// The metadata service of an EC2 instance.
    Instance,
}

impl CredentialSource {
    /// `host` is that of the endpoint, if one is set. An instance's role is valid only at AWS, so the metadata service
    /// is never asked on behalf of another server.
    pub(crate) fn choose(file: Option<&Path>, host: Option<&str>, variables: &Variables) -> Result<Self, BackendError> {
        if let Some(path) = file {
            return Ok(Self::File { path: path.to_owned(), profile: DEFAULT_PROFILE.to_owned() });
        }
        if let Some(name) = KEY_VARIABLES.iter().find(|name| variables.get(**name).is_some_and(|key| !is_key(key))) {
            return Err(BackendError::new(format_args!("{name} contains a space or a character that is not ASCII")));
        }
        let complete: [&[&str]; 5] = [
            &["AWS_ACCESS_KEY_ID"],
            &["AWS_SECRET_ACCESS_KEY"],
            &["AWS_WEB_IDENTITY_TOKEN_FILE", "AWS_ROLE_ARN"],
            &["AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"],
            &["AWS_CONTAINER_CREDENTIALS_FULL_URI", "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"],
        ];
        if complete.iter().any(|names| names.iter().all(|name| variables.contains_key(*name))) {
            return Ok(Self::Variables);
        }
        let in_home = || Some(Path::new(variables.get("HOME")?).join(".aws/credentials")).filter(|path| path.is_file());
        if let Some(path) = variables.get("AWS_SHARED_CREDENTIALS_FILE").map(PathBuf::from).or_else(in_home) {
            let profile = variables.get("AWS_PROFILE").map_or(DEFAULT_PROFILE, String::as_str).to_owned();
            return Ok(Self::File { path, profile });
        }
        let is_aws = host.is_none_or(|host| host.trim_end_matches(".cn").ends_with(".amazonaws.com"));
        let is_disabled = variables.get("AWS_EC2_METADATA_DISABLED").is_some_and(|it| it.eq_ignore_ascii_case("true"));
        if is_aws && !is_disabled {
            return Ok(Self::Instance);
        }
        Err(BackendError::new(
            "there are no credentials: set store.credentials_file, or AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY",
        ))
    }
}

/// Reads the file for every request, so that keys can be rotated without a restart.
#[derive(Debug)]
pub(super) struct CredentialsFile {
    pub(super) path: PathBuf,
    pub(super) profile: String,
    pub(super) env: Env,
}

#[async_trait::async_trait]
impl CredentialProvider for CredentialsFile {
    type Credential = AwsCredential;

    async fn get_credential(&self) -> object_store::Result<Arc<AwsCredential>> {
        let (path, profile) = (self.path.clone(), self.profile.clone());
        let credential = self.env.blocking(move || read(&path, &profile)).await;
        credential.map(Arc::new).map_err(|error| object_store::Error::Generic { store: "S3", source: Box::new(error) })
    }
}

fn read(path: &Path, profile: &str) -> Result<AwsCredential, BackendError> {
    let (mut text, name) = (String::new(), path.display());
    File::open(path)
        .and_then(|file| file.take(MAX_FILE_BYTES).read_to_string(&mut text))
        .map_err(|error| BackendError::new(format_args!("cannot read {name}: {error}")))?;
    parse(&text, profile).ok_or_else(|| {
        BackendError::new(format_args!(
            "{name} lacks a valid aws_access_key_id and aws_secret_access_key in [{profile}]"
        ))
    })
}

/// Reads one profile of an INI file. Keys before the first section belong to the default profile.
pub(crate) fn parse(text: &str, profile: &str) -> Option<AwsCredential> {
    let (mut section, mut key_id, mut secret_key, mut token) = (DEFAULT_PROFILE, None, None, None);
    for line in text.trim_start_matches('\u{feff}').lines().map(str::trim) {
        if let Some((name, _)) = line.strip_prefix('[').and_then(|rest| rest.split_once(']')) {
            section = name.trim();
        } else if let Some((name, value)) = line.split_once('=').filter(|_| section == profile) {
            match name.trim() {
                name if name.eq_ignore_ascii_case("aws_access_key_id") => key_id = Some(bare(value)),
                name if name.eq_ignore_ascii_case("aws_secret_access_key") => secret_key = Some(bare(value)),
                name if name.eq_ignore_ascii_case("aws_session_token") => token = Some(bare(value)),
                _ => {}
            }
        }
    }
    let (key_id, secret_key, token) = (key_id?, secret_key?, token.filter(|token| !token.is_empty()));
    (is_key(key_id) && is_key(secret_key) && token.is_none_or(is_key)).then(|| AwsCredential {
        key_id: key_id.to_owned(),
        secret_key: secret_key.to_owned(),
        token: token.map(str::to_owned),
    })
}

/// A value without its trailing comment and its quotes.
fn bare(value: &str) -> &str {
    let value = value.trim();
    let commented = value.split_once(char::is_whitespace).filter(|(_, rest)| rest.trim_start().starts_with(['#', ';']));
    let value = commented.map_or(value, |(value, _)| value);
    ['"', '\''].into_iter().find_map(|quote| value.strip_prefix(quote)?.strip_suffix(quote)).unwrap_or(value)
}

fn is_key(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_graphic())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quotes_and_trailing_comments_are_not_part_of_a_key() {
        let secret = |value| parse(&format!("aws_access_key_id = a\naws_secret_access_key = {value}"), "default");
        for value in ["#s;1", "\"#s;1\"", "'#s;1'  ; old", "#s;1\t# old"] {
            assert_eq!(secret(value).expect(value).secret_key, "#s;1");
        }
        assert!(secret("two words").is_none() && secret("''").is_none());
    }
}
