//! `antfarm graph results`: prints the results of a graph's nodes.

use antfarm_client::views::ResultView;
use antfarm_client::{Client, Page};
use clap::Args;
use serde::Serialize;

use crate::console::Console;
use crate::escape;
use crate::exit::Exit;
use crate::table;

/// Print the results of a graph, or of one of its nodes
///
/// Without a node, prints one line per instance that has a result. With a node, prints its result unchanged; the result
/// of an array node is a list ordered by index.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../../help/graph-results.txt"))]
pub(super) struct Results {
    /// The graph
    id: String,
    /// A node, or one instance of an array node
    node: Option<String>,
}

/// The `--json` output: all results of a graph.
#[derive(Debug, Serialize)]
struct Document<'a> {
    graph: &'a str,
    results: Vec<ResultView>,
}

impl Results {
    pub(super) async fn run(&self, client: &Client, console: &Console) -> anyhow::Result<Exit> {
        if let Some(node) = &self.node {
            let result = client.result_text(&self.id, node).await?;
            console.print_verbatim(&format!("{result}\n"))?;
            return Ok(Exit::Done);
        }
        let mut results = Vec::new();
        let mut is_empty = true;
        let mut page = Page::default();
        loop {
            let shown = client.results(&self.id, &page).await?;
            page.after = shown.next;
            is_empty &= shown.results.is_empty();
            if console.json() {
                results.extend(shown.results);
            } else {
                let lines = table::lines(
                    shown.results.iter().map(|one| format!("{}  {}", one.id, one_line(&one.result.to_string()))),
                );
                console.print(&lines)?;
                console.ensure_open()?;
            }
            if page.after.is_none() {
                break;
            }
        }
        if console.json() {
            console.result(&Document { graph: &self.id, results }, String::new)?;
        }
        if is_empty {
            let id = &self.id;
            console
                .hint(&format!("no node of {id} has a result; `antfarm graph show {id} --nodes` shows their states"));
        }
        Ok(Exit::Done)
    }
}

/// Removes line breaks and indentation. This cannot change a value, because JSON strings contain no raw line breaks.
fn one_line(json: &str) -> String {
    escape::flattened(&json.lines().map(str::trim_ascii).collect::<String>())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn indented_json_is_collapsed_to_one_line_without_changing_its_strings() {
        assert_eq!(one_line("{\r\n    \"a\": [\n\t\" x  y \",\n 1\n]\n}"), r#"{"a": [" x  y ",1]}"#);
    }
}
