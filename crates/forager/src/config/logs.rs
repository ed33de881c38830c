//! The `[logs]` section.

use antfarm_model::{Size, Span};
use serde::{Deserialize, Serialize};

use super::fields;
use crate::logs::Retention;

/// The limits of the attempt logs in a forager's data directory.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
#[non_exhaustive]
pub struct ForagerLogs {
    /// The maximum disk space of all logs together. If it is 0, recent logs are kept in memory only.
    pub max_bytes: Size,
    /// The maximum number of log files. Without it, only `max_bytes` and the free inodes limit their number.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max_files: Option<u64>,
    /// How long a log is kept after its attempt has ended.
    #[serde(with = "fields::span")]
    pub max_age: Span,
}

impl Default for ForagerLogs {
    fn default() -> Self {
        Self { max_bytes: Size(512 << 20), max_files: None, max_age: Span::from_secs(7 * 24 * 3_600) }
    }
}

impl ForagerLogs {
    pub(crate) fn retention(self) -> Retention {
        Retention {
            max_bytes: self.max_bytes.0,
            max_files: self.max_files.unwrap_or(u64::MAX),
            max_age: self.max_age.to_std(),
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::ForagerConfig;

    #[test]
    fn logs_section_round_trips_and_a_misspelled_key_is_reported() {
        let parse =
            |rest| ForagerConfig::parse_with_options(&format!("name = 'f'\ndata_dir = 'd'\nqueens = ['q:1']\n{rest}"));
        let (config, options) = parse("[logs]\nmax_bytes = '2GiB'\nmax_files = 9").expect("it is valid");
        assert_eq!((options.logs.max_bytes.0, options.logs.max_age.to_string().as_str()), (2 << 30, "7d"));
        assert_eq!(options.logs.retention().max_files, 9);
        let printed = config.print_with_options(&options).expect("it is UTF-8");
        assert_eq!(ForagerConfig::parse_with_options(&printed), Ok((config, options)));
        assert!(parse("[logs]\nmax_size = '1GiB'").is_err_and(|error| error.to_string().contains("max_size")));
    }
}
