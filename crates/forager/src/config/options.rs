//! The configuration keys that were added after [`ForagerConfig`] was released, and their parsing and printing.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use antfarm_model::{Enforcement, Name, SHELL_TOOL, TokenSecret};
use antfarm_store::{InjectedBackend, StoreConfig};
use antfarm_tls::Files;
use serde::{Deserialize, Serialize};
use toml::{Table, Value};

use super::program::{ProgramsDocument, is_default};
use super::{
    Capacity, ConfigError, ForagerCache, ForagerConfig, ForagerLogs, ForagerProxy, ForagerWorkers, ProgramOptions,
    Secrets,
};

/// The label, with the value `true`, of a forager that sets `allow_install`.
pub const INSTALL_LABEL: &str = "antfarm.install";

/// The subdirectory of the data directory into which `run` commands may install dependencies.
pub(crate) const INSTALL_DIR: &str = "installed";

const KEYS: [&str; 13] = [
    "allow_shell",
    "shell_cwd",
    "append_dirs",
    "logs",
    "store",
    "cache",
    "tls",
    "proxy",
    "resources",
    "enforcement",
    "allow_install",
    "workers",
    "secrets",
];

/// The settings of a forager that are not in `ForagerConfig`. Callers build that type with struct literals, so a new
/// field there would break them.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
#[non_exhaustive]
pub struct ForagerOptions {
    /// Whether the forager runs the `run` commands of nodes.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub allow_shell: bool,
    /// Whether those commands get a lasting directory for their dependencies. Needs `allow_shell`.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub allow_install: bool,
    /// The working directory of nodes' `run` commands. If unset, each attempt gets an empty directory.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub shell_cwd: Option<PathBuf>,
    /// The `[secrets]` section, for those commands. Needs `allow_shell`.
    #[serde(skip_serializing_if = "is_default")]
    #[doc(hidden)]
    pub secrets: Secrets,
    /// Whether the forager sizes its prefetch automatically when `prefetch` is 0. A configuration file turns this on by
    /// omitting `prefetch`.
    #[serde(skip)]
    pub auto_prefetch: bool,
    /// Each tool's settings other than `command`, for the tools that have any.
    #[serde(skip)]
    pub programs: BTreeMap<Name, ProgramOptions>,
    /// The directories below which the built-in `append` may write. With `None`, it may write nowhere if TLS is on, and
    /// anywhere if TLS is off.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub append_dirs: Option<Vec<PathBuf>>,
    /// The size and age limits of the attempt logs on disk.
    #[serde(skip_serializing_if = "is_default")] // so that 0.1.0 can read a file with the default limits
    pub logs: ForagerLogs,
    /// The `[store]` section: the object store for outputs, inputs and logs.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub store: Option<StoreConfig>,
    /// The limits of the cache of bundles and inputs.
    #[serde(skip_serializing_if = "is_default")]
    pub cache: ForagerCache,
    /// When the workers of persistent tools retire.
    #[serde(skip_serializing_if = "is_default")]
    pub workers: ForagerWorkers,
    /// An object store to use instead of `store`.
    #[serde(skip)]
    #[doc(hidden)]
    pub store_backend: Option<InjectedBackend>,
    /// A real directory for the cache and the private directories, instead of `files` in the data directory.
    #[serde(skip)]
    #[doc(hidden)]
    pub files_dir: Option<PathBuf>,
    /// The `[tls]` section. TLS is enabled if it is present.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tls: Option<ForagerTls>,
    /// The `[proxy]` section.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub proxy: Option<ForagerProxy>,
    /// The operator's token, with which a drill's temporary (canary) forager authenticates instead of a certificate.
    /// The token is never stored in a file.
    #[serde(skip)]
    pub canary_token: Option<TokenSecret>,
    /// The `[resources]` section. [`Forager`](crate::Forager) detects nothing itself, and announces no empty capacity.
    #[serde(skip_serializing_if = "is_default")]
    #[doc(hidden)]
    pub resources: Capacity,
    /// How to keep programs within their requests. `None` uses a cgroup if one was delegated, and else the watch.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[doc(hidden)]
    pub enforcement: Option<Enforcement>,
    /// The cgroup that `fit_to_machine` has prepared.
    #[serde(skip)]
    pub(crate) cgroup: Option<PathBuf>,
    /// The memory limit that the forager shares with its programs, which `fit_to_machine` detects.
    #[serde(skip)]
    #[doc(hidden)]
    pub shared_memory_limit: Option<u64>,
}

/// The `[tls]` section. Only the canary foragers that a drill starts may omit the certificate.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
#[non_exhaustive]
pub struct ForagerTls {
    /// The PEM file of trusted CA certificates.
    pub ca: Option<PathBuf>,
    /// The PEM file of this forager's certificate chain.
    pub cert: Option<PathBuf>,
    /// The PEM file of the certificate's private key.
    pub key: Option<PathBuf>,
}

impl ForagerOptions {
    /// Resolves relative paths against `directory`, the directory of the configuration file.
    #[must_use]
    pub fn resolved_in(mut self, directory: &Path) -> Self {
        let files = self.tls.iter_mut().flat_map(|tls| [&mut tls.ca, &mut tls.cert, &mut tls.key]).flatten();
        let files = files.chain(self.proxy.iter_mut().flat_map(|proxy| &mut proxy.ca));
        for path in files.chain(self.append_dirs.iter_mut().flatten()).chain(&mut self.shell_cwd) {
            *path = directory.join(&path);
        }
        self.programs.values_mut().for_each(|program| program.resolve(directory));
        self.secrets.resolve(directory);
        self.store = self.store.map(|store| store.resolved_in(directory));
        self
    }

    /// The working directories and secret files that cannot be used on this machine now, each as `KEY: MESSAGE`.
    pub fn unusable_paths(&self) -> Vec<String> {
        let shell = self.shell_cwd.iter().filter(|cwd| self.allow_shell && !cwd.is_dir());
        let shell = shell.map(|cwd| format!("shell_cwd: {} is not a directory", cwd.display()));
        let programs = self.programs.iter().flat_map(|(name, program)| {
            program.unusable_paths().into_iter().map(move |problem| format!("tools.{name}.{problem}"))
        });
        shell.chain(self.secrets.errors()).chain(programs).collect()
    }

    /// The TLS files, if the forager has a certificate.
    pub fn tls_files(&self) -> Option<Files> {
        let tls = self.tls.clone()?;
        Some(Files { ca: tls.ca?, cert: tls.cert?, key: tls.key? })
    }

    pub(crate) fn may_have_workers(&self) -> bool {
        self.allow_shell || self.programs.values().any(|program| program.persistent)
    }

    pub(crate) fn enforcement_in_force(&self) -> Enforcement {
        match (&self.cgroup, self.enforcement) {
            (Some(_), _) => Enforcement::Cgroup,
            (None, Some(Enforcement::None)) => Enforcement::None,
            (None, _) => Enforcement::Watch,
        }
    }

    /// The environment variables from which the store gets its credentials. Programs must not inherit them.
    pub(crate) fn withheld_variables(&self) -> Vec<&'static str> {
        self.store.as_ref().map_or_default(StoreConfig::credential_variables)
    }

    /// The directories that `append` may write to, or `None` if it may write anywhere.
    pub(crate) fn append_confinement(&self) -> Option<Vec<PathBuf>> {
        self.append_dirs.clone().or_else(|| self.tls.as_ref().map(|_| Vec::new()))
    }
}

impl ForagerConfig {
    /// Like [`ForagerConfig::parse`], but also reads the options.
    pub fn parse_with_options(text: &str) -> Result<(Self, ForagerOptions), ConfigError> {
        let invalid = |error: toml::de::Error| ConfigError::Toml(error.to_string());
        let mut table: Table =
            text.parse().map_err(|error| ConfigError::Toml(super::secret::syntax_error(text, &error)))?;
        let misplaced = misplaced_keys(&table);
        if !misplaced.is_empty() {
            return Err(ConfigError::Toml(misplaced.join("\n")));
        }
        let options: Table = KEYS.iter().filter_map(|key| Some(((*key).to_owned(), table.remove(*key)?))).collect();
        let mut has_options = !options.is_empty();
        let mut options: ForagerOptions = options.try_into().map_err(invalid)?;
        options.auto_prefetch = !table.contains_key("prefetch");

        options.programs = toml::from_str::<ProgramsDocument>(text).map_err(invalid)?.tools;
        options.programs.retain(|_, program| *program != ProgramOptions::default());
        let tools = table.get_mut("tools").and_then(Value::as_table_mut).into_iter().flatten();
        for tool in tools.filter_map(|(_, tool)| tool.as_table_mut()) {
            for key in ProgramOptions::KEYS {
                has_options |= tool.remove(key).is_some();
            }
        }
        let (wrong, remedy) = if options.tls.is_some() {
            ("http://", "with [tls], write https://")
        } else {
            ("https://", "it needs a [tls] section; see `antfarm pki issue --help`")
        };
        let queens = table.get_mut("queens").and_then(Value::as_array_mut).map_or_default(Vec::as_mut_slice);
        if options.proxy.is_some() || queens.iter().filter_map(Value::as_str).any(ForagerProxy::is_implied_by) {
            options.proxy.get_or_insert_default().read_urls(queens)?;
            has_options = true;
        }
        for queen in queens {
            let Value::String(address) = queen else { continue };
            if address.starts_with(wrong) {
                return Err(ConfigError::Toml(format!("`queens` lists {address:?}: {remedy}")));
            }
            *address = address.trim_start_matches("https://").to_owned();
        }
        // Parse the original text when possible, because errors from a parsed table have no line numbers.
        let config = if has_options { table.try_into().map_err(invalid) } else { Self::parse(text) };
        let config: Self = config.map_err(with_option_keys)?;
        let is_canary = config.name.as_str().starts_with("drill-");
        if options.tls.as_ref().is_some_and(|tls| tls.cert.is_some() || !is_canary) && options.tls_files().is_none() {
            return Err(ConfigError::Toml("[tls] needs `ca`, `cert` and `key`".to_owned()));
        }
        Ok((config, options))
    }

    /// Like [`ForagerConfig::check`], but also checks the options.
    pub fn check_with_options(&self, options: &ForagerOptions) -> Result<(), ConfigError> {
        match self.check() {
            Err(ConfigError::NoTools) if options.allow_shell => {}
            checked => checked?,
        }
        if options.allow_install && !options.allow_shell {
            return Err(ConfigError::Toml("`allow_install` needs `allow_shell = true`".to_owned()));
        }
        if !options.allow_shell && !is_default(&options.secrets) {
            let why = "[secrets] needs `allow_shell = true`; a declared tool gets its secrets from `secret_env`";
            return Err(ConfigError::Toml(why.to_owned()));
        }
        if self.tools.contains_key(SHELL_TOOL) {
            return Err(ConfigError::Toml(format!("the tool name {SHELL_TOOL} is reserved; set `allow_shell = true`")));
        }
        for (name, program) in &options.programs {
            if !self.tools.contains_key(name) {
                return Err(ConfigError::NoCommand(name.clone()));
            }
            if let Some(error) = program.errors().first() {
                return Err(ConfigError::Toml(format!("tools.{name}.{error}")));
            }
        }
        options.store.iter().try_for_each(StoreConfig::check).map_err(|error| ConfigError::Toml(error.to_string()))
    }

    /// Returns an error message for each key under `[tools]`, `[resources]` or `[secrets]` that belongs elsewhere, so that all can
    /// be reported together.
    #[doc(hidden)]
    pub fn misplaced_keys(text: &str) -> Vec<String> {
        text.parse().map_or_default(|table| misplaced_keys(&table))
    }

    /// Prints the configuration as TOML that [`ForagerConfig::parse_with_options`] can read. Fails if a path is not
    /// UTF-8.
    pub fn print_with_options(&self, options: &ForagerOptions) -> Result<String, ConfigError> {
        let invalid = |error: toml::ser::Error| ConfigError::Toml(error.to_string());
        let keys = Table::try_from(options).map_err(invalid)?;
        let is_auto = options.auto_prefetch && self.prefetch == 0;
        if keys.is_empty() && options.programs.is_empty() && !is_auto {
            return toml::to_string(self).map_err(invalid);
        }
        let mut table = Table::try_from(self).map_err(invalid)?;
        table.extend(keys);
        if is_auto {
            table.remove("prefetch");
        }
        for (name, program) in &options.programs {
            if let Some(tool) = table["tools"].get_mut(name.as_str()).and_then(Value::as_table_mut) {
                tool.extend(Table::try_from(program).map_err(invalid)?);
            }
        }
        if options.proxy.as_ref().map_or(options.tls.is_some(), |proxy| proxy.https) {
            table["queens"] = self.queens.iter().map(|queen| format!("https://{queen}")).collect::<Vec<_>>().into();
        }
        Ok(table.to_string())
    }
}

/// Completes the list of top-level keys in serde's error for an unknown one. It knows only those of [`ForagerConfig`].
fn with_option_keys(error: ConfigError) -> ConfigError {
    const LAST_KEYS: &str = "`labels`, `tools`";
    let ConfigError::Toml(message) = error else { return error };
    ConfigError::Toml(message.replace(LAST_KEYS, &format!("{LAST_KEYS}, `{}`", KEYS.join("`, `"))))
}

/// Returns an error message for each key under `[tools]` that belongs elsewhere. Such keys typically come from
/// appending to the file, or from pasting in a tools file.
fn misplaced_keys(file: &Table) -> Vec<String> {
    const MANIFEST_KEYS: [&str; 10] = [
        "cost_class",
        "effects",
        "timeout",
        "retries",
        "backoff",
        "disconnect_grace",
        "max_concurrent",
        "rate",
        "burst",
        "resources",
    ];
    const TOP_LEVEL_HINT: &str = "if this is a top-level key, move it above the first [table]";
    let mut errors = Vec::new();
    for key in
        ["slots", "prefetch"].into_iter().filter(|key| file.get("resources").is_some_and(|it| it.get(key).is_some()))
    {
        errors.push(format!("resources.{key}: is not a resource; {TOP_LEVEL_HINT}"));
    }
    let secrets = file.get("secrets").and_then(Value::as_table).into_iter().flatten();
    for (name, _) in secrets.filter(|(name, file)| !file.is_str() || KEYS.contains(&name.as_str())) {
        errors.push(format!("secrets.{name}: must name a secret and the path of its file; {TOP_LEVEL_HINT}"));
    }
    for (name, tool) in file.get("tools").and_then(Value::as_table).into_iter().flatten() {
        let Some(tool) = tool.as_table() else {
            errors.push(format!("tools.{name}: must be a table; {TOP_LEVEL_HINT}"));
            continue;
        };
        for key in tool.keys() {
            if MANIFEST_KEYS.contains(&key.as_str()) {
                errors.push(format!(
                    "tools.{name}.{key}: belongs to the manifest; remove it here, and use `antfarm tool apply`"
                ));
            } else if key == "secrets" {
                errors.push(format!(
                    "tools.{name}.secrets: a tool has `secret_env`, and [secrets] is for nodes with `run`"
                ));
            } else if KEYS.contains(&key.as_str()) {
                errors.push(format!("tools.{name}.{key}: is not a key of a tool; {TOP_LEVEL_HINT}"));
            }
        }
    }
    errors
}

#[cfg(test)]
mod tests {
    use super::*;

    const TLS: &str = "[tls]\nca = 'a'\ncert = 'b'\nkey = 'c'";

    fn parse(scheme: &str, rest: &str) -> Result<(ForagerConfig, ForagerOptions), ConfigError> {
        ForagerConfig::parse_with_options(&format!("name = 'f'\ndata_dir = 'd'\nqueens = ['{scheme}q:1']\n{rest}"))
    }

    #[test]
    fn slots_below_the_resources_header_are_refused() {
        assert!(
            parse("http://", "[resources]\nslots = 32").is_err_and(|error| error.to_string().contains("move it above"))
        );
    }

    #[test]
    fn secrets_round_trip_and_mistakes_in_them_are_named_without_their_values() {
        let (config, options) = parse("", "allow_shell = true\n[secrets]\nDB = 'hunter2'").expect("it is valid");
        let printed = config.print_with_options(&options).expect("it is UTF-8");
        assert_eq!(ForagerConfig::parse_with_options(&printed), Ok((config, options.clone())));
        let problems = options.resolved_in(Path::new("/none")).unusable_paths();
        assert_eq!(problems, ["secrets.DB: cannot use its file: No such file or directory (os error 2)"]);
        for (text, cause) in [
            ("[secrets]\nDB = 'hunter2'", "needs `allow_shell"),
            ("allow_shell = true\n[secrets]\nDB = 271828", "secrets.DB: must name"),
            ("[secrets]\nDB = hunter2", "line 5: "),
            ("[tools.t]\nsecret_env = { DB = hunter2 }", "NAME = "),
            ("[secrets]\nshell_cwd = 'hunter2'", "move it above"),
            ("[secrets]\ndb-password = 'hunter2'", "A-Z"),
        ] {
            let checked = parse("", text).and_then(|(config, options)| config.check_with_options(&options));
            let error = checked.expect_err(text).to_string();
            assert!(error.contains(cause) && !error.contains("hunter2") && !error.contains("271828"), "{error}");
        }
    }

    #[test]
    fn a_tls_section_round_trips_and_makes_the_append_tool_write_only_in_append_dirs() {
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
    fn prefetch_is_automatic_unless_the_configuration_file_sets_it() {
        for (text, is_auto) in [("", true), ("prefetch = 0", false), ("prefetch = 4", false)] {
            let (config, options) = parse("", text).expect("it is valid");
            assert_eq!(options.auto_prefetch, is_auto, "{text}");
            let printed = config.print_with_options(&options).expect("it is UTF-8");
            assert_eq!(ForagerConfig::parse_with_options(&printed), Ok((config, options)));
        }
    }

    #[test]
    fn tool_options_round_trip_through_toml_and_missing_paths_are_reported() {
        let text = "allow_shell = true\nshell_cwd = 'jobs'\n[tools.plain]\ncommand = ['a']\n[tools.zip]\n\
                    command = ['gzip']\nargv = ['{{ file }}']\noutput = 'log'\ncwd = 'in'\nenv = { TZ = 'UTC' }\n\
                    secret_env = { KEY = 'key' }\non_masked = 'fail'\nno_retry_exit_codes = [2]";
        let (config, options) = parse("", text).expect("it is valid");
        let printed = config.print_with_options(&options).expect("it is UTF-8");
        assert_eq!(ForagerConfig::parse_with_options(&printed), Ok((config, options.clone())));
        let problems = options.resolved_in(Path::new("/none")).unusable_paths().join("\n");
        for key in ["shell_cwd: /none/jobs", "tools.zip.cwd: /none/in", "tools.zip.secret_env.KEY: /none/key"] {
            assert!(problems.contains(key), "{problems}");
        }
    }

    #[test]
    fn invalid_tool_options_are_refused() {
        let check = |text: &str| parse("", text).and_then(|(config, options)| config.check_with_options(&options));
        assert_eq!(check("builtin_tools = false\nallow_shell = true"), Ok(()));
        assert!(check("allow_install = true").is_err_and(|error| error.to_string().contains("needs `allow_shell")));
        for (keys, cause) in [
            ("argv = ['{{ a']", "line 6"),
            ("output = 'txt'", "`text`"),
            ("secrets = 1", "`secret_env`"),
            ("cost_class = 'cpu'", "tools.t.cost_class: belongs to the manifest"),
            ("cost_class = 'cpu'\nretries = 2", "apply`\ntools.t.retries: belongs to the manifest"),
            ("allow_shell = true", "move it above the first [table]"),
            ("[tools]\nslots = 4", "tools.slots: must be a table"),
            ("env = { ANTFARM_FENCE = '1' }", "tools.t.env.ANTFARM_FENCE"),
            ("env = { A = '1' }\nsecret_env = { A = 'a' }", "also in secret_env"),
            ("on_masked = 'ignore'", "`warn` or `fail`"),
            ("on_masked = 'fail'", "tools.t.on_masked: has no effect"),
            ("no_retry_exit_codes = [0]", "not 0"),
            ("persistent = true\nargv = ['a']", "tools.t.persistent: excludes `argv`"),
            ("persistent = true\noutput = 'text'", "tools.t.persistent: excludes `output`"),
            ("[workers]\nmax_attempts = 0", "nonzero"),
            ("[workers]\nidle_timeout = 'soon'", "invalid duration"),
            ("[tools.'antfarm.shell']\ncommand = ['a']", "reserved"),
        ] {
            let error = check(&format!("[tools.t]\ncommand = ['a']\n{keys}")).expect_err(keys).to_string();
            assert!(error.contains(cause), "{keys}: {error}");
        }
    }

    #[test]
    fn a_queen_url_whose_scheme_contradicts_the_tls_section_is_refused() {
        let cases =
            [("https://", "", "needs a [tls]"), ("http://", TLS, "write https://"), ("", "[tls]\nca = 'a'", "`cert`")];
        for (scheme, rest, named) in cases {
            assert!(parse(scheme, rest).is_err_and(|error| error.to_string().contains(named)), "{scheme} {rest}");
        }
    }
}
