//! Warnings about inputs and outputs that are valid, but will probably fail the node or give wrong files.

use std::collections::{BTreeMap, BTreeSet};

use crate::document::Listed;
use crate::{Fault, FilePath, FilePattern, GraphDefinition, Manifest, NodeFiles};

/// How many paths of one graph are compared to find inputs that collide.
const MAX_COMPARED_PATHS: usize = 100_000;

/// How many paths of a bundle are compared with patterns, for all nodes together.
const MAX_BUNDLE_COMPARISONS: usize = 1_000_000;

impl GraphDefinition {
    /// Warns about each node whose `outputs` select one of the bundle's `paths`. That file would count as an output
    /// even if the program did not write it.
    #[doc(hidden)]
    pub fn bundle_warnings(&self, paths: &[FilePath]) -> Vec<Fault> {
        let (mut warnings, mut seen) = (Vec::new(), BTreeSet::new());
        let mut check = |node: &dyn Fn() -> String, outputs: &[FilePattern]| {
            for pattern in outputs.iter().filter(|pattern| pattern.as_str() != ".") {
                let has_room = warnings.len() < Self::MAX_WARNINGS && seen.len() * paths.len() < MAX_BUNDLE_COMPARISONS;
                if has_room
                    && seen.insert(pattern.clone())
                    && let Some(path) = paths.iter().find(|path| pattern.selects(path))
                {
                    let message = format!(
                        "{:?} is also in files, so it becomes an output even if the program does not write it; leave \
                         it out of files, or give the output another name",
                        path.as_str()
                    );
                    warnings.push(Fault { path: format!("{}.outputs", node()), position: None, message });
                }
            }
        };
        for node in &self.nodes {
            check(&|| format!("nodes.{}", node.id), node.outputs());
            if let Some(graph) = node.sub_graph().filter(|graph| graph.uses_store) {
                graph.for_each_node(|inner| {
                    check(&|| format!("nodes.{}.graph.{}", node.id, inner.path(Listed::ById)), &inner.outputs());
                });
            }
        }
        warnings
    }

    /// The warnings about the nodes' `inputs` and `outputs`.
    pub(crate) fn file_warnings(&self) -> impl Iterator<Item = Fault> {
        let (mut built_in, mut paths_left) = (None, MAX_COMPARED_PATHS);
        self.nodes.iter().filter_map(move |node| {
            let files = node.files.as_deref()?;
            let (field, message) =
                if built_in.get_or_insert_with(Manifest::built_in).iter().any(|tool| tool.name == node.tool) {
                    ("tool", format!("the built-in tool {} cannot use inputs or outputs; use run", node.tool))
                } else if let Some(message) = output_warning(files) {
                    ("outputs", message)
                } else {
                    ("inputs", self.collision(files, &mut paths_left)?)
                };
            Some(Fault { path: format!("nodes.{}.{field}", node.id), position: None, message })
        })
    }

    /// Finds two inputs that keep the same path. Directories merge, so only a name with an extension is reported.
    fn collision(&self, files: &NodeFiles, paths_left: &mut usize) -> Option<String> {
        let mut producers = BTreeMap::new();
        for input in files.inputs.iter().filter(|input| input.place.is_none()) {
            let Some(producer) = self.nodes.get(input.of.node.0 as usize).filter(|node| node.is_plain()) else {
                continue;
            };
            let outputs = producer.outputs().iter().filter(|pattern| input.path.is_none() && !pattern.is_glob());
            *paths_left = paths_left.checked_sub(producer.outputs().len())?;
            for path in outputs.map(FilePattern::as_str).chain(input.path.as_ref().map(FilePath::as_str)) {
                let has_extension = std::path::Path::new(path).extension().is_some();
                if let Some(other) = producers.insert(path, &producer.id).filter(|_| has_extension) {
                    return Some(format!(
                        "{other} and {0} both supply {path:?}, which fails the node if it is a file; give one a \
                         place, as in {{{0}: {0}}}",
                        producer.id
                    ));
                }
            }
        }
        None
    }
}

fn output_warning(files: &NodeFiles) -> Option<String> {
    match files.outputs.as_slice() {
        [only] if matches!(only.as_str(), "json" | "text" | "lines") => {
            Some(format!("names a file called {only}; for the format of the result, write output: {only}"))
        }
        outputs => {
            let pattern = outputs.iter().find(|pattern| pattern.as_str().contains('$'))?;
            Some(format!("variables in {:?} are not expanded; use a glob or a fixed name", pattern.as_str()))
        }
    }
}
