//! The configuration of a forager.

mod fields;
mod files;
mod logs;
mod options;
mod program;
mod proxy;
mod queen_address;
mod resources;
mod secret;
mod template;
mod tool;
mod workers;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use antfarm_model::{CostClass, Name, Span};
use serde::{Deserialize, Serialize};

pub use files::ForagerCache;
pub use logs::ForagerLogs;
pub use options::{ForagerOptions, ForagerTls, INSTALL_LABEL};
pub use program::{OnMasked, ProgramOptions};
pub use proxy::ForagerProxy;
pub use queen_address::{InvalidQueenAddress, QueenAddress};
pub use resources::Capacity;
pub use template::{InvalidTemplate, Template};
pub use tool::ToolProgram;
pub use workers::ForagerWorkers;

pub(crate) use options::INSTALL_DIR;
pub(crate) use resources::is_gpu_id;
pub use secret::Secrets;
pub(crate) use secret::{SecretError, read_secret};
pub(crate) use template::{Field, Form, Part};

/// The names of all built-in tools.
pub(crate) const BUILT_IN: [&str; 6] = ["append", "echo", "fail", "noop", "sleep", "spin"];

/// The configuration of a forager, as `forager run --config FILE` reads it. Unknown keys are errors.
///
/// ```
/// let config = antfarm_forager::ForagerConfig::parse(
///     r#"
///     name = "forager-1"                                # required
///     queens = ["http://10.0.0.1:7101", "10.0.0.2:7101"] # required: at least one; the others are learned
///     data_dir = "/var/lib/antfarm/forager-1"           # required: journal, epoch and working folders
///     slots = 8                                         # attempts at once, 1 to 16384
///     prefetch = 0                                      # attempts kept beyond the slots, to begin when one is free
///     kill_grace = "2s"                                 # between SIGTERM and SIGKILL, 1ms to 10m
///     builtin_tools = true                              # noop, echo, sleep, fail, spin, append
///
///     [class_slots]                                     # attempts of one class at once, at most `slots`
///     model = 2
///
///     [labels]                                          # for `requires`
///     rack = "b4"
///
///     [tools.clean]
///     command = ["/usr/local/bin/clean", "--json"]
///     "#,
/// )?;
/// assert_eq!(config.class_slots[&antfarm_model::CostClass::Model], 2);
/// # Ok::<(), antfarm_forager::ConfigError>(())
/// ```
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ForagerConfig {
    /// The forager's name, unique within its cluster.
    pub name: Name,
    /// The name of the cluster to join. `None` accepts any cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cluster_id: Option<Name>,
    /// The seed queens. The forager discovers the others through them.
    pub queens: Vec<QueenAddress>,
    /// The directory for the journal, the epoch file and working directories.
    pub data_dir: PathBuf,
    /// The maximum number of concurrent attempts.
    #[serde(default = "default_slots")]
    pub slots: u32,
    /// The number of attempts to queue beyond the slots; each starts as soon as a slot is free. This helps programs
    /// that run for less than a round trip to the leader. Longer attempts should wait at the leader, which can assign
    /// them to any forager.
    #[serde(default = "default_prefetch")]
    pub prefetch: u32,
    /// The maximum number of concurrent attempts per cost class.
    #[serde(default)]
    pub class_slots: BTreeMap<CostClass, u32>,
    /// How long a program has between SIGTERM and SIGKILL.
    #[serde(default = "default_kill_grace", with = "fields::span")]
    pub kill_grace: Span,
    /// Whether the forager offers the built-in tools.
    #[serde(default = "default_builtin_tools")]
    pub builtin_tools: bool,
    /// The forager's labels, which the leader matches against the `requires` of nodes.
    #[serde(default)]
    pub labels: BTreeMap<Name, String>,
    /// The tools that are external programs, by name.
    #[serde(default)]
    pub tools: BTreeMap<Name, ToolProgram>,
}

/// The default of `slots`.
pub const DEFAULT_SLOTS: u32 = 8;

/// The default of `prefetch`.
pub const DEFAULT_PREFETCH: u32 = 0;

/// The default of `kill_grace`.
pub const DEFAULT_KILL_GRACE: Span = Span::from_secs(2);

/// The upper bound of `slots`, so that all running attempts fit into one list in a protocol message.
pub const MAX_SLOTS: u32 = 16_384;

/// The maximum number of tools, so that their names fit into the forager's hello message.
const MAX_TOOLS: usize = 1_000;

/// The maximum number of configured queen addresses.
const MAX_QUEENS: usize = 64;

const KILL_GRACE_BOUNDS: (Span, Span) = (Span(1), Span::from_secs(600));

fn default_slots() -> u32 {
    DEFAULT_SLOTS
}

fn default_prefetch() -> u32 {
    DEFAULT_PREFETCH
}

fn default_kill_grace() -> Span {
    DEFAULT_KILL_GRACE
}

fn default_builtin_tools() -> bool {
    true
}

/// An error in a forager configuration.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ConfigError {
    /// The text is not valid TOML, a key is unknown or missing, or a value has the wrong type.
    #[error("invalid configuration: {0}")]
    Toml(String),
    /// `queens` is empty or too long.
    #[error("`queens` lists {found} queens, but must list 1 to {MAX_QUEENS}: give the HTTP address of at least one")]
    Queens {
        /// The number of configured queens.
        found: usize,
    },
    /// `slots` is out of bounds.
    #[error("`slots` is {found}, but must be from 1 to {MAX_SLOTS}")]
    Slots {
        /// The configured value.
        found: u32,
    },
    /// The sum of `prefetch` and `slots` is too large.
    #[error("`prefetch` is {found} and `slots` is {slots}: their sum must be at most {MAX_SLOTS}")]
    Prefetch {
        /// The configured `prefetch`.
        found: u32,
        /// The configured `slots`.
        slots: u32,
    },
    /// A class limit exceeds `slots`.
    #[error(
        "`class_slots.{class}` is {limit} and `slots` is {slots}: a class limit cannot exceed `slots`; lower the \
         first or raise the second"
    )]
    ClassSlots {
        /// The cost class whose limit is too high.
        class: CostClass,
        /// The class's limit.
        limit: u32,
        /// The configured `slots`.
        slots: u32,
    },
    /// `kill_grace` is out of bounds.
    #[error("`kill_grace` is {found}, but must be from {min} to {max}")]
    KillGrace {
        /// The configured value.
        found: Span,
        /// The minimum allowed `kill_grace`.
        min: Span,
        /// The maximum allowed `kill_grace`.
        max: Span,
    },
    /// A tool has no command.
    #[error("`tools.{0}.command` is empty: its first element is the program")]
    NoCommand(Name),
    /// A tool has the name of a built-in one.
    #[error("`tools.{0}` has the name of a built-in tool: choose another name, or set `builtin_tools = false`")]
    BuiltIn(Name),
    /// A program is a relative path, instead of an absolute path or a name in `PATH`.
    #[error(
        "`tools.{tool}.command` begins with the relative path {program:?}, but each attempt has its own working \
         directory: give an absolute path, or the name of a program in PATH"
    )]
    RelativeProgram {
        /// The tool's name.
        tool: Name,
        /// The program's relative path.
        program: String,
    },
    /// There are too many tools.
    #[error("{found} tools are configured, and at most {MAX_TOOLS} are allowed")]
    Tools {
        /// The number of configured tools.
        found: usize,
    },
    /// No tool is configured.
    #[error("no tool is configured: add one under `[tools]`, or set `builtin_tools = true`")]
    NoTools,
}

impl ForagerConfig {
    /// A configuration with the defaults.
    pub fn new(name: Name, queens: Vec<QueenAddress>, data_dir: impl Into<PathBuf>) -> Self {
        Self {
            name,
            cluster_id: None,
            queens,
            data_dir: data_dir.into(),
            slots: DEFAULT_SLOTS,
            prefetch: DEFAULT_PREFETCH,
            class_slots: BTreeMap::new(),
            kill_grace: DEFAULT_KILL_GRACE,
            builtin_tools: true,
            labels: BTreeMap::new(),
            tools: BTreeMap::new(),
        }
    }

    /// Parses TOML. [`ForagerConfig::check`] validates the values.
    pub fn parse(text: &str) -> Result<Self, ConfigError> {
        toml::from_str(text).map_err(|error| ConfigError::Toml(error.to_string()))
    }

    /// Resolves relative paths against `dir`: `data_dir`, and programs that contain a slash.
    #[must_use]
    pub fn resolved_in(mut self, dir: &Path) -> Self {
        self.data_dir = dir.join(&self.data_dir);
        for tool in self.tools.values_mut() {
            tool.resolve(dir);
        }
        self
    }

    /// Checks that the values are within bounds and consistent with each other.
    pub fn check(&self) -> Result<(), ConfigError> {
        if self.queens.is_empty() || self.queens.len() > MAX_QUEENS {
            return Err(ConfigError::Queens { found: self.queens.len() });
        }
        if !(1..=MAX_SLOTS).contains(&self.slots) {
            return Err(ConfigError::Slots { found: self.slots });
        }
        if self.prefetch > MAX_SLOTS - self.slots {
            return Err(ConfigError::Prefetch { found: self.prefetch, slots: self.slots });
        }
        if let Some((class, limit)) = self.class_slots.iter().find(|(_, limit)| **limit > self.slots) {
            return Err(ConfigError::ClassSlots { class: *class, limit: *limit, slots: self.slots });
        }
        let (min, max) = KILL_GRACE_BOUNDS;
        if self.kill_grace < min || self.kill_grace > max {
            return Err(ConfigError::KillGrace { found: self.kill_grace, min, max });
        }
        self.check_tools()
    }

    fn check_tools(&self) -> Result<(), ConfigError> {
        if self.tools.len() > MAX_TOOLS {
            return Err(ConfigError::Tools { found: self.tools.len() });
        }
        if self.tools.is_empty() && !self.builtin_tools {
            return Err(ConfigError::NoTools);
        }
        for (name, tool) in &self.tools {
            if self.builtin_tools && BUILT_IN.contains(&name.as_str()) {
                return Err(ConfigError::BuiltIn(name.clone()));
            }
            let Some(program) = tool.command.first() else { return Err(ConfigError::NoCommand(name.clone())) };
            if tool.is_relative() {
                return Err(ConfigError::RelativeProgram { tool: name.clone(), program: program.clone() });
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;
