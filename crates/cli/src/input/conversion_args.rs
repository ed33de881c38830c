//! The options for converting a workflow file to a graph.

use antfarm_model::Name;
use anyhow::Context;
use clap::Args;
use serde_json::{Map, Value};

use crate::exit::Stop;
use crate::input::graph_file::Format;
use crate::input::wfformat::Conversion;

/// The built-in tool that simulates a task's runtime.
const SLEEP: &str = "sleep";

/// The help heading for these options.
const WORKFLOWS: &str = "Workflow conversion";

/// How a file becomes a graph.
#[derive(Debug, Args)]
pub(crate) struct ConversionArgs {
    /// Format of the input files
    #[arg(long, value_enum, default_value_t = Format::Auto, help_heading = WORKFLOWS)]
    pub(crate) format: Format,
    /// Factor applied to each workflow task's recorded runtime; 1 keeps it, 0 removes it
    #[arg(long, help_heading = WORKFLOWS, value_name = "FACTOR", default_value_t = Conversion::DEFAULT_TIME_SCALE, value_parser = factor)]
    time_scale: f64,
    /// Tool for every workflow task; it receives the runtime as the argument `ms`
    #[arg(long, help_heading = WORKFLOWS, value_name = "NAME", default_value = SLEEP)]
    tool: Name,
    /// Arguments for every workflow task, as a JSON object; they override `ms`
    #[arg(long, help_heading = WORKFLOWS, value_name = "JSON", default_value = "{}")]
    args: String,
}

impl ConversionArgs {
    /// Builds the workflow conversion settings from these options. `id`, if given, overrides the graph's id.
    pub(crate) fn conversion(&self, id: Option<&Name>) -> anyhow::Result<Conversion> {
        let args: Map<String, Value> = serde_json::from_str(&self.args).map_err(|why| {
            Stop::usage(format!("--args: {why}; write a JSON object, such as '{{\"path\": \"/tmp/ledger\"}}'"))
        })?;
        Ok(Conversion { id: id.cloned(), time_scale: self.time_scale, tool: self.tool.clone(), args })
    }
}

fn factor(text: &str) -> anyhow::Result<f64> {
    let factor: f64 = text.parse().context("write a number, such as 0.001")?;
    anyhow::ensure!(factor.is_finite() && factor >= 0.0, "the factor must not be negative");
    Ok(factor)
}
