//! What a run has produced, and how that differs from the clean runs.

use std::collections::{BTreeMap, BTreeSet};

use antfarm_client::api::ProblemType;
use antfarm_client::{Client, ClientError, Page};
use antfarm_model::{attachments_in, without_attachers};
use serde_json::{Value, json};

use crate::pages;
use crate::table::shortened;

/// How many differences of results a trial lists, and how many characters of a value.
const MAX_DIFFERENCES: usize = 5;
const MAX_VALUE_CHARS: usize = 80;

/// The values within one instance's result, and the digests of its outputs. Each key describes its part to the user.
type Parts = BTreeMap<String, String>;

#[derive(Debug, Default)]
pub(super) struct Observation {
    /// Why the graph did not succeed, and why the check failed.
    pub(super) failures: Vec<String>,
    /// The instances that succeeded. `None` unless the graph did.
    pub(super) instances: Option<BTreeMap<String, Parts>>,
}

/// The first clean run, and what has differed from it in the other clean runs.
pub(super) struct Reference {
    instances: BTreeMap<String, Parts>,
    /// Nodes with one of their parts, or with `None` if even their shape varies. All instances count as one.
    varying: BTreeSet<(String, Option<String>)>,
}

/// Reads the results and the digests of a graph that has succeeded.
pub(super) async fn read(client: &Client, graph: &str) -> Result<BTreeMap<String, Parts>, ClientError> {
    let all = Page { limit: Some(Page::MAX_LIMIT), ..Page::default() };
    let succeeded = Page { state: Some("succeeded".to_owned()), ..all.clone() };
    let nodes = async |page: &Page| client.list_nodes(graph, None, page).await.map(|list| (list.nodes, list.next));
    let nodes = pages::all(succeeded, nodes).await?;
    let with_outputs: BTreeSet<_> = nodes.iter().filter(|node| node.flow.has_outputs).map(|node| &node.id).collect();
    let results = async |page: &Page| client.results(graph, page).await.map(|list| (list.results, list.next));
    let mut instances = BTreeMap::new();
    for result in pages::all(all.clone(), results).await? {
        let (mut parts, text) = (Parts::new(), result.result.as_str());
        let value = serde_json::from_str(&without_attachers(text)).unwrap_or_else(|_| json!(text));
        add_values(&mut parts, "", &value);
        if with_outputs.contains(&result.id) || attachments_in(text).next().is_some() {
            let files =
                async |page: &Page| client.files(graph, &result.id, page).await.map(|list| (list.files, list.next));
            let files = match pages::all(all.clone(), files).await {
                // The result only passes on the attachment of another instance.
                Err(error) if error.is_problem(ProblemType::NotFound) || error.is_problem(ProblemType::Conflict) => {
                    Vec::new()
                }
                files => files?,
            };
            for file in files {
                let (first, rest) = file.path.split_at(file.path.find('/').unwrap_or(file.path.len()));
                let name =
                    format!("the output {}{rest}", without_attachers(&json!(first).to_string()).trim_matches('"'));
                let content = file.digest.map(|digest| format!("{} bytes with the digest {digest:.16}", file.bytes));
                parts.insert(name, content.or(file.target).unwrap_or(file.kind));
            }
        }
        instances.insert(result.id, parts);
    }
    Ok(instances)
}

fn add_values(parts: &mut Parts, pointer: &str, value: &Value) {
    let mut add = |key: &dyn std::fmt::Display, value| add_values(parts, &format!("{pointer}/{key}"), value);
    if let Some(items) = value.as_array().filter(|items| !items.is_empty()) {
        items.iter().enumerate().for_each(|(index, item)| add(&index, item));
    } else if let Some(fields) = value.as_object().filter(|fields| !fields.is_empty()) {
        fields.iter().for_each(|(key, field)| add(key, field));
    } else {
        let name = if pointer.is_empty() { "the result".to_owned() } else { format!("{pointer} in the result") };
        parts.insert(name, value.to_string());
    }
}

impl Reference {
    pub(super) fn new(first: Observation) -> Self {
        Self { instances: first.instances.unwrap_or_default(), varying: BTreeSet::new() }
    }

    /// From now on, ignores whatever differs in this clean run.
    pub(super) fn allow(&mut self, clean: &Observation, node_of: impl Fn(&str) -> String) {
        let changes = clean.instances.iter().flat_map(|instances| changes(&self.instances, instances));
        let varying = changes.map(|(instance, part, values)| {
            (node_of(instance), values.iter().all(Option::is_some).then(|| part.clone()))
        });
        self.varying.extend(varying.collect::<Vec<_>>());
    }

    /// Describes what is not compared.
    pub(super) fn varying(&self) -> Vec<String> {
        let describe = |(instance, part): &(String, Option<String>)| match part {
            Some(part) => format!("{part} of {instance}"),
            None => format!("everything of {instance}"),
        };
        self.varying.iter().map(describe).collect()
    }

    /// Describes what is wrong with a run. The nodes in `ignored` are not compared.
    pub(super) fn differences(
        &self,
        run: &Observation,
        ignored: &[String],
        node_of: impl Fn(&str) -> String,
    ) -> Vec<String> {
        let is_compared = |node: String, part: &String| {
            let varies = |part| self.varying.contains(&(node.clone(), part));
            !(ignored.contains(&node) || varies(None) || varies(Some(part.clone())))
        };
        let changes = run.instances.iter().flat_map(|instances| changes(&self.instances, instances));
        let mut changes = changes.filter(|(instance, part, _)| is_compared(node_of(instance), part));
        let mut lines = run.failures.clone();
        lines.extend(changes.by_ref().take(MAX_DIFFERENCES).map(|(instance, part, values)| {
            let [old, new] = values.map(|value| shortened(value.map_or("missing", String::as_str), MAX_VALUE_CHARS));
            format!("{part} of {instance} is {new} instead of {old}")
        }));
        let more = changes.count();
        lines.extend((more > 0).then(|| format!("{more} more results or outputs differ")));
        lines
    }
}

/// Each instance and part that differs, with its old and its new value.
fn changes<'a>(
    old: &'a BTreeMap<String, Parts>,
    new: &'a BTreeMap<String, Parts>,
) -> impl Iterator<Item = (&'a String, &'a String, [Option<&'a String>; 2])> {
    let parts = old.iter().chain(new).flat_map(|(instance, parts)| parts.keys().map(move |part| (instance, part)));
    let values = move |(instance, part)| {
        (instance, part, [old, new].map(|all| all.get::<String>(instance)?.get::<String>(part)))
    };
    parts.collect::<BTreeSet<_>>().into_iter().map(values).filter(|(_, _, [old, new])| old != new)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn observed(results: &Value) -> Observation {
        let instances = results.as_object().expect("a map").iter().map(|(instance, result)| {
            let mut parts = Parts::new();
            add_values(&mut parts, "", result);
            (instance.clone(), parts)
        });
        Observation { failures: Vec::new(), instances: Some(instances.collect()) }
    }

    #[test]
    fn a_part_that_varies_in_one_instance_is_compared_in_none_of_its_node() {
        let run = |first: u8, second: u8| observed(&json!({"each.0.pay[0]": first, "each.1.pay[0]": second}));
        let mut reference = Reference::new(run(1, 2));
        let node_of = |_: &str| "each.pay".to_owned();
        reference.allow(&run(3, 2), node_of);
        assert_eq!(reference.varying(), ["the result of each.pay"]);
        assert_eq!(reference.differences(&run(2, 1), &[], node_of), [""; 0]);
    }

    #[test]
    fn only_what_is_stable_in_clean_runs_is_compared() {
        let mut reference = Reference::new(observed(&json!({"a": {"at": 1, "rows": 3}, "b": [1], "c": 0})));
        reference.allow(&observed(&json!({"a": {"at": 2, "rows": 3}, "b": [1, 2], "c": 0})), str::to_owned);
        assert_eq!(reference.varying(), ["/at in the result of a", "everything of b"]);
        let run = observed(&json!({"a": {"at": 3, "rows": 6}, "b": []}));
        let rows = "/rows in the result of a is 6 instead of 3";
        assert_eq!(reference.differences(&run, &[], str::to_owned), [rows, "the result of c is missing instead of 0"]);
        assert_eq!(reference.differences(&run, &["c".to_owned()], str::to_owned), [rows]);
    }
}
