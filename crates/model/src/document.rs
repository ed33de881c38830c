//! Parses untrusted documents into a bounded [`Tree`] with positions, and compiles the tree to checked values.
//!
//! ```text
//!  bytes ── json / yaml / ndjson ──► Tree ── expansion ──► Tree ── graph/ ──► Graph
//!                │                               │                   │
//!                └───────── Fault, Fault, … ◄────┴───────────────────┘      all of them, by path
//! ```
//!
//! Unlike typed deserialization, it reports all errors, not only the first. Every reader checks its limits on bytes,
//! values and depth before it allocates.

mod bare_tags;
mod bounds;
mod compat;
mod conditions;
mod duplicates;
mod errors;
mod expansion;
mod fields;
mod given_params;
mod graph;
mod includes;
mod json;
mod json_string;
#[doc(hidden)]
pub mod kept_text;
mod lint;
mod literal;
mod manifest;
mod ndjson;
mod options;
mod params;
mod path;
mod place;
mod quote;
mod read;
mod schedule;
mod schedule_file;
mod suggestion;
mod tool_limits;
mod tree;
mod written;
mod yaml;
mod yaml_merge;
mod yaml_scalar;

pub use bounds::{MAX_DEPTH, VALUES_PER_NODE, may_expand};
pub use compat::{graph, graph_from_tree, graph_with, graph_with_id, parse_ndjson_graph};
pub use errors::MAX_FAULTS;
#[doc(hidden)]
pub use given_params::{GIVEN_PARAMS_KEY, keep_params};
pub use graph::{
    MAX_RETRIES, declared_files, expand, read_child, read_graph, read_graph_with_warnings, replace_local_paths,
};
#[doc(hidden)]
pub use graph::{WorkChange, arguments_as_written, command_as_written};
pub use includes::{Includes, ReadFile};
pub use json_string::json_string;
pub use manifest::{BackoffDocument, ManifestDocument, disconnect_grace};
pub use options::{Format, ReadOptions};
pub use read::parse;
pub use schedule_file::{NextTime, ScheduleFile};
pub use suggestion::did_you_mean;
pub use tool_limits::{MAX_LIMIT, tool_limits};
pub use tree::{Key, Position, Tree, Value};
#[doc(hidden)]
pub use written::{Listed, WrittenNode, unknown_tools};

/// The JSON Schema (draft 7) of a graph document, for editors. It accepts some graphs that [`graph_with`] rejects.
pub const GRAPH_SCHEMA: &str = include_str!("../graph.schema.json");

/// The JSON Schema (draft 7) of a schedule file, which contains [`GRAPH_SCHEMA`].
pub fn schedule_schema() -> String {
    let parse = |text: &str| text.parse::<serde_json::Value>().expect("the schemas are JSON");
    let (mut schema, mut graph) = (parse(include_str!("../schedule.schema.json")), parse(GRAPH_SCHEMA));
    let fields = graph.as_object_mut().expect("a schema is an object");
    fields.remove("$schema");
    schema["definitions"] = fields.remove("definitions").expect("the graph schema has definitions");
    schema["definitions"]["graph"] = graph;
    format!("{schema:#}\n")
}
