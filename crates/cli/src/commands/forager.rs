//! `antfarm forager`: runs the daemon, and inspects and manages registered foragers.

mod change;
mod drain;
mod list;
mod reload;
mod run;
mod show;

use clap::{Args, Subcommand};

use crate::cli::Global;
use crate::connection;
use crate::console::Console;
use crate::exit::Exit;

pub(crate) use list::all;

/// Run, inspect and drain foragers
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../help/forager.txt"))]
pub(crate) struct Forager {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    Run(run::Run),
    Reload(reload::Reload),
    List(list::List),
    Show(show::Show),
    Drain(drain::Drain),
    Undrain(change::Undrain),
    Remove(change::Remove),
    Revoke(change::Revoke),
}

impl Forager {
    pub(crate) fn run(&self, global: &Global, console: &Console) -> anyhow::Result<Exit> {
        match &self.command {
            Command::Run(run) => run.run(global),
            Command::Reload(reload) => reload.run(console),
            Command::List(list) => connection::with(global, async |client| list.run(&client, console).await),
            Command::Show(show) => connection::with(global, async |client| show.run(&client, console).await),
            Command::Drain(drain) => connection::with(global, async |client| drain.run(&client, console).await),
            Command::Remove(remove) => connection::with(global, async |client| remove.run(&client, console).await),
            Command::Revoke(revoke) => connection::with(global, async |client| revoke.run(&client, console).await),
            Command::Undrain(undrain) => connection::with(global, async |client| undrain.run(&client, console).await),
        }
    }
}
