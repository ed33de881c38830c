//! The options that every command accepts.

use std::path::PathBuf;

use antfarm_client::ConnectOptions;
use antfarm_model::{Span, TokenSecret};
use clap::Args;
use clap::builder::{OsStringValueParser, TypedValueParser};

/// The help heading for these options.
const HEADING: &str = "Global options";

/// What every command that talks to a cluster needs to know.
#[derive(Debug, Clone, Args)]
pub struct Global {
    /// Queen addresses; one is enough, and more give redundancy
    #[arg(long, global = true, help_heading = HEADING, env = ConnectOptions::SERVER_VARIABLE, value_name = "URL[,URL…]", value_delimiter = ',')]
    #[arg(default_value = ConnectOptions::DEFAULT_SERVERS)]
    pub server: Vec<String>,
    /// CA certificates (PEM) for https addresses [default: the system's]
    #[arg(long, global = true, help_heading = HEADING, env = ConnectOptions::CA_VARIABLE, value_name = "FILE")]
    #[arg(value_parser = OsStringValueParser::new().try_map(ConnectOptions::ca_file))]
    pub ca: Option<PathBuf>,
    /// API token; prefer the variable, because other users can read a command line
    #[arg(long, global = true, help_heading = HEADING, env = ConnectOptions::TOKEN_VARIABLE, hide_env_values = true)]
    pub token: Option<TokenSecret>,
    /// Write results as JSON: one document, or one per line for streams
    #[arg(long, global = true, help_heading = HEADING)]
    pub json: bool,
    /// Do not print progress
    #[arg(long, short, global = true, help_heading = HEADING)]
    pub quiet: bool,
    /// Give up if no leader responds within this time
    #[arg(long, global = true, help_heading = HEADING, value_name = "TIME", default_value = "10s")]
    pub timeout: Span,
}
