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

const WEB_IDENTITY_VARIABLES: [&str; 3] = ["AWS_WEB_IDENTITY_TOKEN_FILE", "AWS_ROLE_ARN", "AWS_ROLE_SESSION_NAME"];

const PROFILE_VARIABLES: [&str; 2] = ["AWS_PROFILE", "AWS_SHARED_CREDENTIALS_FILE"];

const CONTAINER_VARIABLES: [&str; 4] = [
    "AWS_CONTAINER_CREDENTIALS_FULL_URI",
    "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE",
    "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI",
    "AWS_CONTAINER_AUTHORIZATION_TOKEN",
];

const METADATA_VARIABLE: &str = "AWS_METADATA_ENDPOINT";

/// The store uses this one with every source of credentials.
const ENCRYPTION_VARIABLE: &str = "AWS_SSE_CUSTOMER_KEY_BASE64";

/// The settings with which a profile has another identity than that of its keys.
const UNSUPPORTED_SETTINGS: [&str; 5] =
    ["role_arn", "credential_process", "sso_session", "sso_start_url", "login_session"];

/// Whether an environment variable can hold credentials of an S3 store, or lead to them.
pub fn is_credential_variable(name: &str) -> bool {
    let others = [METADATA_VARIABLE, ENCRYPTION_VARIABLE];
    [&KEY_VARIABLES[..], &WEB_IDENTITY_VARIABLES, &PROFILE_VARIABLES, &CONTAINER_VARIABLES, &others]
        .iter()
        .any(|names| names.contains(&name))
}

/// The variables that are set, and that a store with this `credentials_file` takes its credentials from.
pub(crate) fn variables_in_use(file: Option<&Path>, variables: &Variables) -> Vec<&'static str> {
    let of_source: &[&str] = if file.is_some() { &[] } else { Origin::of(variables).variables() };
    of_source.iter().copied().chain([ENCRYPTION_VARIABLE]).filter(|name| variables.contains_key(*name)).collect()
}

/// Where the environment says that the credentials are.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Origin {
    Keys,
    WebIdentity,
    Container,
    /// A profile in a file, or else the instance's role.
    Profile,
}

impl Origin {
    fn of(variables: &Variables) -> Self {
        let is_set = |name: &&str| variables.contains_key(*name);
        let has_container = CONTAINER_VARIABLES[..2].iter().all(is_set) || is_set(&CONTAINER_VARIABLES[2]);
        if KEY_VARIABLES[..2].iter().any(is_set) {
            Self::Keys
        } else if WEB_IDENTITY_VARIABLES[..2].iter().all(is_set) {
            Self::WebIdentity
        } else if has_container && !is_set(&"AWS_PROFILE") {
            Self::Container
        } else {
            Self::Profile
        }
    }

    const fn variables(self) -> &'static [&'static str] {
        match self {
            Self::Keys => &KEY_VARIABLES,
            Self::WebIdentity => &WEB_IDENTITY_VARIABLES,
            Self::Container => &CONTAINER_VARIABLES,
            Self::Profile => &[PROFILE_VARIABLES[0], PROFILE_VARIABLES[1], METADATA_VARIABLE],
        }
    }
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
        if Origin::of(variables) != Origin::Profile {
            return Ok(Self::Variables);
        }
        if let Some(source) = Self::of_profile(variables)? {
            return Ok(source);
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

    /// The file with the keys of the selected profile. `None` only if nothing selects or defines one.
    fn of_profile(variables: &Variables) -> Result<Option<Self>, BackendError> {
        let find = |variable: &str, in_home: &str| {
            let default = || Some(Path::new(variables.get("HOME")?).join(in_home)).filter(|path| path.is_file());
            variables.get(variable).map(PathBuf::from).or_else(default)
        };
        let named = variables.get("AWS_PROFILE");
        let profile = named.map_or(DEFAULT_PROFILE, String::as_str).to_owned();
        let credentials = find("AWS_SHARED_CREDENTIALS_FILE", ".aws/credentials");
        if let Some(path) = find("AWS_CONFIG_FILE", ".aws/config").filter(|path| path.exists()) {
            let section = if profile == DEFAULT_PROFILE { profile.clone() } else { format!("profile {profile}") };
            let text = read_text(&path)?;
            check_supported(&text, &section, &path)?;
            if parse(&text, &section).is_some() && credentials.as_ref().is_none_or(|path| read(path, &profile).is_err())
            {
                return Ok(Some(Self::File { path, profile: section }));
            }
        }
        match credentials {
            Some(path) => Ok(Some(Self::File { path, profile })),
            None if named.is_some() => Err(BackendError::new(format_args!(
                "AWS_PROFILE is {profile}, but no file in ~/.aws has keys for it: add them, or set store.credentials_file"
            ))),
            None => Ok(None),
        }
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
    let (text, name) = (read_text(path)?, path.display());
    check_supported(&text, profile, path)?;
    parse(&text, profile).ok_or_else(|| {
        BackendError::new(format_args!(
            "{name} lacks a valid aws_access_key_id and aws_secret_access_key in [{profile}]"
        ))
    })
}

fn read_text(path: &Path) -> Result<String, BackendError> {
    let mut text = String::new();
    let read = File::open(path).and_then(|file| file.take(MAX_FILE_BYTES).read_to_string(&mut text));
    read.map(|_| text).map_err(|error| BackendError::new(format_args!("cannot read {}: {error}", path.display())))
}

fn check_supported(text: &str, profile: &str, path: &Path) -> Result<(), BackendError> {
    let Some(name) = UNSUPPORTED_SETTINGS.into_iter().find(|name| setting(text, profile, name).is_some()) else {
        return Ok(());
    };
    Err(BackendError::new(format_args!(
        "[{profile}] in {} has {name}, which Antfarm does not support: set store.credentials_file to a file with keys",
        path.display()
    )))
}

/// The last value of a setting in one section of an INI file. Settings before the first section belong to the default
/// profile.
fn setting<'a>(text: &'a str, profile: &str, wanted: &str) -> Option<&'a str> {
    let (mut section, mut found) = (DEFAULT_PROFILE, None);
    for line in text.trim_start_matches('\u{feff}').lines().map(str::trim) {
        if let Some((name, _)) = line.strip_prefix('[').and_then(|rest| rest.split_once(']')) {
            section = name.trim();
        } else if let Some((name, value)) = line.split_once('=').filter(|_| section == profile)
            && name.trim().eq_ignore_ascii_case(wanted)
        {
            found = Some(bare(value));
        }
    }
    found
}

/// Reads the keys of one profile.
pub(crate) fn parse(text: &str, profile: &str) -> Option<AwsCredential> {
    let [key_id, secret_key, token] =
        ["aws_access_key_id", "aws_secret_access_key", "aws_session_token"].map(|name| setting(text, profile, name));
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
