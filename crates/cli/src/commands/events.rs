//! `antfarm events`: prints a cluster's events in log order.

use std::time::Duration;

use antfarm_client::WatchedEvent;
use clap::Args;
use serde_json::Value;

use crate::cli::Global;
use crate::connection;
use crate::console::Console;
use crate::escape;
use crate::exit::{Exit, Stop};

/// Print events about graphs, nodes, schedules, foragers and the cluster
///
/// Events are printed in log order, each with its log index. A failover only pauses the stream.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../help/events.txt"))]
pub(crate) struct Events {
    /// Start after this log index; by default, print only new events
    #[arg(long, value_name = "INDEX")]
    since: Option<u64>,
    /// Keep printing new events instead of exiting after the existing ones
    #[arg(long)]
    follow: bool,
    /// Print only events about this graph
    #[arg(long, value_name = "ID")]
    graph: Option<String>,
}

/// Without `--follow`, the command ends when no event has arrived for this long.
const IDLE_TIMEOUT: Duration = Duration::from_millis(700);

impl Events {
    pub(crate) fn run(&self, global: &Global, console: &Console) -> anyhow::Result<Exit> {
        if self.since.is_none() && !self.follow {
            return Err(Stop::usage("specify --since INDEX for past events, or --follow for new ones"));
        }
        connection::with(global, async |client| {
            let mut events = client.events(self.since, self.graph.as_deref());
            loop {
                let event = if self.follow {
                    events.next().await?
                } else {
                    let Some(event) = events.next_unless_idle(IDLE_TIMEOUT).await? else { return Ok(Exit::Done) };
                    event
                };
                console.result(&event.document, || describe(&event))?;
                console.ensure_open()?;
            }
        })
    }
}

/// Formats an event as one line, such as `4711  node nightly/fan[3] running on forager-1`.
pub(crate) fn describe(WatchedEvent { index, document }: &WatchedEvent) -> String {
    let text = |field: &str| document.get(field).and_then(Value::as_str);
    let number = |field: &str| document.get(field).and_then(Value::as_u64);
    let mut words = vec![text("type").unwrap_or("event").replace('_', " ")];
    let name = match (text("graph"), text("node")) {
        (Some(graph), Some(node)) => Some(format!("{graph}/{node}{}", range(number("first"), number("count")))),
        (Some(graph), None) => Some(graph.to_owned()),
        (None, _) if text("schedule").is_some() => {
            let parts = ["schedule", "action", "time", "outcome"].into_iter().filter_map(text);
            Some(parts.collect::<Vec<_>>().join(" "))
        }
        (None, _) => {
            text("forager").or(text("tool")).or(text("drill")).or(text("token")).or(text("action")).map(str::to_owned)
        }
    };
    words.extend(name);
    words.extend(number("member").map(|member| member.to_string()));
    words.extend(text("state").map(str::to_owned));
    if text("graph").is_some() {
        words.extend(text("forager").map(|forager| format!("on {forager}")));
    }
    words.extend(text("reason").or(text("plan")).map(|reason| format!("({reason})")));
    words.extend(text("by").map(|by| format!("by {by}")));
    format!("{index:>10}  {}\n", escape::line(&words.join(" ")))
}

/// Formats a range of array indexes, such as `[3]` or `[3..=7]`.
fn range(first: Option<u64>, count: Option<u64>) -> String {
    match (first, count) {
        (Some(first), Some(1)) => format!("[{first}]"),
        (Some(first), Some(count)) => format!("[{first}..={}]", (first + count).saturating_sub(1)),
        (Some(_) | None, _) => String::new(),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn an_event_is_formatted_as_one_line() {
        let describe = |document| describe(&WatchedEvent { index: 4711, document });
        let node = json!({"index": 4711, "type": "node", "graph": "g", "node": "fan", "first": 3, "count": 2, "state": "running", "forager": "f"});
        assert_eq!(describe(node), "      4711  node g/fan[3..=4] running on f\n");
        let rejected =
            json!({"type": "rejected", "graph": "g", "node": "a", "forager": "f", "fence": 7, "reason": "no_slot"});
        assert_eq!(describe(rejected), "      4711  rejected g/a on f (no_slot)\n");
        let removed = json!({"type": "cluster", "action": "member_removed", "member": 3, "by": "ops"});
        assert_eq!(describe(removed), "      4711  cluster member_removed 3 by ops\n");
        assert_eq!(describe(json!({"type": "graph_removed", "graph": "g"})), "      4711  graph removed g\n");
        assert_eq!(
            describe(json!({"type": "forager", "forager": "f", "state": "lost"})),
            "      4711  forager f lost\n"
        );
    }
}
