//! The `[proxy]` section, for a forager that reaches the queens only through a proxy or load balancer.

use std::path::PathBuf;

use antfarm_model::base_url;
use serde::{Deserialize, Serialize};
use toml::Value;

use super::ConfigError;

/// The `[proxy]` section. With it, the forager connects only to its configured addresses, and tunnels through them to
/// each queen. An address with a path implies the section.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
#[non_exhaustive]
pub struct ForagerProxy {
    /// A PEM file of CAs to trust for the proxy's certificate, besides the system's. The default is `tls.ca`.
    pub ca: Option<PathBuf>,
    /// Whether the proxy's URLs start with `https://`. This is independent of `[tls]`, which applies inside the tunnel.
    #[serde(skip)]
    pub https: bool,
}

impl ForagerProxy {
    pub(crate) fn is_implied_by(url: &str) -> bool {
        url.split_once("://").map_or(url, |(_, address)| address).trim_end_matches('/').contains('/')
    }

    /// Takes the scheme from the URLs in `queens`, and rewrites each as `host:port/path`.
    pub(super) fn read_urls(&mut self, queens: &mut [Value]) -> Result<(), ConfigError> {
        self.https = queens.iter().filter_map(Value::as_str).any(|url| url.starts_with("https://"));
        let (scheme, port) = if self.https { ("https://", 443) } else { ("http://", 80) };
        for queen in queens {
            let Value::String(url) = queen else { continue };
            *url =
                url.strip_prefix(scheme).and_then(|rest| base_url::normalize(rest, Some(port))).ok_or_else(|| {
                    ConfigError::Toml(format!(
                        "`queens` lists {url:?}: a proxy's URL is http(s)://host[:port][/path], with one scheme for all"
                    ))
                })?;
        }
        if self.ca.is_some() && !self.https {
            return Err(ConfigError::Toml("`proxy.ca` is set, so write https:// in `queens`".to_owned()));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use crate::ForagerConfig;

    #[test]
    fn a_path_or_the_section_selects_a_proxy_whose_scheme_is_independent_of_tls() {
        let parse = |rest| ForagerConfig::parse_with_options(&format!("name = 'f'\ndata_dir = 'd'\nqueens = {rest}"));
        for (rest, address, https) in [
            ("['https://p/antfarm/']", "p:443/antfarm", Some(true)),
            ("['https://p:1']\n[proxy]\nca = 'a'", "p:1", Some(true)),
            ("['http://p/a']\n[tls]\nca = 'a'\ncert = 'b'\nkey = 'c'", "p:80/a", Some(false)),
            ("['http://q:1/']", "q:1", None),
        ] {
            let (config, options) = parse(rest).expect("it is valid");
            assert_eq!((config.queens[0].as_str(), options.proxy.as_ref().map(|proxy| proxy.https)), (address, https));
            let printed = config.print_with_options(&options).expect("it is UTF-8");
            assert_eq!(ForagerConfig::parse_with_options(&printed).expect("it is valid"), (config, options));
        }
        for rest in ["['https://p/a', 'http://q/a']", "['p:1/a']", "['http://p/a?b']", "['http://p/a']\nproxy.ca = 'a'"]
        {
            assert!(parse(rest).expect_err("it is invalid").to_string().contains("proxy"), "{rest}");
        }
    }
}
