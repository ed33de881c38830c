//! Keys of the configuration file that [`ForagerConfig`] cannot hold.

use std::path::{Path, PathBuf};

use antfarm_model::TokenSecret;
use antfarm_tls::Files;
use serde::{Deserialize, Serialize};
use toml::{Table, Value};

use super::{ConfigError, ForagerConfig, ForagerLogs};

const KEYS: [&str; 3] = ["append_dirs", "logs", "tls"];

/// Further settings of a forager. Callers build `ForagerConfig` with literals, so new keys go here.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
#[non_exhaustive]
pub struct ForagerOptions {
    /// The directories below which the built-in `append` may write. `None` means nowhere with TLS, and anywhere without.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub append_dirs: Option<Vec<PathBuf>>,
    /// Bounds of the attempt logs on disk.
    #[serde(skip_serializing_if = "ForagerLogs::is_default")]
    pub logs: ForagerLogs,
    /// Turns TLS on.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tls: Option<ForagerTls>,
    /// The operator's token, which a drill's canary presents instead of a certificate. It is never in a file.
    #[serde(skip)]
    pub canary_token: Option<TokenSecret>,
}

/// The `[tls]` section. Only a drill's canaries do without a certificate.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
#[non_exhaustive]
pub struct ForagerTls {
    /// The PEM file of trusted CA certificates.
    pub ca: Option<PathBuf>,
    /// The PEM file of this forager's certificate chain.
    pub cert: Option<PathBuf>,
    /// The PEM file of its private key.
    pub key: Option<PathBuf>,
}

impl ForagerOptions {
    /// Resolves relative paths against `directory`, which is that of the configuration file.
    #[must_use]
    pub fn resolved_in(mut self, directory: &Path) -> Self {
        let files = self.tls.iter_mut().flat_map(|tls| [&mut tls.ca, &mut tls.cert, &mut tls.key]).flatten();
        for path in files.chain(self.append_dirs.iter_mut().flatten()) {
            *path = directory.join(&path);
        }
        self
    }

    /// The TLS files, if the forager has a certificate.
    pub fn tls_files(&self) -> Option<Files> {
        let tls = self.tls.clone()?;
        Some(Files { ca: tls.ca?, cert: tls.cert?, key: tls.key? })
    }

    /// The directories that `append` is confined to, if it is.
    pub(crate) fn append_confinement(&self) -> Option<Vec<PathBuf>> {
        self.append_dirs.clone().or_else(|| self.tls.as_ref().map(|_| Vec::new()))
    }
}

impl ForagerConfig {
    /// Like [`ForagerConfig::parse`], but also reads the options.
    pub fn parse_with_options(text: &str) -> Result<(Self, ForagerOptions), ConfigError> {
        let invalid = |error: toml::de::Error| ConfigError::Toml(error.to_string());
        let mut table: Table = text.parse().map_err(invalid)?;
        let options: Table = KEYS.iter().filter_map(|key| Some(((*key).to_owned(), table.remove(*key)?))).collect();
        let has_options = !options.is_empty();
        let options: ForagerOptions = options.try_into().map_err(invalid)?;
        let (wrong, remedy) = if options.tls.is_some() {
            ("http://", "with [tls], write https://")
        } else {
            ("https://", "it needs a [tls] section; see `antfarm pki issue --help`")
        };
        for queen in table.get_mut("queens").and_then(Value::as_array_mut).into_iter().flatten() {
            let Value::String(address) = queen else { continue };
            if address.starts_with(wrong) {
                return Err(ConfigError::Toml(format!("`queens` lists {address:?}: {remedy}")));
            }
            *address = address.trim_start_matches("https://").to_owned();
        }
        // Errors in the text have line numbers, and those in a table do not.
        let config: Self = if has_options { table.try_into().map_err(invalid)? } else { Self::parse(text)? };
        let is_canary = config.name.as_str().starts_with("drill-");
        if options.tls.as_ref().is_some_and(|tls| tls.cert.is_some() || !is_canary) && options.tls_files().is_none() {
            return Err(ConfigError::Toml("[tls] needs `ca`, `cert` and `key`".to_owned()));
        }
        Ok((config, options))
    }

    /// The TOML that [`ForagerConfig::parse_with_options`] reads. Fails if a path is not UTF-8.
    pub fn print_with_options(&self, options: &ForagerOptions) -> Result<String, ConfigError> {
        let invalid = |error: toml::ser::Error| ConfigError::Toml(error.to_string());
        if (&options.append_dirs, &options.tls) == (&None, &None) && options.logs.is_default() {
            return toml::to_string(self).map_err(invalid);
        }
        let mut table = Table::try_from(self).map_err(invalid)?;
        table.extend(Table::try_from(options).map_err(invalid)?);
        if options.tls.is_some() {
            table["queens"] = self.queens.iter().map(|queen| format!("https://{queen}")).collect::<Vec<_>>().into();
        }
        Ok(table.to_string())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TLS: &str = "[tls]\nca = 'a'\ncert = 'b'\nkey = 'c'";

    fn parse(scheme: &str, rest: &str) -> Result<(ForagerConfig, ForagerOptions), ConfigError> {
        ForagerConfig::parse_with_options(&format!("name = 'f'\ndata_dir = 'd'\nqueens = ['{scheme}q:1']\n{rest}"))
    }

    #[test]
    fn tls_survives_printing_and_confines_append() {
        let (config, options) = parse("https://", TLS).expect("it is valid");
        let printed = config.print_with_options(&options).expect("it is UTF-8");
        assert_eq!(ForagerConfig::parse_with_options(&printed), Ok((config, options.clone())));
        assert!(ForagerConfig::parse(&printed).is_err(), "TLS must not be ignored silently");
        assert_eq!(options.append_confinement(), Some(Vec::new()));
        let confinement =
            |rest| parse("", rest).expect("it is valid").1.resolved_in(Path::new("/e")).append_confinement();
        assert_eq!(confinement(""), None);
        assert_eq!(confinement("append_dirs = ['x']"), Some(vec!["/e/x".into()]));
    }

    #[test]
    fn a_scheme_that_contradicts_the_tls_section_is_refused() {
        let cases =
            [("https://", "", "needs a [tls]"), ("http://", TLS, "write https://"), ("", "[tls]\nca = 'a'", "`cert`")];
        for (scheme, rest, named) in cases {
            assert!(parse(scheme, rest).is_err_and(|error| error.to_string().contains(named)), "{scheme} {rest}");
        }
    }
}
