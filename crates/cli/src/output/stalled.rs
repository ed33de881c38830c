//! Tells a user who waits for a graph that it will not continue by itself.

use std::convert::Infallible;
use std::time::Duration;

use antfarm_client::api::Reason;
use antfarm_client::views::{CountsView, ExplanationView};
use antfarm_client::{Client, Page};
use tokio::sync::watch;
use tokio::time::timeout;

use crate::console::Console;

const INTERVAL: Duration = Duration::from_secs(2);

/// Longer than the leader takes to fail a graph that can never fit.
const STANDSTILL: Duration = Duration::from_secs(5);

/// Warns about a graph of `antfarm dev --exec` that waits for a forager which the cluster will never have.
///
/// Such a graph cannot always be refused at the start: a sub-graph's requests may come from results, and a condition may
/// skip the node. Two checks in a row must agree, because foragers may still be connecting.
pub(crate) async fn warn_of_missing_forager(client: &Client, graph: &str, console: &Console) -> Infallible {
    let mut before = None;
    loop {
        tokio::time::sleep(INTERVAL).await;
        let found = missing_forager(client, graph).await;
        if let Some(text) = found.as_ref().filter(|_| found == before) {
            console.notice(&format!("antfarm: warning: {text}"));
            return std::future::pending().await;
        }
        before = found;
    }
}

async fn missing_forager(client: &Client, graph: &str) -> Option<String> {
    client.graph(graph).await.ok().filter(|it| it.nodes.ready > 0 && it.nodes.assigned + it.nodes.running == 0)?;
    let (node, why) = explain_first(client, graph, "ready").await?;
    let flags =
        [(Reason::NoForagerWithResources, "--resource or --foragers 1"), (Reason::NoForagerWithLabels, "--label")];
    let (_, flag) = flags.into_iter().find(|(reason, _)| *reason == why.reason())?;
    Some(format!("{graph}/{node} cannot start: {}; stop with Ctrl-C, and use {flag}", why.explanation))
}

/// Warns if a graph waits for room on the queens, or for a forager that takes no work, as with a full disk or a
/// quarantine. It asks once whenever the graph has come to a standstill, and does not repeat a reason.
pub(crate) async fn warn_of_holds(
    client: &Client,
    graph: &str,
    mut counts: watch::Receiver<CountsView>,
    console: &Console,
) -> Infallible {
    let mut last_reason = None;
    loop {
        while let Ok(Ok(())) = timeout(STANDSTILL, counts.changed()).await {}
        let nodes = *counts.borrow();
        if nodes.assigned + nodes.running == 0
            && let Some((node, why)) =
                explain_first(client, graph, if nodes.ready > 0 { "ready" } else { "waiting" }).await
            && matches!(why.reason(), Reason::OutOfCapacity | Reason::NoForagerAvailable | Reason::PinNotMet)
            && last_reason.replace(why.reason()) != Some(why.reason())
        {
            let change = why.change.map(|change| format!("; {change}")).unwrap_or_default();
            console.notice(&format!("antfarm: warning: {graph}/{node} waits: {}{change}", why.explanation));
        }
        if counts.changed().await.is_err() {
            return std::future::pending().await;
        }
    }
}

async fn explain_first(client: &Client, graph: &str, state: &str) -> Option<(String, ExplanationView)> {
    let first = Page { state: Some(state.to_owned()), limit: Some(1), after: None };
    let node = client.nodes(graph, &first).await.ok()?.nodes.pop()?.id;
    let why = client.explain(graph, &node).await.ok()?;
    Some((node, why))
}
