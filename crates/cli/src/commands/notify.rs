//! `antfarm notify`: checks the receivers of notifications.

use clap::{Args, Subcommand};

use crate::cli::Global;
use crate::connection;
use crate::console::Console;
use crate::exit::{Exit, Stop};
use crate::table::Table;

/// Test the receivers of notifications
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../help/notify.txt"))]
pub(crate) struct Notify {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    Test(Test),
}

/// Send a test message to each receiver
///
/// The leader sends it to every `[[notify]]` table of its own configuration, whatever events the table selects.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../help/notify-test.txt"))]
struct Test;

impl Notify {
    pub(crate) fn run(&self, global: &Global, console: &Console) -> anyhow::Result<Exit> {
        let Command::Test(Test) = self.command;
        connection::with(global, async |client| {
            let test = client.test_notifications().await?;
            let test =
                test.ok_or_else(|| Stop::refused("the queens are older than 0.3.0, and send no notifications"))?;
            if test.receivers.is_empty() {
                let member = test.member;
                return Err(Stop::refused(format!("queen {member} leads, and its configuration has no [[notify]]")));
            }
            let mut table = Table::new(&["receiver", "result"]);
            for receiver in &test.receivers {
                table.row([receiver.name.clone(), receiver.error.clone().unwrap_or_else(|| "accepted".to_owned())]);
            }
            console.result(&test, || table.render())?;
            Ok(if test.receivers.iter().all(|receiver| receiver.error.is_none()) { Exit::Done } else { Exit::Failed })
        })
    }
}
