//! The options about the object store and bundles.

use std::sync::Arc;

use antfarm_env::Env;
use antfarm_model::{DEFAULT_BUNDLE_BYTES, DEFAULT_DATASET_BYTES};
use antfarm_store::{Backend, ConfigError, InjectedBackend, Store, StoreConfig};

use super::QueenOptions;

impl QueenOptions {
    /// The `[store]` section, if `store.url` is set.
    pub fn store(&self) -> Option<StoreConfig> {
        let mut store = StoreConfig::new(self.store_url.clone()?);
        store.endpoint.clone_from(&self.store_endpoint);
        store.region.clone_from(&self.store_region);
        store.credentials_file.clone_from(&self.store_credentials_file);
        store.ca.clone_from(&self.store_ca);
        store.virtual_hosted = self.store_virtual_hosted;
        store.kms_key_id.clone_from(&self.store_kms_key_id);
        store.proxy.clone_from(&self.store_proxy);
        Some(store)
    }

    /// Replaces or removes the `[store]` section.
    pub fn set_store(&mut self, store: Option<StoreConfig>) {
        self.store_url = store.as_ref().map(|store| store.url.clone());
        let store = store.unwrap_or_else(|| StoreConfig::new(""));
        (self.store_endpoint, self.store_region) = (store.endpoint, store.region);
        (self.store_credentials_file, self.store_ca) = (store.credentials_file, store.ca);
        (self.store_virtual_hosted, self.store_kms_key_id) = (store.virtual_hosted, store.kms_key_id);
        self.store_proxy = store.proxy;
    }

    /// Makes the queen use `backend` instead of its `[store]`. For tests and simulations.
    #[doc(hidden)]
    pub fn set_store_backend(&mut self, backend: Option<Arc<dyn Backend>>) {
        self.store_backend = backend.map(InjectedBackend);
    }

    /// The size limit of a bundle's canonical archive, in bytes.
    pub fn bundle_limit(&self) -> u64 {
        self.bundle_bytes.map_or(DEFAULT_BUNDLE_BYTES, |size| size.0)
    }

    /// The size limit of a dataset's files, in bytes.
    pub(crate) fn dataset_limit(&self) -> u64 {
        self.dataset_bytes.map_or(DEFAULT_DATASET_BYTES, |size| size.0)
    }

    /// Builds the client of this queen's store, if it has one. Makes no request.
    pub(crate) fn open_store(&self, env: &Env) -> Option<Result<Store, ConfigError>> {
        match &self.store_backend {
            Some(backend) => Some(Ok(backend.open(env))),
            None => Some(Store::open(&self.store()?, env.clone())),
        }
    }

    /// Whether this queen has a store that can hold the archive.
    pub(crate) fn has_archive_store(&self) -> bool {
        self.store_backend.is_some() || self.backup_store().is_some()
    }

    pub(super) fn store_error(&self) -> Option<String> {
        let Some(store) = self.store() else {
            let key = self.table().keys().find(|key| key.starts_with("store."))?.clone();
            return Some(format!("{key} needs store.url"));
        };
        store.error_in("store")
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use antfarm_model::MAX_BUNDLE_BYTES;

    use super::*;
    use crate::{InvalidConfig, QueenConfig};

    fn parse(overrides: &[(&str, &str)]) -> Result<QueenOptions, InvalidConfig> {
        let overrides: Vec<_> = overrides.iter().map(|(key, value)| ((*key).into(), (*value).into())).collect();
        QueenConfig::parse_with_options(&QueenConfig::example().print(), &overrides).map(|(_, options)| options)
    }

    #[test]
    fn a_printed_default_configuration_sets_no_key_about_files() {
        let printed: toml::Table = QueenConfig::example().print().parse().expect("TOML");
        assert!(!printed.contains_key("store") && printed["limits"].get("bundle_bytes").is_none(), "0.1.0 reads it");
        let options = parse(&[]).expect("it is valid");
        assert_eq!((options.store(), options.bundle_limit()), (None, 16 << 20));
    }

    #[test]
    fn the_store_section_round_trips_through_printing_and_its_paths_are_resolved() {
        let keys = [
            ("store.url", "s3://ants/prod"),
            ("store.endpoint", "https://127.0.0.1:9000"),
            ("store.region", "eu-1"),
            ("store.credentials_file", "keys"),
            ("store.ca", "ca.pem"),
        ];
        let (config, options) = (QueenConfig::example(), parse(&keys).expect("it is valid"));
        let printed = config.print_with_options(&options);
        assert!(QueenConfig::parse(&printed, &[]).is_err(), "an option must not be ignored silently");
        assert_eq!(QueenConfig::parse_with_options(&printed, &[]), Ok((config, options.clone())));
        let mut copy = QueenOptions::default();
        copy.set_store(options.store());
        assert_eq!(copy, options);
        let store = options.resolved_in(Path::new("/etc")).store().expect("it is set");
        assert_eq!((store.credentials_file, store.ca), (Some("/etc/keys".into()), Some("/etc/ca.pem".into())));
    }

    #[test]
    fn invalid_store_and_bundle_settings_are_refused_by_name() {
        for (key, value, named) in [
            ("store.url", "ftp://host/x", "store.url"),
            ("store.region", "eu-1", "store.region needs store.url"),
            ("store.uri", "s3://ants", "`store.uri`"),
            ("limits.bundle_bytes", &(MAX_BUNDLE_BYTES + 1).to_string(), "must be from 1KiB to 256MiB"),
        ] {
            let error = parse(&[(key, value)]).expect_err(key).to_string();
            assert!(error.contains(named), "{error}");
        }
        let largest = parse(&[("limits.bundle_bytes", &MAX_BUNDLE_BYTES.to_string())]).expect("it is allowed");
        assert_eq!(largest.bundle_limit(), MAX_BUNDLE_BYTES);
    }
}
