//! `antfarm tool`: lists, shows, applies and deletes the cluster's tool manifests.

use std::path::PathBuf;

use antfarm_client::api::ForagerState;
use antfarm_client::views::ToolDefinition;
use antfarm_client::{Client, Page};
use antfarm_model::SHELL_TOOL;
use antfarm_model::document::ManifestDocument;
use clap::{Args, Subcommand};
use serde_json::json;

use crate::cli::Global;
use crate::commands::forager;
use crate::connection;
use crate::console::Console;
use crate::exit::Exit;
use crate::input::tools_file;
use crate::output::resources;
use crate::output::words::or_dash;
use crate::pages;
use crate::table::{self, Table};

/// Inspect and change tool manifests
///
/// A manifest declares a tool's cost class and whether it is safe to repeat. Commands are configured on the foragers: a
/// node is assigned only to a forager that has a command for its tool.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../help/tool.txt"))]
pub(crate) struct Tool {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    List(List),
    Show(Show),
    Apply(Apply),
    Delete(Delete),
}

/// List manifests
///
/// Shows each tool's cost class, effect class and number of running foragers. Nodes wait if no forager has their tool.
/// If any tool has limits, it also shows them and how many attempts are open.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../help/tool-list.txt"))]
struct List {}

/// Show a manifest
///
/// Shows the manifest that applies to newly submitted graphs and, if it has limits, how many attempts are open.
/// For a program, it also shows the CPU time and the peak memory of its attempts.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../help/tool-show.txt"))]
struct Show {
    /// The tool
    name: String,
}

/// Declare tools, or change their manifests
///
/// The file (TOML) contains one manifest, or a [tools.NAME] table per tool as for `antfarm dev --tools`. Commands in it
/// are ignored. Graphs that are already submitted keep their original manifests. Only the limits (max_concurrent, rate
/// and burst) apply to them at once; a manifest without limits removes them.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../help/tool-apply.txt"))]
struct Apply {
    /// The manifests
    file: PathBuf,
}

/// Delete a manifest; refused while a graph uses it
///
/// New graphs that use the tool are then refused.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../help/tool-delete.txt"))]
struct Delete {
    /// The tool
    name: String,
}

impl Tool {
    pub(crate) fn run(&self, global: &Global, console: &Console) -> anyhow::Result<Exit> {
        connection::with(global, async |client| match &self.command {
            Command::List(List {}) => list(&client, console).await,
            Command::Show(show) => {
                let tool = client.tool_definition(&show.name).await?;
                console.result(&tool, || summary(&tool))?;
                Ok(Exit::Done)
            }
            Command::Apply(apply) => apply.run(&client, console).await,
            Command::Delete(delete) => {
                client.delete_tool(&delete.name).await?;
                console.result(&json!({"deleted": delete.name}), || format!("{} withdrawn\n", delete.name))?;
                Ok(Exit::Done)
            }
        })
    }
}

async fn list(client: &Client, console: &Console) -> anyhow::Result<Exit> {
    let fetch = async |page: &Page| client.tool_definitions(page).await.map(|list| (list.tools, list.next));
    let tools = pages::all(Page::default(), fetch).await?;
    let mut foragers = forager::all(client).await?;
    foragers.retain(|forager| {
        matches!(
            forager.state(),
            ForagerState::Ready | ForagerState::Draining | ForagerState::Suspect | ForagerState::Quarantined
        )
    });
    let columns = ["tool", "class", "effects", "timeout", "retries", "foragers", "open", "rate"];
    let has_limits = tools.iter().any(|tool| tool.max_concurrent.is_some() || tool.rate.is_some());
    let columns = &columns[..columns.len() - if has_limits { 0 } else { 2 }];
    let mut table = Table::new(columns);
    for definition @ ToolDefinition { manifest: tool, .. } in &tools {
        let row = [
            tool.name.clone(),
            tool.cost_class.to_string(),
            tool.effects.to_string(),
            tool.timeout.clone(),
            tool.retries.to_string(),
            foragers.iter().filter(|forager| forager.tools.contains(&tool.name)).count().to_string(),
            or_dash(open_attempts(definition)),
            or_dash(rate(definition)),
        ];
        table.row(row.into_iter().take(columns.len()));
    }
    console.result(&json!({"tools": tools}), || table.render())?;
    Ok(Exit::Done)
}

/// Formats a tool's number of open attempts: `3`, or `3 of 4` if it has `max_concurrent`.
fn open_attempts(tool: &ToolDefinition) -> Option<String> {
    let open = tool.open_attempts?;
    Some(tool.max_concurrent.map_or_else(|| open.to_string(), |most| format!("{open} of {most}")))
}

fn rate(tool: &ToolDefinition) -> Option<String> {
    let rate = tool.rate.as_ref()?;
    Some(tool.burst.map_or_else(|| rate.clone(), |burst| format!("{rate}, burst {burst}")))
}

fn summary(definition: &ToolDefinition) -> String {
    let ToolDefinition { manifest: tool, disconnect_grace, max_concurrent, open_attempts, .. } = definition;
    let backoff = &tool.backoff;
    let mut fields = vec![
        ("tool", tool.name.clone()),
        ("cost class", tool.cost_class.to_string()),
        ("effects", tool.effects.to_string()),
        ("timeout", tool.timeout.clone()),
        ("retries", tool.retries.to_string()),
        (
            "back-off",
            format!("from {} to {}, each {} % of the last", backoff.initial, backoff.max, backoff.factor_percent),
        ),
    ];
    fields.extend(disconnect_grace.clone().map(|grace| ("disconnect grace", grace)));
    fields.extend(max_concurrent.map(|most| ("max concurrent", most.to_string())));
    fields.extend(rate(definition).map(|rate| ("rate", rate)));
    fields.extend(open_attempts.map(|open| ("open attempts", open.to_string())));
    fields.extend((!definition.resources.is_empty()).then(|| ("resources", definition.resources.to_string())));
    fields.extend(definition.usage.iter().flat_map(resources::usage_rows));
    table::fields(&fields)
}

impl Apply {
    async fn run(&self, client: &Client, console: &Console) -> anyhow::Result<Exit> {
        let manifests = tools_file::read_manifests(&self.file)?;
        let mut applied = Vec::new();
        for tool in &manifests {
            applied.push(client.define_tool(&tool.definition()).await?);
        }
        let lines = || table::lines(applied.iter().map(|tool| format!("declared the tool {}", tool.manifest.name)));
        console.result(&json!({"tools": applied}), lines)?;
        let foragers = forager::all(client).await?;
        let has_no_forager =
            |tool: &&ManifestDocument| !foragers.iter().any(|forager| forager.tools.contains(&tool.name));
        let warnings = applied.iter().map(|tool| &tool.manifest).filter(has_no_forager).map(|tool| {
            let name = &tool.name;
            if name == SHELL_TOOL {
                return "  no forager allows shell commands yet: set `allow_shell = true` on one".to_owned();
            }
            format!(
                "  no forager has {name} yet: add [tools.{name}] to a forager's configuration, or start one that has it"
            )
        });
        console.hint(&table::lines(warnings));
        Ok(Exit::Done)
    }
}
