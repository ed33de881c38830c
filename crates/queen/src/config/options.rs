//! Keys of the configuration file that [`QueenConfig`](super::QueenConfig) cannot hold.

use serde::{Deserialize, Serialize};
use toml::{Table, Value};

use super::Size;
use super::settings::SETTINGS;

/// A section that version 0.1.0 rejects, even if it is empty.
pub(super) const DRILLS: &str = "drills";

/// Further settings of a queen. Callers build `QueenConfig` with literals, so new keys go here.
///
/// Each field is serialized under its full dotted key and has an `option` row in `config/settings.rs`. Defaults are not
/// serialized, so that older versions can read a printed configuration.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
#[non_exhaustive]
pub struct QueenOptions {
    /// Names accepted in the `Host` header, besides IP addresses and the queen's own address. Empty accepts any.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub allowed_hosts: Vec<String>,
    /// The size of the state above which submissions are refused. `None` derives it from the process's memory.
    #[serde(rename = "limits.state_bytes", skip_serializing_if = "Option::is_none")]
    pub state_bytes: Option<Size>,
    /// The disk headroom below which submissions are refused. `None` derives it from the size of the disk.
    #[serde(rename = "storage.min_free", skip_serializing_if = "Option::is_none")]
    pub min_free: Option<Size>,
    /// Whether drills may make this queen inject faults into itself.
    #[serde(rename = "drills.enabled", skip_serializing_if = "std::ops::Not::not")]
    pub drills_enabled: bool,
}

impl QueenOptions {
    /// Removes the options from a parsed configuration file.
    pub(super) fn take(file: &mut Table) -> Result<Self, toml::de::Error> {
        let mut remove = |key: &str| match key.split_once('.') {
            Some((section, name)) => file.get_mut(section).and_then(Value::as_table_mut)?.remove(name),
            None => file.remove(key),
        };
        let keys = SETTINGS.iter().filter(|setting| setting.is_option).map(|setting| setting.key);
        let mut options: Table = keys.filter_map(|key| Some((key.to_owned(), remove(key)?))).collect();
        // This section holds only options, so whatever is left in it is reported as an unknown key.
        match file.remove(DRILLS) {
            Some(Value::Table(rest)) => {
                options.extend(rest.into_iter().map(|(key, value)| (format!("{DRILLS}.{key}"), value)));
            }
            other => options.extend(other.map(|value| (DRILLS.to_owned(), value))),
        }
        options.try_into()
    }

    /// The options that are set, by dotted key.
    pub(super) fn table(&self) -> Table {
        Table::try_from(self).expect("options are valid TOML values")
    }

    /// Errors other than values out of bounds.
    pub(super) fn errors(&self) -> impl Iterator<Item = String> {
        let is_name =
            |host: &str| !host.is_empty() && host.chars().all(|c| c.is_ascii_alphanumeric() || "-._".contains(c));
        let invalid = self.allowed_hosts.iter().filter(move |host| !is_name(host));
        invalid.map(|host| format!("allowed_hosts: {host:?} must be a host name without a scheme, port or wildcard"))
    }
}

#[cfg(test)]
mod tests {
    use crate::QueenConfig;

    #[test]
    fn drills_are_off_by_default_and_a_misspelled_key_is_named() {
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
    fn allowed_hosts_are_checked_and_survive_printing() {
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
