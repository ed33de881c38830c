//! Tests the checks of `[store]`, and the choice of credentials. Nothing here makes a request.

use super::*;
use crate::backend::s3::Variables;
use crate::backend::s3::credentials::{CredentialSource, parse, variables_in_use};
use crate::{ConfigError, StoreConfig, is_credential_variable};

fn choose(file: Option<&str>, host: Option<&str>, variables: &[(&str, &str)]) -> Option<CredentialSource> {
    let variables: Variables = variables.iter().map(|(name, value)| ((*name).into(), (*value).into())).collect();
    CredentialSource::choose(file.map(Path::new), host, &variables).ok()
}

#[test]
fn a_url_names_a_bucket_or_an_absolute_directory() {
    for url in ["s3://ants", "s3://ants/", "s3://my.ants-1/a b/c/", "file:///", "file:///mnt/a b%#/"] {
        assert_eq!(StoreConfig::new(url).check(), Ok(()), "{url}");
    }
    for (urls, error) in [
        (&["", "/mnt", "gs://ants", "S3://ants"][..], ConfigError::Scheme),
        (&["file://", "file://host/mnt", "file:///a/../b", "file:///a\n"], ConfigError::Directory),
        (&["s3://", "s3://..", "s3://key:secret@ants", "s3://ants?x"], ConfigError::Bucket),
        (&["s3://ants//a", "s3://ants/a/..", "s3://ants/a?x=1"], ConfigError::Prefix),
    ] {
        for url in urls {
            assert_eq!(StoreConfig::new(*url).check(), Err(error), "{url}");
        }
    }
}

#[test]
fn the_other_keys_are_checked_and_need_a_bucket() {
    let with =
        |url: &str, endpoint: &str| StoreConfig { endpoint: Some(endpoint.into()), ..StoreConfig::new(url) }.check();
    for endpoint in ["http://127.0.0.1:8333", "https://s3.example.com/", "http://[::1]:9000"] {
        assert_eq!(with("s3://ants", endpoint), Ok(()), "{endpoint}");
    }
    for endpoint in ["", "host:9000", "ftp://host", "http://user:secret@host", "http://host?x", "http://host:99999"] {
        assert_eq!(with("s3://ants", endpoint), Err(ConfigError::Endpoint), "{endpoint}");
    }
    assert_eq!(with("file:///mnt", "http://host"), Err(ConfigError::OnlyForS3("endpoint")));
    assert_eq!(
        StoreConfig { region: Some("eu\n".into()), ..StoreConfig::new("s3://ants") }.check(),
        Err(ConfigError::Region)
    );
}

#[test]
fn credentials_come_from_the_first_source_that_is_set() {
    let file = |path: &Path, profile: &str| Some(CredentialSource::File { path: path.into(), profile: profile.into() });
    let home = tree(&[(".aws/credentials", b"")]);
    let all = [
        ("AWS_ACCESS_KEY_ID", "id"),
        ("AWS_SHARED_CREDENTIALS_FILE", "/shared"),
        ("AWS_PROFILE", "farm"),
        ("HOME", home.path().to_str().expect("UTF-8")),
    ];
    assert_eq!(choose(Some("/keys"), None, &all), file(Path::new("/keys"), "default"));
    assert_eq!(choose(None, None, &all), Some(CredentialSource::Variables));
    assert_eq!(choose(None, None, &all[1..]), file(Path::new("/shared"), "farm"));
    assert_eq!(choose(None, None, &all[2..]), file(&home.path().join(".aws/credentials"), "farm"));
    assert_eq!(choose(None, None, &[("AWS_ACCESS_KEY_ID", "id\n")]), None);
    assert_eq!(all.map(|(name, _)| is_credential_variable(name)), [true, true, true, false]);
}

#[test]
fn an_instance_role_is_chosen_only_for_aws() {
    assert_eq!(choose(None, None, &[]), Some(CredentialSource::Instance));
    assert_eq!(choose(None, Some("s3.eu-central-1.amazonaws.com"), &[]), Some(CredentialSource::Instance));
    assert_eq!(choose(None, Some("127.0.0.1"), &[]), None);
    assert_eq!(choose(None, Some("127.0.0.1"), &[("AWS_ROLE_ARN", "without a token")]), None);
    assert_eq!(choose(None, None, &[("AWS_EC2_METADATA_DISABLED", "true")]), None);
}

#[test]
fn a_credentials_file_is_read_by_profile() {
    let keys = |profile| parse(crate::fuzz::CREDENTIALS, profile).map(|it| (it.key_id, it.secret_key, it.token));
    assert_eq!(keys("default"), Some(("id".into(), "se=cret".into(), None)));
    assert_eq!(keys("farm"), Some(("a".into(), "b".into(), Some("c".into()))));
    assert_eq!(keys("missing"), None);
    let with_bom = "\u{feff}[farm]\naws_access_key_id = a\naws_secret_access_key = b\n";
    assert!(parse(with_bom, "farm").is_some() && parse(with_bom, "default").is_none());
}

#[test]
fn a_profile_that_cannot_be_used_is_an_error_and_never_leads_to_another_identity() {
    let config = "[profile role]\nrole_arn = r\n[profile sso]\nsso_session = s\n\
                  [profile keys]\naws_access_key_id = a\naws_secret_access_key = b\n";
    let home = tree(&[(".aws/config", config.as_bytes())]);
    let container = ("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", "/role");
    let with = |profile| choose(None, None, &[("HOME", home.path().to_str()?), ("AWS_PROFILE", profile), container]);
    assert_eq!(["role", "sso", "missing"].map(with), [None, None, None]);
    let path = home.path().join(".aws/config");
    assert_eq!(with("keys"), Some(CredentialSource::File { path: path.clone(), profile: "profile keys".into() }));
    assert_eq!(choose(None, None, &[container]), Some(CredentialSource::Variables));
    fs::write(path, "[default]\ncredential_process = get-keys\n").expect("a file");
    assert_eq!(choose(None, None, &[("HOME", home.path().to_str().expect("UTF-8"))]), None);
}

#[test]
fn only_the_variables_of_the_chosen_source_are_in_use() {
    let names = ["AWS_ACCESS_KEY_ID", "AWS_WEB_IDENTITY_TOKEN_FILE", "AWS_ROLE_ARN", "AWS_PROFILE", "AWS_REGION"];
    let in_use = |file: Option<&str>, names: &[&str]| {
        variables_in_use(file.map(Path::new), &names.iter().map(|name| ((*name).into(), "x".into())).collect())
    };
    assert_eq!(in_use(Some("/keys"), &names), [""; 0]);
    assert_eq!(in_use(None, &names), names[..1]);
    assert_eq!(in_use(None, &names[1..]), names[1..3]);
    assert_eq!(in_use(None, &names[2..]), names[3..4]);
}

#[test]
fn a_proxy_and_a_key_are_checked_by_name() {
    let error = |proxy: &str, key: &str| {
        let (proxy, kms_key_id) = (Some(proxy.into()), Some(key.into()));
        StoreConfig { kms_key_id, proxy, ..StoreConfig::new("s3://ants") }.error_in("backup").unwrap_or_default()
    };
    assert_eq!(error("http://proxy:3128", "alias/farm"), "");
    for proxy in ["proxy:3128", "https://proxy", "http://user:secret@proxy"] {
        assert!(error(proxy, "k").starts_with("backup.proxy must be"), "{proxy}");
    }
    assert!(error("http://proxy", "a\nb").starts_with("backup.kms_key_id must be"));
}
