//! The readers of releases 0.1.0 and 0.1.1, which return the frozen graph types.

mod write;

use super::conditions::Conditions;
use super::errors::Errors;
use super::graph::{Bundle, compile, read_graph};
use super::{Format, NextTime, ReadOptions, ScheduleFile, Tree, expansion};
use crate::{Fault, Graph, GraphDefinition, Limits, Name, Schedule, Workflow};

/// Reads a graph: parses, expands, compiles and validates it. Does not check that the graph's tools exist.
///
/// Refuses `files`, `inputs` and `outputs`, which a [`Workflow`] cannot hold.
pub fn graph_with(bytes: &[u8], limits: &Limits, options: &ReadOptions) -> Result<Workflow, Vec<Fault>> {
    read_graph(bytes, limits, options).and_then(GraphDefinition::into_workflow)
}

/// Reads a graph in JSON or YAML, as [`graph_with`] does by default.
pub fn graph(bytes: &[u8], limits: &Limits) -> Result<Graph, Vec<Fault>> {
    graph_with(bytes, limits, &ReadOptions::default()).and_then(plain)
}

/// As [`graph`], but the graph gets this id, whether or not the document has one.
pub fn graph_with_id(bytes: &[u8], limits: &Limits, id: &Name) -> Result<Graph, Vec<Fault>> {
    graph_with(bytes, limits, &ReadOptions { id: Some(id.clone()), ..ReadOptions::default() }).and_then(plain)
}

/// Reads a graph in NDJSON: the graph without `nodes` on the first line, then one node with its `id` per line.
pub fn parse_ndjson_graph(bytes: &[u8], limits: &Limits) -> Result<Graph, Vec<Fault>> {
    graph_with(bytes, limits, &ReadOptions::new(Format::Ndjson)).and_then(plain)
}

/// Compiles and validates an already parsed graph, using the default value of each parameter.
pub fn graph_from_tree(tree: &Tree<'_>, limits: &Limits) -> Result<Graph, Vec<Fault>> {
    let (options, conditions) = (ReadOptions::default(), &Conditions::default());
    let (mut tree, mut errors) = (tree.clone(), Errors::default());
    if !expansion::apply(&mut tree, limits, &options, conditions, &mut errors) {
        return Err(errors.finish());
    }
    compile(&tree, limits, Bundle::Submitted(None), conditions, errors)
        .and_then(GraphDefinition::into_workflow)
        .and_then(plain)
}

/// Converts to a [`Graph`]. Fails if that would drop `for_each`, `when`, `requires`, `max_parallel` or a relative time.
fn plain(Workflow { graph, controls, constraints }: Workflow) -> Result<Graph, Vec<Fault>> {
    let (path, problem) = match controls.keys().chain(constraints.requires.keys()).next() {
        Some(node) => {
            (format!("nodes.{}", graph.nodes[node.0 as usize].id), "has for_each, when, requires or a relative time")
        }
        None if constraints.max_parallel.is_some() => ("max_parallel".to_owned(), "is not part of a plain graph"),
        None => return Ok(graph),
    };
    Err(vec![Fault { path, position: None, message: format!("{problem}; read this document with `graph_with`") }])
}

impl ScheduleFile<'_> {
    /// Returns the schedule and the graph of its next run, or all errors. Does not check that the graph's tools exist.
    ///
    /// If `options.id` is set, the file's id must be absent or equal to it. `options.params` override the file's
    /// `params`.
    pub fn check(
        &self,
        limits: &Limits,
        options: &ReadOptions,
        next_time: NextTime<'_>,
    ) -> Result<(Schedule, Workflow), Vec<Fault>> {
        let (schedule, graph) = self.compile(limits, options, next_time)?;
        let in_graph = |errors: Vec<Fault>| errors.into_iter().map(Self::in_graph).collect::<Vec<_>>();
        let workflow = schedule.to_workflow(graph, limits).map_err(in_graph)?;
        Ok((schedule, workflow))
    }
}
