//! The `[backup]` section: when backups are taken, and where they and archives are kept.

use antfarm_env::Env;
use antfarm_model::Span;
use antfarm_store::{Store, StoreConfig};

use super::QueenOptions;

const DEFAULT_KEEP: u32 = 24;

impl QueenOptions {
    /// The `backup.every` of generated configurations.
    #[doc(hidden)]
    pub const SUGGESTED_BACKUP_EVERY: Span = Span::from_secs(3_600);

    /// The number of automatic backups that are kept.
    pub fn backups_kept(&self) -> u32 {
        self.backup_keep.unwrap_or(DEFAULT_KEEP)
    }

    /// Where backups and archives are kept, with the defaults from `[store]`.
    pub fn backup_store(&self) -> Option<StoreConfig> {
        let mut own = StoreConfig::new(self.backup_url.as_ref().or(self.store_url.as_ref())?);
        // Another server must not receive the store's credentials.
        if own.is_s3() && (self.backup_endpoint.is_none() || self.backup_endpoint == self.store_endpoint) {
            let url = own.url.clone();
            own = self.store().unwrap_or(own);
            own.url = url;
        }
        own.endpoint = self.backup_endpoint.clone().or(own.endpoint);
        own.region = self.backup_region.clone().or(own.region);
        own.credentials_file = self.backup_credentials_file.clone().or(own.credentials_file);
        own.ca = self.backup_ca.clone().or(own.ca);
        own.virtual_hosted = self.backup_virtual_hosted.or(own.virtual_hosted);
        own.kms_key_id = self.backup_kms_key_id.clone().or(own.kms_key_id);
        own.proxy = self.backup_proxy.clone().or(own.proxy);
        Some(own)
    }

    /// The keys of `[backup]` that are set, as TOML.
    #[doc(hidden)]
    pub fn backup_section(&self) -> String {
        let keys =
            self.table().into_iter().filter_map(|(key, value)| Some((key.strip_prefix("backup.")?.to_owned(), value)));
        keys.collect::<toml::Table>().to_string()
    }

    /// Whether backups and archives are kept elsewhere than in the `[store]`.
    pub(crate) fn has_separate_backup_store(&self) -> bool {
        let place = |store: StoreConfig| (store.url, store.endpoint);
        self.backup_store().map(place) != self.store().map(place)
    }

    /// Builds the client for backups and archives, if the options name a valid place. Makes no request.
    pub(crate) fn open_backup_store(&self, env: &Env) -> Option<Store> {
        match &self.store_backend {
            Some(backend) if self.backup_url.is_none() => Some(backend.open(env)),
            Some(_) | None => Store::open(&self.backup_store()?, env.clone()).ok(),
        }
    }

    pub(super) fn backup_error(&self) -> Option<String> {
        let key = self.table().keys().find(|key| key.starts_with("backup."))?.clone();
        let Some(store) = self.backup_store() else { return Some(format!("{key} needs backup.url or store.url")) };
        let is_unused = self.backup_keep.is_some() && self.backup_every.is_none();
        let invalid = store.error_in("backup");
        invalid.or_else(|| is_unused.then(|| "backup.keep needs backup.every".to_owned()))
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;
    use crate::{InvalidConfig, QueenConfig};

    const STORE: &str = "[store]\nurl = 's3://files'\nendpoint = 'http://127.0.0.1:1'\ncredentials_file = 'shared'\n";

    fn parse(store: &str, backup: &str) -> Result<QueenOptions, InvalidConfig> {
        let text = format!("{}{store}[backup]\n{backup}", QueenConfig::example().print());
        let (config, options) = QueenConfig::parse_with_options(&text, &[])?;
        assert_eq!(QueenConfig::parse_with_options(&config.print_with_options(&options), &[])?.1, options);
        Ok(options.resolved_in(Path::new("/etc")))
    }

    #[test]
    fn backups_use_the_keys_of_the_store_only_on_the_same_server() {
        for (backup, url, port, credentials) in [
            ("every = '1h'\nkeep = 3", "s3://files", Some(1), Some("/etc/shared")),
            ("url = 's3://safe'\ncredentials_file = 'own'", "s3://safe", Some(1), Some("/etc/own")),
            ("url = 's3://safe'\nendpoint = 'http://127.0.0.1:2'", "s3://safe", Some(2), None),
            ("url = 'file:///safe'", "file:///safe", None, None),
        ] {
            let store = parse(STORE, backup).expect(backup).backup_store().expect(backup);
            assert_eq!(
                (store.url.as_str(), store.endpoint),
                (url, port.map(|port| format!("http://127.0.0.1:{port}")))
            );
            assert_eq!(store.credentials_file.as_deref(), credentials.map(Path::new));
        }
    }

    #[test]
    fn invalid_backup_settings_are_refused_by_name() {
        for (store, backup, named) in [
            ("", "every = '1h'", "backup.every needs backup.url or store.url"),
            ("", "url = '/safe'", "backup.url must be"),
            ("", "url = 'file:///safe'\nregion = 'eu'", "backup.region applies only"),
            (STORE, "every = '0s'", "must be from 1s to 30d"),
            (STORE, "every = '1h'\nkeep = 0", "backup.keep is 0"),
            (STORE, "keep = 3", "backup.keep needs backup.every"),
            (STORE, "evry = '1h'", "`backup.evry`"),
        ] {
            let error = parse(store, backup).expect_err(backup).to_string();
            assert!(error.contains(named), "{error}");
        }
    }
}
