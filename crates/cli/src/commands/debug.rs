//! `antfarm debug`: commands for diagnosing a cluster.

mod bundle;
mod collect;
mod redact;

use clap::{Args, Subcommand};

use crate::cli::Global;
use crate::console::Console;
use crate::exit::Exit;

/// Collect diagnostics for a bug report
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../help/debug.txt"))]
pub(crate) struct DebugArgs {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    Bundle(bundle::Bundle),
}

impl DebugArgs {
    pub(crate) fn run(&self, global: &Global, console: &Console) -> anyhow::Result<Exit> {
        match &self.command {
            Command::Bundle(bundle) => bundle.run(global, console),
        }
    }
}
