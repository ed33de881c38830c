//! Builds the graph that one run of a schedule submits.

use std::borrow::Cow;
use std::collections::BTreeMap;

use super::conditions::Conditions;
use super::errors::Errors;
use super::{Format, Key, ReadOptions, Tree, Value, expansion, graph, read};
use crate::{Fault, FeatureLevel, FilePattern, GraphDefinition, Limits, Name, Schedule, ScheduledTime, WallTime};

/// Fields of a graph, of its `defaults` or of a node that Antfarm 0.1.1 does not know, apart from those for files.
const LEVEL_3_FIELDS: [&str; 13] = [
    "shell",
    "if",
    "graph",
    "optional",
    "approval",
    "backoff",
    "description",
    "on_cancel",
    "result",
    "resources",
    "effects",
    "cost_class",
    "persistent",
];

impl Schedule {
    /// The graph of one run, with this id and with values for [`Self::TIME_PARAMS`]. The caller sets its bundle.
    #[doc(hidden)]
    pub fn run_graph(&self, id: Name, time: ScheduledTime, limits: &Limits) -> Result<GraphDefinition, Vec<Fault>> {
        let mut reading = read::read(self.graph.as_bytes(), limits, Format::Detect).map_err(|error| vec![error])?;
        if !reading.is_faithful {
            return Err(reading.errors.finish());
        }
        reading.tags.refuse_in_conditions(&reading.tree, &mut reading.errors);
        compile_run(self, id, reading.tree, time, limits, reading.errors)
    }

    /// The schedule as one run sees it: with `params` in place of its own values. [`Self::run_graph`] checks their names
    /// and types.
    #[doc(hidden)]
    pub fn with_params(&self, params: &BTreeMap<String, String>, limits: &Limits) -> Result<Self, Vec<Fault>> {
        let refuse = |message| Err(vec![Fault { path: "params".to_owned(), position: None, message }]);
        if let Some(name) = Self::TIME_PARAMS.into_iter().find(|name| params.contains_key(*name)) {
            return refuse(format!("cannot set {name}, because each run sets it"));
        }
        let mut changed = self.clone();
        changed.params.extend(params.clone());
        if changed.params != self.params && changed.declared_files(limits)? != self.declared_files(limits)? {
            return refuse("cannot change the graph's `files`, because a schedule's files are packed once".to_owned());
        }
        Ok(changed)
    }

    /// The patterns of the graph's `files`, with the schedule's parameters substituted.
    #[doc(hidden)]
    pub fn declared_files(&self, limits: &Limits) -> Result<Vec<FilePattern>, Vec<Fault>> {
        let options = ReadOptions { params: self.params.clone(), ..ReadOptions::default() };
        graph::declared_files(self.graph.as_bytes(), limits, &options)
    }

    /// The feature level above 2 that a valid schedule's graph needs, with a field that needs it. The graph is stored as
    /// text, and an older leader would refuse every run.
    #[doc(hidden)]
    pub fn newest_field(&self, limits: &Limits) -> Option<(FeatureLevel, &'static str)> {
        let tree = read::parse(self.graph.as_bytes(), limits).ok()?;
        let time = ScheduledTime::utc(WallTime(0));
        let find = |map: &Tree<'_>| {
            let joins = map.field("when").is_some_and(|when| when.value == Value::String("none_failed".into()));
            LEVEL_3_FIELDS.into_iter().find(|name| map.field(name).is_some()).or(joins.then_some("when: none_failed"))
        };
        let in_nodes = |nodes: &Tree<'_>| match &nodes.value {
            Value::Map(entries) => entries.iter().find_map(|(_, node)| find(node)),
            Value::List(nodes) => nodes.iter().find_map(find),
            Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => None,
        };
        let found = expand_run(self, self.id.clone(), tree, time, limits, Errors::default(), |graph, _, _| {
            if let Some(field) = super::written::level_4_field(graph) {
                return Some((FeatureLevel::V4, field));
            }
            let field =
                find(graph).or_else(|| find(graph.field("defaults")?)).or_else(|| in_nodes(graph.field("nodes")?));
            Some((FeatureLevel::V3, field?))
        });
        found.ok()?
    }

    /// Checks that the schedule can run without a bundle.
    #[doc(hidden)]
    pub fn check_without_bundle(&self, limits: &Limits) -> Result<(), Vec<Fault>> {
        if self.declared_files(limits)?.is_empty() {
            return Ok(());
        }
        Err(vec![Fault { path: "graph.files".to_owned(), position: None, message: graph::no_bundle("schedule apply") }])
    }
}

/// Compiles the schedule's graph, `tree`, for one run. The graph may use the time parameters without declaring them.
pub(super) fn compile_run(
    schedule: &Schedule,
    id: Name,
    tree: Tree<'_>,
    time: ScheduledTime,
    limits: &Limits,
    errors: Errors,
) -> Result<GraphDefinition, Vec<Fault>> {
    let compile = |tree: &Tree<'_>, conditions: &Conditions, errors| {
        graph::compile(tree, limits, graph::Bundle::OfSchedule, conditions, errors)
    };
    expand_run(schedule, id, tree, time, limits, errors, compile)?
}

/// Inserts the parameters of one run into `tree`, and passes the result to `read`.
fn expand_run<T>(
    schedule: &Schedule,
    id: Name,
    tree: Tree<'_>,
    time: ScheduledTime,
    limits: &Limits,
    mut errors: Errors,
    read: impl FnOnce(&Tree<'_>, &Conditions, Errors) -> T,
) -> Result<T, Vec<Fault>> {
    let mut options = ReadOptions { id: Some(id), params: schedule.params.clone(), ..ReadOptions::default() };
    let (mut tree, conditions) = (tree, &Conditions::default());
    graph::files::refuse_time_params(&tree, &mut errors);
    for (name, value) in Schedule::TIME_PARAMS.into_iter().zip(time.params()) {
        if schedule.graph.contains(name) {
            declare(&mut tree, name);
            options.params.insert(name.to_owned(), value);
        }
    }
    if !expansion::apply(&mut tree, limits, &options, conditions, &mut errors) {
        return Err(errors.finish());
    }
    Ok(read(&tree, conditions, errors))
}

/// Declares a required string parameter, unless the graph declares that name.
fn declare(graph: &mut Tree<'_>, name: &'static str) {
    if let Some(params) = entry(graph, "params", Value::Map(Vec::new())) {
        entry(params, name, Value::Null);
    }
}

/// Returns the map entry `name`, inserting `default` if it is absent. Returns `None` if `tree` is not a map.
fn entry<'t, 'a>(tree: &'t mut Tree<'a>, name: &'static str, default: Value<'a>) -> Option<&'t mut Tree<'a>> {
    let position = tree.position;
    let Value::Map(entries) = &mut tree.value else { return None };
    let index = entries.iter().position(|(key, _)| key.text == name).unwrap_or_else(|| {
        entries.push((Key { text: Cow::Borrowed(name), position }, Tree { value: default, position }));
        entries.len() - 1
    });
    Some(&mut entries[index].1)
}
