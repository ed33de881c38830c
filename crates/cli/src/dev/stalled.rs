//! Reports a graph of `antfarm dev --exec` that waits for a forager which the cluster will never have.
//!
//! Such a graph cannot always be refused at the start: a sub-graph's requests may come from results, and a condition may
//! skip the node.

use std::convert::Infallible;
use std::time::Duration;

use antfarm_client::api::Reason;
use antfarm_client::{Client, Page};

use crate::console::Console;

const INTERVAL: Duration = Duration::from_secs(2);

/// Warns once. Two checks in a row must agree, because foragers may still be connecting.
pub(super) async fn warn(client: &Client, graph: &str, console: &Console) -> Infallible {
    let mut before = None;
    loop {
        tokio::time::sleep(INTERVAL).await;
        let found = obstacle(client, graph).await;
        if let Some(text) = found.as_ref().filter(|_| found == before) {
            console.notice(&format!("antfarm: warning: {text}"));
            return std::future::pending().await;
        }
        before = found;
    }
}

async fn obstacle(client: &Client, graph: &str) -> Option<String> {
    client.graph(graph).await.ok().filter(|it| it.nodes.ready > 0 && it.nodes.assigned + it.nodes.running == 0)?;
    let first = Page { state: Some("ready".to_owned()), limit: Some(1), after: None };
    let node = client.nodes(graph, &first).await.ok()?.nodes.pop()?.id;
    let why = client.explain(graph, &node).await.ok()?;
    let flags =
        [(Reason::NoForagerWithResources, "--resource or --foragers 1"), (Reason::NoForagerWithLabels, "--label")];
    let (_, flag) = flags.into_iter().find(|(reason, _)| *reason == why.reason())?;
    Some(format!("{graph}/{node} cannot start: {}; stop with Ctrl-C, and use {flag}", why.explanation))
}
