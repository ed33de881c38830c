//! `antfarm forager undrain`, `remove` and `revoke`: the commands that change a forager's state at once.

use antfarm_client::Client;
use antfarm_client::views::Forager;
use antfarm_model::Name;
use clap::Args;
use serde_json::json;

use crate::console::Console;
use crate::exit::Exit;
use crate::table;

/// Resume assigning work to foragers
///
/// Also ends the quarantine of a forager that rejected too many attempts.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../../help/forager-undrain.txt"))]
pub(super) struct Undrain {
    /// Forager names
    #[arg(required = true, value_name = "NAME")]
    names: Vec<String>,
}

/// Remove a stopped or lost forager from the list
///
/// Otherwise a lost forager is listed for seven days. If it comes back, it registers as a new forager and is not drained.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../../help/forager-remove.txt"))]
pub(super) struct Remove {
    /// The forager
    name: String,
}

/// Permanently bar a forager name from the cluster
///
/// Use it when a host or its key is compromised or retired. Every queen closes the forager's sessions and refuses new
/// ones. Its attempts are handled as those of a lost forager once its lease has expired.
///
/// This cannot be undone: the host needs a certificate with another name to come back. The name need not be registered.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../../help/forager-revoke.txt"))]
pub(super) struct Revoke {
    /// The forager, as named in its certificate
    #[arg(value_parser = Name::new)]
    name: Name,
}

impl Revoke {
    pub(super) async fn run(&self, client: &Client, console: &Console) -> anyhow::Result<Exit> {
        let revoked = client.revoke_forager(self.name.as_str()).await?;
        console.result(&revoked, || format!("{} revoked\n", revoked.name))?;
        if client.show_forager(&revoked.name).await.is_err_and(|error| error.is_not_found()) {
            console.info("no forager of this name is registered; check the spelling with `antfarm forager list`");
        }
        Ok(Exit::Done)
    }
}

impl Remove {
    pub(super) async fn run(&self, client: &Client, console: &Console) -> anyhow::Result<Exit> {
        client.remove_forager(&self.name).await?;
        console.result(&json!({"removed": self.name}), || format!("{} removed\n", self.name))?;
        Ok(Exit::Done)
    }
}

impl Undrain {
    pub(super) async fn run(&self, client: &Client, console: &Console) -> anyhow::Result<Exit> {
        let mut foragers = Vec::new();
        for name in &self.names {
            foragers.push(client.undrain_forager(name).await?);
        }
        print(&foragers, console)
    }
}

pub(super) fn print(foragers: &[Forager], console: &Console) -> anyhow::Result<Exit> {
    let lines = || table::lines(foragers.iter().map(|forager| format!("{} {}", forager.name, forager.state)));
    console.result(&json!({"foragers": foragers}), lines)?;
    Ok(Exit::Done)
}
