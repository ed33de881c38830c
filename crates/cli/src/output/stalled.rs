//! Tells a user who waits for a graph that it will not continue by itself.

use std::time::Duration;

use antfarm_client::api::{Obstacle, Reason};
use antfarm_client::views::{CountsView, ExplanationView, ObstacleView};
use antfarm_client::{Client, Page};
use tokio::sync::watch;
use tokio::time::timeout;

use crate::console::Console;

const INTERVAL: Duration = Duration::from_secs(2);

/// The first pauses between checks of a graph whose counts do not change, and the one that then repeats. All but the
/// first are longer than a new leader takes to fail a graph that can never fit, which is 6 s.
const FIRST_PAUSES: [Duration; 2] = [Duration::from_secs(5), Duration::from_secs(8)];
const LATER_PAUSE: Duration = Duration::from_secs(15);

/// Warns about a graph of `antfarm dev --exec` that waits for a forager which the cluster will never have.
///
/// Such a graph cannot always be refused at the start: a sub-graph's requests may come from results, and a condition may
/// skip the node. Two checks in a row must agree, because foragers may still be connecting.
pub(crate) async fn warn_of_missing_forager(client: &Client, graph: &str, console: &Console) -> ! {
    let mut before = None;
    loop {
        tokio::time::sleep(INTERVAL).await;
        let found = missing_forager(client, graph).await;
        if let Some(text) = found.as_ref().filter(|_| found == before) {
            console.notice(&format!("antfarm: warning: {text}"));
            std::future::pending::<!>().await;
        }
        before = found;
    }
}

async fn missing_forager(client: &Client, graph: &str) -> Option<String> {
    client.show_graph(graph).await.ok().filter(|it| it.nodes.ready > 0 && it.nodes.assigned + it.nodes.running == 0)?;
    let (node, why) = explain_first(client, graph, "ready").await?;
    let flags = [
        (Reason::NoForagerWithResources, "--resource or --foragers 1"),
        (Reason::NoForagerWithLabels, "--label"),
        (Reason::NoForagerWithSecrets, "--secret NAME=FILE"),
    ];
    let (_, flag) = flags.into_iter().find(|(reason, _)| *reason == why.reason())?;
    Some(format!("{graph}/{node} cannot start: {}; stop with Ctrl-C, and use {flag}", why.explanation))
}

/// Warns if a graph waits for room on the queens, or for a forager that takes no work, as with a full disk or a
/// quarantine. It keeps checking while the graph stands still, and does not repeat a warning.
pub(crate) async fn warn_of_holds(
    client: &Client,
    graph: &str,
    mut counts: watch::Receiver<CountsView>,
    console: &Console,
) -> ! {
    let (mut holds, mut checks) = (Holds::default(), 0);
    loop {
        match timeout(FIRST_PAUSES.get(checks).copied().unwrap_or(LATER_PAUSE), counts.changed()).await {
            Ok(Ok(())) => (checks, holds.short_in_term) = (0, None),
            Ok(Err(_)) => std::future::pending::<!>().await,
            Err(_) => checks += 1,
        }
        let nodes = *counts.borrow();
        if checks > 0
            && nodes.assigned + nodes.running == 0
            && let Some((node, why)) =
                explain_first(client, graph, if nodes.ready > 0 { "ready" } else { "waiting" }).await
            && let Ok(leader) = client.leader().await
            && holds.is_news(&why, leader.term)
        {
            let change = why.change.map_or_default(|change| format!("; {change}"));
            console.notice(&format!("antfarm: warning: {graph}/{node} waits: {}{change}", why.explanation));
        }
    }
}

/// What the checks of one graph have found.
#[derive(Default)]
struct Holds {
    /// The leader's term, if the previous check found a shortage on the queens.
    short_in_term: Option<u64>,
    /// The reason of the last warning, with the first forager's obstacle and its remedy.
    warned: Option<(Reason, Option<Obstacle>, Option<String>)>,
}

impl Holds {
    /// Whether an explanation by the leader of `term` deserves a warning.
    fn is_news(&mut self, why: &ExplanationView, term: u64) -> bool {
        let (reason, forager) = (why.reason(), why.foragers.first());
        let obstacle = forager.map(ObstacleView::obstacle);
        let before = std::mem::replace(&mut self.short_in_term, (reason == Reason::OutOfCapacity).then_some(term));
        // A shortage counts only once the same leader has had time to fail the graph, and has not.
        let is_held = (reason == Reason::OutOfCapacity && before == Some(term))
            || reason == Reason::NoForagerAvailable
            || (reason == Reason::PinNotMet && obstacle != Some(Obstacle::Full));
        // Only the remedy tells a full disk from a drain. That of a timed obstacle changes with the time.
        let remedy = forager.filter(|it| it.left_ms.is_none()).and(why.change.clone());
        let hold = (reason, obstacle, remedy);
        is_held && self.warned.replace(hold.clone()) != Some(hold)
    }
}

async fn explain_first(client: &Client, graph: &str, state: &str) -> Option<(String, ExplanationView)> {
    let first = Page { state: Some(state.to_owned()), limit: Some(1), after: None };
    let node = client.list_nodes(graph, None, &first).await.ok()?.nodes.pop()?.id;
    let why = client.explain(graph, &node).await.ok()?;
    Some((node, why))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn explanation(reason: &str, obstacle: Option<&str>, change: &str) -> ExplanationView {
        let foragers: Vec<_> = obstacle.iter().map(|obstacle| json!({"name": "f", "obstacle": obstacle})).collect();
        let view = json!({"id": "a", "state": "ready", "reason": reason, "explanation": "", "change": change, "foragers": foragers});
        serde_json::from_value(view).expect("it is an explanation")
    }

    #[test]
    fn a_shortage_is_reported_once_after_the_same_leader_has_named_it_twice() {
        let (mut holds, short) = (Holds::default(), explanation("out_of_capacity", None, "let attempts end"));
        assert_eq!([1, 2, 2, 2].map(|term| holds.is_news(&short, term)), [false, false, true, false]);
    }

    #[test]
    fn a_busy_pinned_forager_is_not_reported_and_hides_no_later_obstacle() {
        let mut holds = Holds::default();
        let checks =
            [("full", "wait"), ("draining", "undrain"), ("draining", "free space"), ("draining", "free space")];
        let news =
            checks.map(|(obstacle, change)| holds.is_news(&explanation("pin_not_met", Some(obstacle), change), 1));
        assert_eq!(news, [false, true, true, false]);
    }
}
