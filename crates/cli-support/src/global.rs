//! The options that every command accepts.

use std::path::{Path, PathBuf};

use antfarm_model::{Span, TokenSecret};
use clap::Args;
use clap::builder::{OsStringValueParser, TypedValueParser};

/// Where the help lists what every command takes.
const EVERYWHERE: &str = "Global options";

/// What every command that talks to a cluster needs to know.
#[derive(Debug, Clone, Args)]
pub struct Global {
    /// Queen addresses; one is enough, and more give redundancy
    #[arg(long, global = true, help_heading = EVERYWHERE, env = "ANTFARM_SERVER", value_name = "URL[,URL…]", value_delimiter = ',')]
    #[arg(default_value = "http://127.0.0.1:7101,http://127.0.0.1:7102,http://127.0.0.1:7103")]
    pub server: Vec<String>,
    /// CA certificates (PEM) for https addresses [default: the system's]
    #[arg(long, global = true, help_heading = EVERYWHERE, env = "ANTFARM_CA", value_name = "FILE")]
    #[arg(value_parser = OsStringValueParser::new().map(PathBuf::from))]
    pub ca: Option<PathBuf>,
    /// API token; prefer the variable, because other users can read a command line
    #[arg(long, global = true, help_heading = EVERYWHERE, env = "ANTFARM_TOKEN", hide_env_values = true)]
    pub token: Option<TokenSecret>,
    /// Write results as JSON: one document, or one per line for streams
    #[arg(long, global = true, help_heading = EVERYWHERE)]
    pub json: bool,
    /// Do not print progress
    #[arg(long, short, global = true, help_heading = EVERYWHERE)]
    pub quiet: bool,
    /// Give up if no leader responds within this time
    #[arg(long, global = true, help_heading = EVERYWHERE, value_name = "TIME", default_value = "10s")]
    pub timeout: Span,
}

impl Global {
    /// The CA file. An empty value, as from `ANTFARM_CA=`, counts as unset.
    pub fn ca_file(&self) -> Option<&Path> {
        self.ca.as_deref().filter(|path| !path.as_os_str().is_empty())
    }
}
