//! Code shared by the queen and forager daemons: options, configuration, threads and exiting with the parent.

pub(crate) mod bad_data;
pub(crate) mod data_dir;
pub(crate) mod log;
pub(crate) mod log_fields;
mod log_priority;
pub(crate) mod lost_disk;
pub(crate) mod memory;
pub(crate) mod notify;
pub(crate) mod pid_1;
pub(crate) mod process_fault;
pub(crate) mod process_name;
pub(crate) mod reload;
pub(crate) mod signals;

use std::io::Read;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

pub(crate) use antfarm_cli_support::runtime::block_on;
use antfarm_env::{Env, Identity, SystemEnvironment};
use antfarm_forager::{ConfigError, ForagerConfig, ForagerOptions, ProcessMark};
use antfarm_model::Name;
use antfarm_queen::{InvalidConfig, QueenConfig, QueenOptions};
use antfarm_store::StoreConfig;
use antfarm_tls::LoadError;
use anyhow::Context;
use clap::Args;
use rustix::process::{Resource, Rlimit, getppid, getrlimit, setrlimit};
use tokio::runtime::Builder;
use tokio::sync::oneshot;
use toml::{Table, Value};

use crate::daemon::log::LogArgs;
use crate::exit::{Exit, Stop};
use crate::input::source::Source;
use crate::input::{home, toml_lines};

/// How long a daemon may take to shut down after its parent exits. Then the process exits unconditionally.
const ORPHAN_GRACE: Duration = Duration::from_secs(6);

/// The options of a daemon.
#[derive(Debug, Args)]
pub(crate) struct DaemonArgs {
    /// Configuration file (TOML)
    #[arg(long, value_name = "FILE")]
    config: PathBuf,
    /// Override a configuration key; repeatable
    #[arg(long, value_name = "KEY=VALUE", value_parser = key_and_value)]
    set: Vec<(String, String)>,
    #[command(flatten)]
    pub(crate) log: LogArgs,
    /// Exit when standard input is closed, for example when the parent exits
    #[arg(long, hide = true)]
    exit_with_parent: bool,
}

/// The text of a configuration, with its overrides.
pub(crate) struct ConfigText {
    /// The file's path, or `standard input`, for messages.
    pub(crate) name: String,
    pub(crate) text: String,
    pub(crate) overrides: Vec<(String, String)>,
}

/// Marks an error in a configuration that can disappear without an edit.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
struct Transient(String);

/// Gives a transient error exit status 1, because supervisors do not restart a daemon after status 2.
pub(crate) fn restartable(error: anyhow::Error) -> anyhow::Error {
    error.downcast::<Transient>().map_or_else(|other| other, anyhow::Error::new)
}

impl DaemonArgs {
    pub(crate) fn read_config(&self) -> anyhow::Result<ConfigText> {
        ConfigText::read(&self.config, &self.set)
    }

    /// The parent process, if `--exit-with-parent` is set.
    pub(crate) fn parent(&self) -> anyhow::Result<Option<ProcessMark>> {
        let Some(parent) = getppid().filter(|_| self.exit_with_parent) else { return Ok(None) };
        let mark = ProcessMark::of(parent.as_raw_nonzero().get().cast_unsigned());
        mark.context("cannot identify the parent process in /proc").map(Some)
    }

    /// With `--exit-with-parent`, starts watching standard input, which closes when the parent exits.
    pub(crate) fn orphaned(&self) -> Orphaned {
        if !self.exit_with_parent {
            return Orphaned(None);
        }
        let (sender, receiver) = oneshot::channel();
        // Use a separate thread, so that the process exits even if its runtime hangs.
        std::thread::spawn(move || {
            let mut byte = [0];
            while matches!(std::io::stdin().read(&mut byte), Ok(1)) {}
            let _ = sender.send(()); // the receiver is gone if the daemon is already stopping
            std::thread::sleep(ORPHAN_GRACE);
            std::process::exit(Exit::Failed.code().into());
        });
        Orphaned(Some(receiver))
    }
}

impl ConfigText {
    pub(crate) fn read(path: &Path, overrides: &[(String, String)]) -> anyhow::Result<Self> {
        let (name, text) = Source::read_text(path)?;
        Ok(Self { name, text, overrides: overrides.to_vec() })
    }

    /// The text with the overrides applied.
    pub(crate) fn overridden(&self) -> anyhow::Result<String> {
        // The parser of the configuration reports a syntax error, and knows which lines it must not quote.
        let Some(mut table) = self.text.parse::<Table>().ok().filter(|_| !self.overrides.is_empty()) else {
            return Ok(self.text.clone());
        };
        for (key, value) in &self.overrides {
            set(&mut table, key, value).map_err(|why| Stop::usage(format!("--set {key}={value}: {why}")))?;
        }
        Ok(table.to_string())
    }

    /// The directory against which the file's relative paths are resolved.
    pub(crate) fn directory(&self) -> PathBuf {
        let parent = Path::new(&self.name).parent().filter(|parent| !parent.as_os_str().is_empty());
        let directory = parent.unwrap_or(Path::new("."));
        std::path::absolute(directory).unwrap_or_else(|_| directory.to_owned())
    }

    /// Reads a queen's configuration, and checks its TLS files.
    pub(crate) fn queen(&self) -> anyhow::Result<(QueenConfig, QueenOptions)> {
        let (mut config, mut options) =
            QueenConfig::parse_with_options(&self.text, &self.overrides).map_err(|why| {
                self.invalid_error(&InvalidConfig(why.0.iter().map(|error| self.locate(error)).collect()))
            })?;
        options.adaptive_timeouts = !QueenConfig::sets_timeouts(&self.text, &self.overrides);
        // Unlike the other paths, a queen's `data_dir` is relative to the working directory.
        home::expand("data_dir", &mut config.data_dir, Path::new(""))
            .map_err(|why| self.invalid_error(&self.locate(&why)))?;
        let files =
            [("tls.ca", &mut options.tls_ca), ("tls.cert", &mut options.tls_cert), ("tls.key", &mut options.tls_key)];
        for (key, path) in files.into_iter().filter_map(|(key, path)| Some((key, path.as_mut()?))) {
            home::expand(key, path, &self.directory()).map_err(|why| self.invalid_error(&self.locate(&why)))?;
        }
        let mut store = options.store();
        expand_store(store.as_mut(), &self.directory()).map_err(|why| self.invalid_error(&self.locate(&why)))?;
        options.set_store(store);
        let options = options.resolved_in(&self.directory());
        if let Some(files) = options.tls_files() {
            files
                .check(Some(config.cluster_id.as_str()), &Identity::Queen(config.id.0))
                .map_err(|why| self.tls_error(&why))?;
        }
        Ok((config, options))
    }

    /// Reads a forager's configuration, and checks its TLS files.
    pub(crate) fn forager(&self) -> anyhow::Result<(ForagerConfig, ForagerOptions)> {
        let text = self.overridden()?;
        let misplaced: Vec<_> = ForagerConfig::misplaced_keys(&text).iter().map(|error| self.locate(error)).collect();
        if !misplaced.is_empty() {
            return Err(self.invalid_error(&ConfigError::Toml(misplaced.join("\n"))));
        }
        let (mut config, mut options) =
            ForagerConfig::parse_with_options(&text).map_err(|why| self.invalid_forager(why))?;
        expand_home(&mut config, &mut options, &self.directory())
            .map_err(|why| self.invalid_error(&self.locate(&why)))?;
        let (config, options) = (config.resolved_in(&self.directory()), options.resolved_in(&self.directory()));
        config.check_with_options(&options).map_err(|why| self.invalid_forager(why))?;
        if let Some(ca) = options.proxy.as_ref().and_then(|proxy| proxy.ca.as_deref()) {
            antfarm_tls::Trust::load(Some(ca)).map_err(|why| self.invalid_error(&why))?;
        }
        if let Some(files) = options.tls_files() {
            let (cluster, identity) =
                (config.cluster_id.as_ref().map(Name::as_str), Identity::Forager(config.name.to_string()));
            files.check(cluster, &identity).map_err(|why| self.tls_error(&why))?;
        }
        Ok((config, options))
    }

    fn tls_error(&self, why: &LoadError) -> anyhow::Error {
        let error = self.invalid_error(why);
        let message = error.to_string();
        if why.is_transient() { error.context(Transient(message)) } else { error }
    }

    fn invalid_forager(&self, error: ConfigError) -> anyhow::Error {
        let ConfigError::Toml(mut why) = error else { return self.invalid_error(&self.locate(&error.to_string())) };
        // With overrides, the parser's line numbers refer to rewritten text. Parse the original to find out whether the
        // error is in the file or in an override.
        if !self.overrides.is_empty() && why.contains(toml_lines::LOCATED_PREFIX) {
            let message = why.trim_end().lines().last().unwrap_or_default();
            why = match ForagerConfig::parse_with_options(&self.text) {
                Err(ConfigError::Toml(in_file)) if in_file.contains(message) => in_file,
                Ok(_) | Err(_) => format!("--set: {message}"),
            };
        }
        self.invalid_error(&ConfigError::Toml(self.locate(&why)))
    }

    /// Prefixes an error or warning with the line number of the configuration key that it names.
    pub(crate) fn locate(&self, message: &str) -> String {
        toml_lines::locate(&self.text, message, &self.overrides)
    }

    /// The error for an invalid configuration.
    pub(crate) fn invalid_error(&self, why: &dyn std::fmt::Display) -> anyhow::Error {
        Stop::usage(format!("{}: {why}", self.name))
    }
}

/// Expands `~` in every path of a forager's configuration.
fn expand_home(config: &mut ForagerConfig, options: &mut ForagerOptions, base: &Path) -> Result<(), String> {
    home::expand("data_dir", &mut config.data_dir, base)?;
    for path in options.append_dirs.iter_mut().flatten() {
        home::expand("append_dirs", path, base)?;
    }
    options.shell_cwd.iter_mut().try_for_each(|path| home::expand("shell_cwd", path, base))?;
    if let Some(tls) = &mut options.tls {
        for (key, path) in [("tls.ca", &mut tls.ca), ("tls.cert", &mut tls.cert), ("tls.key", &mut tls.key)] {
            path.iter_mut().try_for_each(|path| home::expand(key, path, base))?;
        }
    }
    for (name, tool) in &mut config.tools {
        home::expand_tool(name.as_str(), &mut tool.command, options.programs.get_mut(name), base)?;
    }
    expand_store(options.store.as_mut(), base)
}

/// Expands `~` in the paths of `[store]`.
fn expand_store(store: Option<&mut StoreConfig>, base: &Path) -> Result<(), String> {
    let Some(store) = store else { return Ok(()) };
    for (key, path) in [("store.credentials_file", &mut store.credentials_file), ("store.ca", &mut store.ca)] {
        path.iter_mut().try_for_each(|path| home::expand(key, path, base))?;
    }
    Ok(())
}

/// A warning if the queen's certificate is not valid for an address that it advertises. This is not an error, because
/// the addresses in the Raft log can differ from those in the configuration file.
pub(crate) fn certificate_address_warning(config: &QueenConfig, options: &QueenOptions) -> Option<String> {
    let files = options.tls_files()?;
    let address =
        [config.advertised_http(), config.advertised_raft()].into_iter().find(|address| !files.covers(address))?;
    Some(format!(
        "{} is not valid for {address}, so peers and clients refuse it there; add the name with `antfarm pki issue --san`",
        files.cert.display()
    ))
}

/// Sets a dotted key (`class_slots.model`). A value that is not valid TOML is taken as a string.
fn set(table: &mut Table, key: &str, value: &str) -> Result<(), String> {
    let parsed = format!("value = {value}").parse::<Table>().ok().and_then(|mut one| one.remove("value"));
    let (tables, last) = key.rsplit_once('.').map_or((None, key), |(tables, last)| (Some(tables), last));
    let mut place = table;
    for name in tables.into_iter().flat_map(|tables| tables.split('.')) {
        let next = place.entry(name).or_insert_with(|| Value::Table(Table::new()));
        place = next.as_table_mut().ok_or_else(|| format!("{name} is a value, not a table"))?;
    }
    place.insert(last.to_owned(), parsed.unwrap_or_else(|| Value::String(value.to_owned())));
    Ok(())
}

/// Signals that the parent process has exited.
pub(crate) struct Orphaned(Option<oneshot::Receiver<()>>);

impl Orphaned {
    /// Waits until the parent has exited. Never returns if the parent is not watched.
    pub(crate) async fn wait(&mut self) {
        match &mut self.0 {
            Some(receiver) => {
                let _ = receiver.await; // the thread that reads standard input always sends first
            }
            None => std::future::pending().await,
        }
    }
}

/// A command that runs `program` with this process's name and arguments.
fn same_command_line(program: &Path) -> Command {
    let (mut command, mut arguments) = (Command::new(program), std::env::args_os());
    command.arg0(arguments.next().unwrap_or_default()).args(arguments);
    command
}

/// Raises the soft open-file limit to the hard limit, and returns the resulting limit.
pub(crate) fn raise_open_files() -> u64 {
    let limit = getrlimit(Resource::Nofile);
    let raised = Rlimit { current: limit.maximum, maximum: limit.maximum };
    let now = if setrlimit(Resource::Nofile, raised).is_ok() { limit.maximum } else { limit.current };
    now.unwrap_or(u64::MAX)
}

/// The number of consensus threads. Entries are applied and files are read on the runtime's blocking threads, so more
/// workers would only wake each other.
const CONSENSUS_THREADS: usize = 1;

/// Starts a dedicated runtime for consensus, so that a queen's other work cannot delay a heartbeat or a vote.
///
/// It runs until the process exits. A shutdown would make the tasks panic that use a blocking thread at that moment.
pub(crate) fn start_consensus_runtime() -> anyhow::Result<Env> {
    let mut builder = Builder::new_multi_thread();
    builder.worker_threads(CONSENSUS_THREADS).thread_name("consensus").enable_all();
    let runtime = Box::leak(Box::new(builder.build().context("cannot start the consensus threads")?));
    let _entered = runtime.enter();
    Ok(Env::new(SystemEnvironment::current()))
}

/// Parses a `KEY=VALUE` argument.
pub(crate) fn key_and_value(text: &str) -> Result<(String, String), String> {
    match text.split_once('=') {
        Some((key, value)) if !key.is_empty() => Ok((key.to_owned(), value.to_owned())),
        _ => Err("write it as KEY=VALUE, such as slots=4".to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_override_value_may_contain_an_equals_sign() {
        assert_eq!(key_and_value("labels.a=b=c"), Ok(("labels.a".to_owned(), "b=c".to_owned())));
        assert!(key_and_value("=b").is_err());
        assert!(key_and_value("ab").is_err());
    }

    #[test]
    fn each_misplaced_key_in_a_forager_config_is_reported_with_its_line() {
        let text = "[tools.t]\nretries = 2\ncost_class = 'cpu'\n".to_owned();
        let config = ConfigText { name: "f.toml".to_owned(), text, overrides: Vec::new() };
        let error = config.forager().expect_err("these keys belong to the manifest").to_string();
        assert!(error.contains("line 2: tools.t.retries") && error.contains("line 3: tools.t.cost_class"), "{error}");
    }

    #[test]
    fn a_queen_has_adaptive_timeouts_unless_its_file_or_an_override_sets_one() {
        let adapts = |text: &str, overrides| {
            let config = ConfigText { name: "q.toml".to_owned(), text: text.to_owned(), overrides };
            config.queen().expect("it is valid").1.adaptive_timeouts
        };
        let unset = QueenConfig::example().print_without_timeouts(&QueenOptions::default());
        assert!(adapts(&unset, Vec::new()));
        assert!(!adapts(&unset, vec![("raft.election_timeout_max".to_owned(), "300ms".to_owned())]));
        assert!(!adapts(&QueenConfig::example().print(), Vec::new()));
    }

    #[test]
    fn set_options_take_precedence_over_the_config_file() {
        let overrides = [("slots", "4"), ("class_slots.model", "1"), ("kill_grace", "5s"), ("labels.a", "\"b\"")];
        let overrides = overrides.map(|(key, value)| (key.to_owned(), value.to_owned())).to_vec();
        let text = ConfigText { name: "f.toml".to_owned(), text: "slots = 8\nname = \"f\"\n".to_owned(), overrides };
        let table: Table = text.overridden().expect("sound").parse().expect("TOML");
        let expected = "name = \"f\"\nslots = 4\nkill_grace = \"5s\"\nclass_slots = {model = 1}\nlabels = {a = \"b\"}";
        assert_eq!(table, expected.parse().expect("TOML"));
    }
}
