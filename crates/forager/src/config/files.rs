//! The `[cache]` section.

use antfarm_model::Size;
use serde::{Deserialize, Serialize};

/// The limits of the cache of bundles and inputs in a forager's data directory.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
#[non_exhaustive]
pub struct ForagerCache {
    /// The maximum disk space of the cache. If it is 0, nothing is cached on disk.
    pub max_bytes: Size,
    /// The maximum number of files in the cache.
    pub max_files: u64,
}

impl Default for ForagerCache {
    fn default() -> Self {
        Self { max_bytes: Size(10 << 30), max_files: 100_000 }
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use crate::{ConfigError, ForagerConfig, ForagerOptions};

    fn parse(rest: &str) -> Result<(ForagerConfig, ForagerOptions), ConfigError> {
        let parsed =
            ForagerConfig::parse_with_options(&format!("name = 'f'\ndata_dir = 'd'\nqueens = ['q:1']\n{rest}"));
        parsed.and_then(|(config, options)| config.check_with_options(&options).map(|()| (config, options)))
    }

    #[test]
    fn the_settings_for_files_round_trip_and_their_paths_are_resolved() {
        let text = "[store]\nurl = 's3://ants/a'\ncredentials_file = 'key'\n[cache]\nmax_bytes = '1GiB'\n\
                    [tools.t]\ncommand = ['a']\nallow_files = true";
        let (config, options) = parse(text).expect("it is valid");
        assert_eq!((options.cache.max_bytes.0, options.cache.max_files), (1 << 30, 100_000));
        assert!(options.programs["t"].allow_files);
        let printed = config.print_with_options(&options).expect("it is UTF-8");
        assert_eq!(ForagerConfig::parse_with_options(&printed), Ok((config, options.clone())));
        let store = options.resolved_in(Path::new("/e")).store.expect("it is configured");
        assert_eq!(store.credentials_file, Some("/e/key".into()));
    }

    #[test]
    fn the_options_can_cross_an_unwind_boundary() {
        let (borrowed, moved) = (&ForagerOptions::default(), ForagerOptions::default());
        assert_eq!(std::panic::catch_unwind(move || *borrowed == moved).ok(), Some(true));
    }

    #[test]
    fn credentials_are_hidden_only_with_an_s3_store() {
        for text in ["", "[store]\nurl = 'file:///srv/ants'"] {
            assert!(parse(text).expect("it is valid").1.withheld_variables().is_empty(), "{text}");
        }
    }

    #[test]
    fn invalid_settings_for_files_are_refused_by_name() {
        for (text, cause) in [
            ("[store]\nurl = 'ftp://a'", "store.url"),
            ("[store]\nbucket = 'a'", "bucket"),
            ("[cache]\nmax_size = 1", "max_size"),
            ("[tools.t]\ncommand = ['a']\nallow_files = true\ncwd = '/a'", "tools.t.allow_files"),
        ] {
            let error = parse(text).expect_err(text).to_string();
            assert!(error.contains(cause), "{text}: {error}");
        }
    }
}
