//! `antfarm tool`: the manifests of a cluster.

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
use crate::table::{self, Table};
use crate::tools_file;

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
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../help/tool-list.txt"))]
struct List {}

/// Show a manifest
///
/// Shows the manifest that applies to newly submitted graphs.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../help/tool-show.txt"))]
struct Show {
    /// The tool
    name: String,
}

/// Declare tools, or change their manifests
///
/// The file (TOML) contains one manifest, or a [tools.NAME] table per tool as for `antfarm dev --tools`. Commands in it
/// are ignored. Graphs that are already submitted keep their original manifests.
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
    let mut tools = Vec::new();
    let mut page = Page::default();
    loop {
        let shown = client.tool_definitions(&page).await?;
        tools.extend(shown.tools);
        page.after = shown.next;
        if page.after.is_none() {
            break;
        }
    }
    let mut foragers = forager::all(client).await?;
    foragers.retain(|forager| {
        matches!(
            forager.state(),
            ForagerState::Ready | ForagerState::Draining | ForagerState::Suspect | ForagerState::Quarantined
        )
    });
    let mut table = Table::new(&["tool", "class", "effects", "timeout", "retries", "foragers"]);
    for ToolDefinition { manifest: tool, .. } in &tools {
        table.row([
            tool.name.clone(),
            tool.cost_class.to_string(),
            tool.effects.to_string(),
            tool.timeout.clone(),
            tool.retries.to_string(),
            foragers.iter().filter(|forager| forager.tools.contains(&tool.name)).count().to_string(),
        ]);
    }
    console.result(&json!({"tools": tools}), || table.render())?;
    Ok(Exit::Done)
}

fn summary(ToolDefinition { manifest: tool, disconnect_grace, .. }: &ToolDefinition) -> String {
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
    table::fields(&fields)
}

impl Apply {
    async fn run(&self, client: &Client, console: &Console) -> anyhow::Result<Exit> {
        let manifests = tools_file::read_manifests(&self.file)?;
        let mut applied = Vec::new();
        for tool in &manifests {
            applied.push(client.define_tool(&ToolDefinition::new(&tool.manifest, tool.disconnect_grace)).await?);
        }
        let lines = || table::lines(applied.iter().map(|tool| format!("{} declared", tool.manifest.name)));
        console.result(&json!({"tools": applied}), lines)?;
        let foragers = forager::all(client).await?;
        let is_nowhere = |tool: &&ManifestDocument| !foragers.iter().any(|forager| forager.tools.contains(&tool.name));
        let nowhere = applied.iter().map(|tool| &tool.manifest).filter(is_nowhere).map(|tool| {
            let name = &tool.name;
            if name == SHELL_TOOL {
                return "  no forager allows shell commands yet: set `allow_shell = true` on one".to_owned();
            }
            format!(
                "  no forager has {name} yet: add [tools.{name}] to a forager's configuration, or start one that has it"
            )
        });
        console.hint(&table::lines(nowhere));
        Ok(Exit::Done)
    }
}
