//! Configuration keys that were added after the fields of [`QueenConfig`] were frozen.

use std::path::{Path, PathBuf};

use antfarm_env::{Env, Identity};
use antfarm_model::{Order, Placement, Span, TokenHash};
use antfarm_replication::{RepairConfig, SilenceLimit};
use antfarm_store::InjectedBackend;
use antfarm_tls::{Files, LoadError, Tls};
use serde::{Deserialize, Serialize};
use toml::{Table, Value};

use super::notify::Receiver;
use super::settings::SETTINGS;
use super::{QueenConfig, Size};

/// TOML sections that contain only `QueenOptions` keys. Version 0.1.0 rejects these sections, even if they are empty.
pub(super) const SECTIONS: [&str; 6] = ["tls", "auth", "drills", "repair", "store", "backup"];

/// The keys of `[raft]` whose presence turns off [`QueenOptions::adaptive_timeouts`].
pub(super) const TIMEOUTS: [&str; 3] = ["heartbeat", "election_timeout_min", "election_timeout_max"];

/// Additional settings of a queen. New keys go here, because a new `QueenConfig` field would break callers' struct
/// literals.
///
/// Each field is serialized under its full dotted key and has an `option` row in `config/settings.rs`. Defaults are not
/// serialized, so that older versions can read a printed configuration.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
#[non_exhaustive]
#[expect(clippy::struct_excessive_bools, reason = "each is a key of the configuration file")]
pub struct QueenOptions {
    /// Names accepted in the `Host` header, besides IP addresses and the queen's own address. An empty list accepts any
    /// name.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub allowed_hosts: Vec<String>,
    /// Which ready instance of a cost class gets the next slot.
    #[serde(rename = "scheduler.order", skip_serializing_if = "is_default")]
    pub order: Order,
    /// Which eligible forager gets an instance. This overrides `SchedulerConfig::placement`.
    #[serde(rename = "scheduler.placement", skip_serializing_if = "is_default")]
    pub placement: Placement,
    /// The size of the state above which submissions are refused. `None` derives it from the process's memory.
    #[serde(rename = "limits.state_bytes", skip_serializing_if = "Option::is_none")]
    pub state_bytes: Option<Size>,
    /// The size limit of a node's arguments after references are resolved. `None` means 16 MiB.
    #[serde(rename = "limits.args_bytes", skip_serializing_if = "Option::is_none")]
    pub args_bytes: Option<Size>,
    /// The size limit of a bundle. `None` means 16 MiB.
    #[serde(rename = "limits.bundle_bytes", skip_serializing_if = "Option::is_none")]
    pub bundle_bytes: Option<Size>,
    /// The size limit of one large local input. `None` means 64 GiB.
    #[serde(rename = "limits.dataset_bytes", skip_serializing_if = "Option::is_none")]
    pub dataset_bytes: Option<Size>,
    /// How long graphs and changes stay in the archive. `None` means 90 days, and zero turns the archive off.
    #[serde(
        rename = "retention.archive",
        with = "super::text::optional_span",
        skip_serializing_if = "Option::is_none"
    )]
    pub archive_retention: Option<Span>,
    /// How long a failed or expired graph is kept. `None` means the cluster's default.
    #[serde(rename = "retention.failed", with = "super::text::optional_span", skip_serializing_if = "Option::is_none")]
    pub failed_retention: Option<Span>,
    /// The disk headroom below which submissions are refused. `None` derives it from the size of the disk.
    #[serde(rename = "storage.min_free", skip_serializing_if = "Option::is_none")]
    pub min_free: Option<Size>,
    /// Whether a silent leader is replaced sooner while heartbeats arrive on time. It is no key: `antfarm queen run`
    /// sets it unless [`QueenConfig::sets_timeouts`].
    #[serde(skip)]
    pub adaptive_timeouts: bool,
    /// Whether drills may make this queen inject faults into itself.
    #[serde(rename = "drills.enabled", skip_serializing_if = "std::ops::Not::not")]
    pub drills_enabled: bool,
    /// Whether a queen that has lost its disk is replaced without an operator.
    #[serde(rename = "repair.enabled", skip_serializing_if = "std::ops::Not::not")]
    pub repair_enabled: bool,
    /// The minimum time between the starts of two repairs. `None` means 5 s.
    #[serde(rename = "repair.interval", with = "super::text::optional_span", skip_serializing_if = "Option::is_none")]
    pub repair_interval: Option<Span>,
    /// How long a voter must be silent before a spare takes its place. `None` means 10 minutes.
    #[serde(
        rename = "repair.spare_after",
        with = "super::text::optional_span",
        skip_serializing_if = "Option::is_none"
    )]
    pub spare_after: Option<Span>,
    /// The PEM file of trusted CA certificates. Setting `tls_ca`, `tls_cert` and `tls_key` together enables TLS.
    #[serde(rename = "tls.ca", skip_serializing_if = "Option::is_none")]
    pub tls_ca: Option<PathBuf>,
    /// The PEM file of this queen's certificate chain.
    #[serde(rename = "tls.cert", skip_serializing_if = "Option::is_none")]
    pub tls_cert: Option<PathBuf>,
    /// The PEM file of this queen's private key.
    #[serde(rename = "tls.key", skip_serializing_if = "Option::is_none")]
    pub tls_key: Option<PathBuf>,
    /// Whether plaintext connections are also allowed, for migrating a cluster to TLS.
    #[serde(rename = "tls.allow_plaintext", skip_serializing_if = "std::ops::Not::not")]
    pub tls_allow_plaintext: bool,
    /// Whether API requests need a token.
    #[serde(rename = "auth.enabled", skip_serializing_if = "std::ops::Not::not")]
    pub auth_enabled: bool,
    /// The SHA-256 hash, in hex, of an `operate` token that the cluster accepts until it is revoked.
    #[serde(rename = "auth.bootstrap_token_sha256", skip_serializing_if = "Option::is_none")]
    pub bootstrap_token_sha256: Option<String>,
    /// The interval between automatic backups. `None` turns them off.
    #[serde(rename = "backup.every", with = "super::text::optional_span", skip_serializing_if = "Option::is_none")]
    pub backup_every: Option<Span>,
    /// The number of automatic backups to keep. `None` means 24.
    #[serde(rename = "backup.keep", skip_serializing_if = "Option::is_none")]
    pub backup_keep: Option<u32>,
    /// Where backups and archives are kept. `None` means the `[store]`.
    #[serde(rename = "backup.url", skip_serializing_if = "Option::is_none")]
    pub backup_url: Option<String>,
    #[serde(rename = "backup.endpoint", skip_serializing_if = "Option::is_none")]
    pub(super) backup_endpoint: Option<String>,
    #[serde(rename = "backup.region", skip_serializing_if = "Option::is_none")]
    pub(super) backup_region: Option<String>,
    #[serde(rename = "backup.credentials_file", skip_serializing_if = "Option::is_none")]
    pub(super) backup_credentials_file: Option<PathBuf>,
    #[serde(rename = "backup.ca", skip_serializing_if = "Option::is_none")]
    pub(super) backup_ca: Option<PathBuf>,
    #[serde(rename = "backup.virtual_hosted", skip_serializing_if = "Option::is_none")]
    pub(super) backup_virtual_hosted: Option<bool>,
    #[serde(rename = "backup.kms_key_id", skip_serializing_if = "Option::is_none")]
    pub(super) backup_kms_key_id: Option<String>,
    #[serde(rename = "backup.proxy", skip_serializing_if = "Option::is_none")]
    pub(super) backup_proxy: Option<String>,
    // The keys of `[store]`, which `store` and `set_store` read and write together.
    #[serde(rename = "store.url", skip_serializing_if = "Option::is_none")]
    pub(super) store_url: Option<String>,
    #[serde(rename = "store.endpoint", skip_serializing_if = "Option::is_none")]
    pub(super) store_endpoint: Option<String>,
    #[serde(rename = "store.region", skip_serializing_if = "Option::is_none")]
    pub(super) store_region: Option<String>,
    #[serde(rename = "store.credentials_file", skip_serializing_if = "Option::is_none")]
    pub(super) store_credentials_file: Option<PathBuf>,
    #[serde(rename = "store.ca", skip_serializing_if = "Option::is_none")]
    pub(super) store_ca: Option<PathBuf>,
    #[serde(rename = "store.virtual_hosted", skip_serializing_if = "Option::is_none")]
    pub(super) store_virtual_hosted: Option<bool>,
    #[serde(rename = "store.kms_key_id", skip_serializing_if = "Option::is_none")]
    pub(super) store_kms_key_id: Option<String>,
    #[serde(rename = "store.proxy", skip_serializing_if = "Option::is_none")]
    pub(super) store_proxy: Option<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) notify: Vec<Receiver>,
    #[serde(skip)]
    pub(super) store_backend: Option<InjectedBackend>,
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

impl QueenOptions {
    /// Resolves relative file paths against `directory`, the directory of the configuration file.
    #[must_use]
    pub fn resolved_in(mut self, directory: &Path) -> Self {
        let of_backups = [&mut self.backup_credentials_file, &mut self.backup_ca];
        for path in [&mut self.tls_ca, &mut self.tls_cert, &mut self.tls_key].into_iter().chain(of_backups).flatten() {
            *path = directory.join(&path);
        }
        self.notify.iter_mut().for_each(|receiver| receiver.resolve_in(directory));
        if let Some(store) = self.store() {
            self.set_store(Some(store.resolved_in(directory)));
        }
        self
    }

    pub(crate) fn repair(&self) -> RepairConfig {
        let default = RepairConfig::default();
        RepairConfig {
            enabled: self.repair_enabled,
            interval: self.repair_interval.map_or(default.interval, Span::to_std),
            spare_after: self.spare_after.map_or(default.spare_after, Span::to_std),
        }
    }

    pub(crate) fn silence_limit(&self) -> SilenceLimit {
        if self.adaptive_timeouts { SilenceLimit::Adaptive } else { SilenceLimit::Fixed }
    }

    /// The TLS files, if TLS is on.
    pub fn tls_files(&self) -> Option<Files> {
        Some(Files { ca: self.tls_ca.clone()?, cert: self.tls_cert.clone()?, key: self.tls_key.clone()? })
    }

    /// Loads the queen's credentials, if TLS is on. Use [`Tls::network`] to connect to other queens with them.
    pub fn start_tls(&self, env: &Env, config: &QueenConfig) -> Result<Option<Tls>, LoadError> {
        let (cluster, identity) = (Some(config.cluster_id.as_str()), Identity::Queen(config.id.0));
        self.tls_files().map(|files| Tls::start(env, files, cluster, &identity)).transpose()
    }

    /// Removes the `QueenOptions` keys from a parsed configuration file, and deserializes them.
    pub(super) fn take(file: &mut Table) -> Result<Self, toml::de::Error> {
        let mut remove = |key: &str| match key.split_once('.') {
            Some((section, name)) => file.get_mut(section).and_then(Value::as_table_mut)?.remove(name),
            None => file.remove(key),
        };
        let keys = SETTINGS.iter().filter(|setting| setting.is_option).map(|setting| setting.key).chain(["notify"]);
        let mut options: Table = keys.filter_map(|key| Some((key.to_owned(), remove(key)?))).collect();
        // Include any remaining keys of these sections, so that deserialization reports them as unknown.
        for section in SECTIONS {
            match file.remove(section) {
                Some(Value::Table(rest)) => {
                    options.extend(rest.into_iter().map(|(key, value)| (format!("{section}.{key}"), value)));
                }
                other => options.extend(other.map(|value| (section.to_owned(), value))),
            }
        }
        options.try_into()
    }

    /// The options that are set, by dotted key.
    pub(super) fn table(&self) -> Table {
        Table::try_from(self).expect("options are valid TOML values")
    }

    /// Validates the options, except for bounds, which are checked with the other settings.
    pub(super) fn errors(&self) -> impl Iterator<Item = String> {
        let is_name =
            |host: &str| !host.is_empty() && host.chars().all(|c| c.is_ascii_alphanumeric() || "-._".contains(c));
        let invalid = self.allowed_hosts.iter().filter(move |host| !is_name(host));
        let hosts = invalid
            .map(|host| format!("allowed_hosts: {host:?} must be a host name without a scheme, port or wildcard"));
        let files = [&self.tls_ca, &self.tls_cert, &self.tls_key].into_iter().flatten().count();
        let hash = self.bootstrap_token_sha256.as_deref();
        let rules = [
            (files == 1 || files == 2, "tls.ca, tls.cert and tls.key must be set together"),
            (files == 0 && self.tls_allow_plaintext, "tls.allow_plaintext needs tls.ca, tls.cert and tls.key"),
            (files == 0 && self.auth_enabled, "auth.enabled needs TLS: set tls.ca, tls.cert and tls.key"),
            (hash.is_some() && !self.auth_enabled, "auth.bootstrap_token_sha256 needs auth.enabled = true"),
            // Do not show the invalid value in the error, because it may be the token itself.
            (
                hash.is_some_and(|hash| hash.parse::<TokenHash>().is_err()),
                "auth.bootstrap_token_sha256 must be 64 hexadecimal digits",
            ),
        ];
        let broken = rules.into_iter().filter(|(broken, _)| *broken).map(|(_, error)| error.to_owned());
        hosts.chain(broken).chain(self.store_error().or_else(|| self.backup_error())).chain(self.notify_errors())
    }
}

#[cfg(test)]
mod tests {
    use crate::QueenConfig;

    #[test]
    fn drills_are_off_by_default_and_a_misspelled_drills_key_is_reported() {
        let default = QueenConfig::example().print();
        let parse = |section: &str| QueenConfig::parse_with_options(&format!("{default}{section}"), &[]);
        assert!(!parse("").expect("it is valid").1.drills_enabled);
        assert!(!default.parse::<toml::Table>().expect("TOML").contains_key("drills"), "0.1.0 must be able to read it");
        let (config, options) = parse("[drills]\nenabled = true").expect("it is valid");
        assert!(options.drills_enabled);
        assert_eq!(QueenConfig::parse_with_options(&config.print_with_options(&options), &[]), Ok((config, options)));
        for (invalid, named) in [("[drills]\nenable = true", "`drills.enable`"), ("[drills]\nenabled = 1", "boolean")] {
            assert!(parse(invalid).is_err_and(|error| error.to_string().contains(named)), "{invalid}");
        }
    }

    #[test]
    fn the_order_and_placement_settings_round_trip_through_printing_and_reject_unknown_values() {
        let default = QueenConfig::example().print();
        assert!(default.contains("\n# order = \"fair\"\n"), "0.1.0 must be able to read it");
        let parse = |key: &str, value: &str| QueenConfig::parse_with_options(&default, &[(key.into(), value.into())]);
        for (key, value) in [("scheduler.order", "fair"), ("scheduler.placement", "least_loaded")] {
            let (config, options) = parse(key, value).expect("it is valid");
            let printed = config.print_with_options(&options);
            assert_eq!(QueenConfig::parse_with_options(&printed, &[]), Ok((config, options)));
            assert!(QueenConfig::parse(&printed, &[]).is_err(), "an option must not be ignored silently");
            let error = parse(key, "random").expect_err("it is invalid").to_string();
            assert!(error.contains(key) && error.contains(value), "{error}");
        }
    }

    #[test]
    fn setting_any_raft_timeout_turns_off_adaptive_timeouts_even_at_its_default_value() {
        let text = QueenConfig::example().print_without_timeouts(&super::QueenOptions::default());
        let parse =
            |set: &[_]| QueenConfig::parse(&text, set).map(|config| (config, !QueenConfig::sets_timeouts(&text, set)));
        assert_eq!(parse(&[]), Ok((QueenConfig::example(), true)));
        for (key, default) in super::TIMEOUTS.into_iter().zip(["50ms", "150ms", "300ms"]) {
            assert_eq!(parse(&[(format!("raft.{key}"), default.to_owned())]), Ok((QueenConfig::example(), false)));
        }
    }

    #[test]
    fn allowed_hosts_are_validated_and_round_trip_through_printing() {
        let parse = |hosts: &str| {
            QueenConfig::parse_with_options(&QueenConfig::example().print(), &[("allowed_hosts".into(), hosts.into())])
        };
        let (config, options) = parse("['queen.example']").expect("it is valid");
        assert_eq!(options.allowed_hosts, ["queen.example"]);
        let printed = config.print_with_options(&options);
        assert_eq!(QueenConfig::parse_with_options(&printed, &[]), Ok((config, options)));
        assert!(QueenConfig::parse(&printed, &[]).is_err(), "an option must not be ignored silently");
        for invalid in ["['*']", "['http://a']", "['a:1']", "['']", "7"] {
            assert!(parse(invalid).is_err_and(|error| error.to_string().contains("allowed_hosts")), "{invalid}");
        }
    }
}
