//! Connects commands to a cluster, and explains the failure if none is reachable.

use std::pin::pin;
use std::time::Duration;

use antfarm_client::{Client, ClientError, ConnectError, ConnectOptions};
use tokio::time::timeout;

use crate::Global;
use crate::console::Console;
use crate::exit::{Exit, Stop};
use crate::runtime;

/// How long to wait for a first response before printing a notice.
const NOTICE_DELAY: Duration = Duration::from_secs(1);

/// Creates a client from the global options and runs `command` with it. Prints a notice if no queen responds at first.
pub fn with(global: &Global, command: impl AsyncFnOnce(Client) -> anyhow::Result<Exit>) -> anyhow::Result<Exit> {
    runtime::block_on(async {
        let client = client(global, &global.server)?;
        let mut end = pin!(command(client.clone()));
        if let Ok(end) = timeout(NOTICE_DELAY, &mut end).await {
            return end.map_err(|error| no_cluster(error, &client));
        }
        if !client.has_answered() {
            let text = format!("no response yet from {}; retrying for {}", queens(&client), global.timeout);
            Console::new(global.json, global.quiet).info(&text);
        }
        end.await.map_err(|error| no_cluster(error, &client))
    })
}

/// A client for `servers`. Addresses without a scheme use TLS if a CA is given.
pub fn client(global: &Global, servers: &[String]) -> anyhow::Result<Client> {
    let mut options = ConnectOptions::new(servers);
    (options.token, options.ca, options.timeout) = (global.token.clone(), global.ca.clone(), global.timeout.to_std());
    options.connect().map_err(|error| {
        if let ConnectError::Server(error) = error { error.into() } else { Stop::usage(format!("--ca: {error}")) }
    })
}

/// If no queen responded at all, replaces a "no leader" error with advice to start a cluster or select another.
fn no_cluster(error: anyhow::Error, client: &Client) -> anyhow::Error {
    match error.downcast_ref::<ClientError>() {
        Some(ClientError::NoLeader(why)) if !client.has_answered() => Stop::unknown(format!(
            "no queen is reachable at {}, and nothing was changed ({why}): is the cluster running? `antfarm dev` \
             starts a local one; --server or ANTFARM_SERVER selects another",
            queens(client)
        )),
        _ => error,
    }
}

fn queens(client: &Client) -> String {
    client.servers().join(", ")
}
