//! `antfarm config`: prints and validates the daemons' configurations.

use std::path::{Path, PathBuf};

use antfarm_queen::QueenConfig;
use antfarm_store::StoreConfig;
use clap::{Args, Subcommand, ValueEnum};
use serde_json::json;

use crate::console::Console;
use crate::daemon::{ConfigText, certificate_address_warning, key_and_value};
use crate::exit::Exit;
use crate::input::programs;

/// Print or check the configuration of a daemon
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../help/config.txt"))]
pub(crate) struct Config {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    Print(Print),
    Check(Check),
}

/// Print a configuration with each key's description, default and range
///
/// Without --config, prints a template. With --config, prints the effective values.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../help/config-print.txt"))]
struct Print {
    /// The daemon
    #[arg(value_enum)]
    of: Role,
    /// Configuration file whose effective values to print
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Override a key, such as `slots=4`; repeatable
    #[arg(long, value_name = "KEY=VALUE", value_parser = key_and_value, requires = "config")]
    set: Vec<(String, String)>,
}

/// Validate a configuration file
///
/// Checks keys, types, ranges and constraints between keys, as the daemon does at startup, without starting it. A
/// tool's program that cannot be run on this machine is a warning, and so is a missing file that `[store]` names. The store
/// is not contacted; `antfarm store status` does that.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../help/config-check.txt"))]
struct Check {
    /// The daemon
    #[arg(value_enum)]
    of: Role,
    /// Configuration file (TOML)
    #[arg(value_name = "FILE")]
    file: PathBuf,
    /// Override a key, such as `slots=4`; repeatable
    #[arg(long, value_name = "KEY=VALUE", value_parser = key_and_value)]
    set: Vec<(String, String)>,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum Role {
    /// `antfarm queen run`
    Queen,
    /// `antfarm forager run`
    Forager,
}

/// The template of a forager's configuration.
const FORAGER: &str = r#"# Name of this forager. Must be unique in the cluster.
name = "forager-1"
# Name of the cluster that this forager belongs to. Unset means the first one that it joins.
# cluster_id = "antfarm"
# Initial queen addresses. The forager discovers the other queens from them.
queens = ["http://127.0.0.1:7101", "http://127.0.0.1:7102", "http://127.0.0.1:7103"]
# Directory for the journal, the highest epoch seen, attempt logs and working directories, relative to this file.
data_dir = "forager-1"
# Maximum number of concurrent attempts. (default 8; from 1 to 16384)
slots = 8
# Attempts to queue beyond the slots, each started as soon as a slot is free. Unset queues only tools that take a few
# milliseconds, as many as start soon. 0 queues nothing. (slots + prefetch at most 16384)
# prefetch = 0
# Time between SIGTERM and SIGKILL when terminating a program. (default "2s"; from 1ms to 10m)
kill_grace = "2s"
# Enable the built-in tools: noop, echo, sleep, fail, spin, append. (default true)
builtin_tools = true
# Run the `run` commands of nodes. Anyone who may submit graphs can then run anything as this user. (default false)
# allow_shell = true
# Working directory of those commands, unless they have files, inputs or outputs. Unset gives each attempt an empty one.
# shell_cwd = "/srv/jobs"
# Let those commands install dependencies, such as Python packages, into the data directory. (default false)
# allow_install = true
# Directories below which the built-in `append` may write. Unset means none with [tls], and all without.
# append_dirs = ["/var/lib/antfarm/ledgers"]
# How programs are kept within their requests: "cgroup", "watch" or "none". Unset uses a cgroup if one was delegated.
# enforcement = "watch"

# The secrets that nodes with `run` can ask for, each with the file that holds its value. They need `allow_shell`.
# [secrets]
# DB_PASSWORD = "secrets/db-password"

# The capacity for nodes with `resources`. Unset amounts are detected, and any other key is a named resource.
# [resources]
# cpus = 8
# memory = "14GiB"
# A count, or a list of ids.
# gpus = [0, 1]

# Persistent workers.
# [workers]
# How long one may be idle. (default "5m")
# idle_timeout = "1h"
# How many attempts one runs. (default 100000)
# max_attempts = 1000

# Attempt logs.
# [logs]
# Disk space for them; with 0, recent logs are kept in memory only. (default "512MiB")
# max_bytes = "2GiB"
# Maximum number of them. Unset means as many as the space and the free inodes allow.
# max_files = 50000
# How long each is kept. (default "7d")
# max_age = "30d"

# The object store for outputs and logs, which must be the queens' store. Without it, this forager gets no node with
# inputs or outputs.
# [store]
# s3://BUCKET/PREFIX, or file:///PATH on a shared file system.
# url = "s3://antfarm"
# Address of an S3 server other than AWS.
# endpoint = "https://s3.example.com"
# Region of the bucket.
# region = "eu-central-1"
# AWS credentials file, relative to this file. Unset means the AWS_* variables or the machine's role.
# credentials_file = "forager/store-credentials"
# CA certificates for the endpoint. Unset means the system's.
# ca = "forager/store-ca.pem"

# The cache of bundles and inputs.
# [cache]
# Disk space for it. (default "10GiB")
# max_bytes = "50GiB"
# Maximum number of files in it. (default 100000)
# max_files = 500000

# Mutual TLS: the trusted CAs, and this forager's certificate and key. With it, `queens` starts with https://.
# [tls]
# ca = "forager/ca.pem"
# cert = "forager/cert.pem"
# key = "forager/key.pem"

# Maximum number of concurrent attempts per cost class: cpu, io, model. (default: all slots)
[class_slots]
# model = 2

# Labels. A node with `requires` runs only on a forager that has all the labels that it lists.
[labels]
# rack = "b4"

# Tool commands: a program (absolute path, path relative to this file, or name in PATH), then its arguments.
# [tools.clean]
# command = ["/usr/local/bin/clean", "--json"]
# Further arguments, filled from the node's args.
# argv = ["--", "{{ file }}"]
# How standard output becomes the result: "json", "text", "lines" or "log". (default "json")
# output = "log"
# Working directory. Unset gives each attempt an empty one.
# cwd = "/srv/data"
# Give the program the graph's files and the node's inputs, and store its outputs. Excludes `cwd`. (default false)
# allow_files = true
# Keep the program alive as a worker that takes many attempts. Excludes `argv` and `output`. (default false)
# persistent = true
# Environment variables, and those whose values are read from files and masked in all output.
# env = { TZ = "UTC" }
# secret_env = { API_TOKEN = "/etc/antfarm/api-token" }
# If masking changes the result: "warn" or "fail". (default "warn")
# on_masked = "fail"
# Exit statuses that fail the node without a retry.
# no_retry_exit_codes = [2]
"#;

impl Config {
    pub(crate) fn run(&self, console: &Console) -> anyhow::Result<Exit> {
        match &self.command {
            Command::Print(print) => {
                let text = print.of.print(print.config.as_deref(), &print.set)?;
                if console.json() {
                    console.result(&json!({"toml": text}), String::new)?;
                } else {
                    console.print_verbatim(&text)?;
                }
            }
            Command::Check(check) => {
                let text = ConfigText::read(&check.file, &check.set)?;
                match check.of {
                    Role::Queen => {
                        let (config, options) = text.queen()?;
                        if let Some(warning) = certificate_address_warning(&config, &options) {
                            console.info(&format!("warning: {warning}"));
                        }
                        let store = options.store();
                        let backups = options.backup_store().filter(|own| Some(own) != store.as_ref());
                        for problem in [
                            missing_paths("store", store.as_ref()),
                            missing_paths("backup", backups.as_ref()),
                            options.unusable_receivers(),
                        ]
                        .concat()
                        {
                            console.info(&format!("warning: {}", text.locate(&problem)));
                        }
                    }
                    Role::Forager => {
                        let (config, options) = text.forager()?;
                        let programs = config.tools.iter().filter_map(|(name, tool)| {
                            let why = programs::check(tool.command.first()?, options.programs.get(name)).err()?;
                            Some(format!("tools.{name}.command: {why}"))
                        });
                        for problem in programs
                            .chain(options.unusable_paths())
                            .chain(missing_paths("store", options.store.as_ref()))
                        {
                            console.info(&format!("warning: {}", text.locate(&problem)));
                        }
                    }
                }
                let text = format!("{}: valid\n", check.file.display());
                console.result(&json!({"file": check.file, "valid": true}), || text)?;
            }
        }
        Ok(Exit::Done)
    }
}

/// Describes each path in `[store]` or `[backup]` that does not exist on this machine.
fn missing_paths(section: &str, store: Option<&StoreConfig>) -> Vec<String> {
    let Some(store) = store else { return Vec::new() };
    let paths = [
        ("url", store.url.strip_prefix("file://").map(Path::new)),
        ("credentials_file", store.credentials_file.as_deref()),
        ("ca", store.ca.as_deref()),
    ];
    let missing = paths.into_iter().filter_map(|(key, path)| Some((key, path.filter(|path| !path.exists())?)));
    missing.map(|(key, path)| format!("{section}.{key}: {} does not exist", path.display())).collect()
}

impl Role {
    /// Validates `file` and returns its configuration as text. Without a file, returns the template.
    fn print(self, file: Option<&Path>, overrides: &[(String, String)]) -> anyhow::Result<String> {
        let text = file.map(|file| ConfigText::read(file, overrides)).transpose()?;
        match (self, text) {
            (Self::Queen, None) => Ok(QueenConfig::example().print()),
            (Self::Queen, Some(text)) => {
                let (config, options) = text.queen()?;
                Ok(config.print_with_options(&options.without_webhooks()))
            }
            (Self::Forager, None) => Ok(FORAGER.to_owned()),
            (Self::Forager, Some(text)) => {
                let (config, options) = text.forager()?;
                Ok(config.print_with_options(&options)?)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use antfarm_forager::ForagerConfig;

    use super::*;

    #[test]
    fn the_config_templates_are_valid_and_match_the_defaults() {
        let queen = Role::Queen.print(None, &[]).expect("a text");
        assert_eq!(QueenConfig::parse(&queen, &[]), Ok(QueenConfig::example()));
        let printed = ForagerConfig::parse(FORAGER).expect("a sound text");
        let default = ForagerConfig::new(printed.name.clone(), printed.queens.clone(), "forager-1");
        assert_eq!(printed, default);
        assert_eq!(printed.check(), Ok(()));
    }

    /// Maps each key of a template to its default and range, which are parsed from the end of the key's comment.
    fn keys(template: &str) -> BTreeMap<String, [Option<String>; 2]> {
        let (mut keys, mut section, mut comment) = (BTreeMap::new(), String::new(), "");
        for line in template.lines().map(|line| line.trim_start_matches("# ")) {
            if let Some(name) = line.strip_prefix('[').and_then(|line| line.strip_suffix(']')) {
                section = format!("{name}.");
            } else if let Some((key, _)) = line.split_once(" = ").filter(|(key, _)| !key.contains(' ')) {
                let note =
                    comment.strip_suffix(')').and_then(|text| text.rsplit_once(" (")).map_or("", |(_, note)| note);
                let part = |prefix| note.split("; ").find_map(|part| part.strip_prefix(prefix));
                let default = part("default ")
                    .filter(|value| *value != "[]")
                    .map(|value| format!("`{}`", value.trim_matches('"')));
                keys.insert(format!("{section}{key}"), [default, part("from ").map(str::to_owned)]);
            }
            comment = line;
        }
        keys
    }

    /// Run with `UPDATE_EXPECT=1` to write the defaults and ranges into `docs/configuration.md`.
    #[test]
    fn the_configuration_reference_lists_every_key_with_its_default_and_range() {
        let file = expect_test::expect_file![concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/configuration.md")];
        let (mut page, mut missing) = (String::new(), BTreeMap::new());
        for line in file.data().lines() {
            if let Some(heading) = line.strip_prefix("## ") {
                // Users choose the keys under these tables, and receivers have a page of their own.
                missing.retain(|key: &String, _| {
                    !["tools.", "labels.", "class_slots.", "secrets.", "[notify]."]
                        .iter()
                        .any(|table| key.starts_with(table))
                });
                assert!(missing.is_empty(), "the page lacks {missing:?}");
                let role = Role::from_str(heading, true).ok();
                missing = role.map_or_default(|role| keys(&role.print(None, &[]).expect("a template")));
            }
            let mut cells: Vec<String> = line.split(" | ").map(str::to_owned).collect();
            let named = line.split(" | ").next().filter(|_| cells.len() == 4).unwrap_or_default().split('`');
            for [default, range] in named.skip(1).step_by(2).filter_map(|key| missing.remove(key)) {
                cells[1] = default.unwrap_or_else(|| cells[1].clone());
                cells[2] = range.unwrap_or_default();
            }
            page.extend([cells.join(" | ").as_str(), "\n"]);
        }
        file.assert_eq(&page);
    }
}
