//! The keys of a `[tools.NAME]` table other than `command`.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use antfarm_model::{MAX_ARGUMENT_BYTES, Name, OutputFormat, check_variable_name};
use serde::de::IgnoredAny;
use serde::{Deserialize, Deserializer, Serialize};

use super::{Template, read_secret};

/// How a tool's program is called, and how its exit is interpreted.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
#[expect(clippy::manual_non_exhaustive, reason = "serde reads the private field")]
pub struct ProgramOptions {
    /// A dummy field that makes serde accept `command` and list it in the error for an unknown key.
    /// [`ToolProgram`](super::ToolProgram) holds the value.
    #[serde(skip_serializing, deserialize_with = "ignore")]
    command: (),
    /// Whether the program is a worker, which stays alive and takes one attempt after another.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub persistent: bool,
    /// Arguments that follow `command`, filled from the node's `args`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub argv: Vec<Template>,
    /// How standard output becomes the result.
    #[serde(skip_serializing_if = "is_default")]
    pub output: OutputFormat,
    /// The program's working directory. If unset, each attempt gets an empty directory.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cwd: Option<PathBuf>,
    /// Whether the program runs among a submitter's files: the graph's bundle, and the node's inputs and outputs.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub allow_files: bool,
    /// Environment variables with their values.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub env: BTreeMap<String, String>,
    /// Secret environment variables, each with the path of the file that holds its value.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub secret_env: BTreeMap<String, PathBuf>,
    /// What happens if masking a `secret_env` value changes the result.
    #[serde(skip_serializing_if = "is_default")]
    #[doc(hidden)]
    pub on_masked: OnMasked,
    /// Exit statuses after which the node fails without a retry.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub no_retry_exit_codes: Vec<i32>,
}

/// What happens to an attempt whose result is changed by masking a secret. This is sent to the keeper, so variants may
/// only be appended.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
#[doc(hidden)]
pub enum OnMasked {
    /// The attempt succeeds with the masked result, and is marked as masked.
    #[default]
    Warn,
    /// The attempt fails without a retry.
    Fail,
}

impl ProgramOptions {
    /// The TOML keys of these options.
    pub(super) const KEYS: [&str; 9] =
        ["persistent", "argv", "output", "cwd", "allow_files", "env", "secret_env", "on_masked", "no_retry_exit_codes"];

    /// Resolves relative paths against `directory`, the directory of the configuration file.
    pub fn resolve(&mut self, directory: &Path) {
        for path in self.cwd.iter_mut().chain(self.secret_env.values_mut()) {
            let joined = directory.join(&path);
            *path = std::path::absolute(&joined).unwrap_or(joined);
        }
    }

    /// Returns the validation errors, each as `KEY: MESSAGE`.
    pub fn errors(&self) -> Vec<String> {
        let mut errors = Vec::new();
        let names = self.env.keys().map(|name| ("env", name));
        for (key, name) in names.chain(self.secret_env.keys().map(|name| ("secret_env", name))) {
            errors.extend(check_variable_name(name).err().map(|why| format!("{key}.{name}: {why}")));
        }
        for (name, value) in &self.env {
            if self.secret_env.contains_key(name) {
                errors.push(format!("env.{name}: is also in secret_env; remove one"));
            } else if value.contains('\0') || name.len() + 1 + value.len() > MAX_ARGUMENT_BYTES {
                errors.push(format!("env.{name}: must be shorter than 128 KiB and contain no NUL character"));
            }
        }
        if self.allow_files && self.cwd.is_some() {
            errors
                .push("allow_files: excludes `cwd`, because files go into a private directory; remove one".to_owned());
        }
        if self.persistent && !self.argv.is_empty() {
            errors.push("persistent: excludes `argv`, because a worker receives `args` in each request".to_owned());
        }
        if self.persistent && self.output != OutputFormat::Json {
            errors.push("persistent: excludes `output`, because a worker's result is in its reply".to_owned());
        }
        if self.on_masked == OnMasked::Fail && self.secret_env.is_empty() {
            errors.push("on_masked: has no effect, because only the values in secret_env are masked".to_owned());
        }
        for code in self.no_retry_exit_codes.iter().filter(|code| !(1..=255).contains(*code)) {
            errors.push(format!("no_retry_exit_codes: a failure's exit status is from 1 to 255, not {code}"));
        }
        errors
    }

    /// The paths that cannot be used on this machine now, each as `KEY: MESSAGE`.
    pub fn unusable_paths(&self) -> Vec<String> {
        let cwd = self.cwd.iter().filter(|cwd| !cwd.is_dir());
        let cwd = cwd.map(|cwd| format!("cwd: {} is not a directory", cwd.display()));
        cwd.chain(self.secret_env.iter().filter_map(|(name, file)| Some(read_secret(name, file).err()?.to_string())))
            .collect()
    }
}

fn ignore<'de, D: Deserializer<'de>>(deserializer: D) -> Result<(), D::Error> {
    IgnoredAny::deserialize(deserializer).map(drop)
}

pub(super) fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// The options of all tools in a forager's configuration. Other keys are ignored.
#[derive(Deserialize)]
pub(super) struct ProgramsDocument {
    #[serde(default)]
    pub(super) tools: BTreeMap<Name, ProgramOptions>,
}
