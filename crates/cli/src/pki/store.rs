//! The object store of a new cluster: its options, and what a host needs to write to it.

use antfarm_store::StoreConfig;
use clap::Args;

use crate::exit::Stop;

/// The systemd drop-in for a file store, in a host's directory.
pub(super) const DROP_IN: &str = "store.conf";

const HEADING: &str = "Object store";

#[derive(Debug, Clone, Args)]
pub(super) struct StoreArgs {
    /// Where outputs and logs are kept: `s3://BUCKET/PREFIX`, or `file:///PATH` on a shared file system
    #[arg(long, value_name = "URL", help_heading = HEADING)]
    store: Option<String>,
    /// Address of an S3 server other than AWS
    #[arg(long, value_name = "URL", requires = "store", help_heading = HEADING)]
    store_endpoint: Option<String>,
    /// Region of the bucket
    #[arg(long, value_name = "NAME", requires = "store", help_heading = HEADING)]
    store_region: Option<String>,
}

impl StoreArgs {
    /// The `[store]` of all hosts. The store is not contacted.
    pub(super) fn config(&self) -> anyhow::Result<Option<StoreConfig>> {
        let Some(url) = &self.store else { return Ok(None) };
        let mut store = StoreConfig::new(url);
        (store.endpoint, store.region) = (self.store_endpoint.clone(), self.store_region.clone());
        store.check().map_err(|why| Stop::usage(format!("--store: {why}")))?;
        Ok(Some(store))
    }
}

/// The drop-in that lets a packaged daemon write to a file store, which the queen's unit would mount read-only.
pub(super) fn drop_in(store: &StoreConfig) -> Option<String> {
    let escaped = |character: char| match character {
        '%' => "%%".to_owned(),
        '"' | '\\' => format!("\\{character}"),
        _ if character.is_control() => "?".to_owned(),
        _ => character.to_string(),
    };
    let path: String = store.url.strip_prefix("file://")?.chars().map(escaped).collect();
    // With `-`, the daemon also starts while the share is missing, and reports an outage.
    Some(format!(
        "# Install this as /etc/systemd/system/antfarm-ROLE.service.d/{DROP_IN}.\n\
         [Unit]\nAfter=remote-fs.target\n\n[Service]\nReadWritePaths=\"-{path}\"\n"
    ))
}

/// What remains to be done on each host before it can use the store.
pub(super) fn next_steps(store: Option<&StoreConfig>) -> String {
    match store {
        None => "no --store was given, so graphs cannot have `outputs` until `[store]` is configured".to_owned(),
        Some(store) if store.is_s3() => "on hosts without an instance role, put the store's AWS credentials file into \
                                         /etc/antfarm/ROLE/, and name it in `store.credentials_file`"
            .to_owned(),
        Some(_) => format!(
            "create the store's directory with mode 2770 and a group of both users, antfarm-queen and antfarm-forager\n\
             under systemd: install -D -m 644 -t /etc/systemd/system/antfarm-ROLE.service.d /etc/antfarm/{DROP_IN}"
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_file_store_needs_a_drop_in_and_its_path_stays_one_literal_word() {
        assert_eq!(drop_in(&StoreConfig::new("s3://bucket")), None);
        let text = drop_in(&StoreConfig::new("file:///mnt/a \"b\" 5%")).expect("a drop-in");
        assert_eq!(text.lines().last(), Some(r#"ReadWritePaths="-/mnt/a \"b\" 5%%""#));
    }
}
