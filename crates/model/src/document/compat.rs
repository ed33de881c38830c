//! The readers of releases 0.1.0 and 0.1.1, which return the frozen graph types.

mod write;

use super::errors::Errors;
use super::graph::{compile, read_graph};
use super::{Format, NextTime, ReadOptions, ScheduleFile, Tree, expansion};
use crate::{Fault, Graph, Limits, Name, Schedule, Workflow};

/// Reads a graph: parses, expands, compiles and checks it. It does not check that the tools exist.
pub fn graph_with(bytes: &[u8], limits: &Limits, options: &ReadOptions) -> Result<Workflow, Vec<Fault>> {
    read_graph(bytes, limits, options).map(Workflow::from)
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

/// Compiles and checks a graph that was parsed. Parameters have their defaults.
pub fn graph_from_tree(tree: &Tree<'_>, limits: &Limits) -> Result<Graph, Vec<Fault>> {
    let options = ReadOptions::default();
    let (mut tree, mut errors) = (tree.clone(), Errors::default());
    if !expansion::apply(&mut tree, limits, &options, &mut errors) {
        return Err(errors.finish());
    }
    compile(&tree, limits, errors).map(Workflow::from).and_then(plain)
}

/// Refuses what a [`Graph`] cannot express, instead of dropping it.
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
    /// Returns the schedule and the graph of its next run, or all errors. It does not check that the tools exist.
    ///
    /// The file may omit `options.id` but not differ from it. `options.params` override the file's.
    pub fn check(
        &self,
        limits: &Limits,
        options: &ReadOptions,
        next_time: NextTime<'_>,
    ) -> Result<(Schedule, Workflow), Vec<Fault>> {
        self.compile(limits, options, next_time).map(|(schedule, graph)| (schedule, graph.into()))
    }
}
