//! Warnings about inputs and outputs that are valid, but will probably fail the node.

use std::collections::BTreeMap;

use crate::{Fault, FilePath, FilePattern, GraphDefinition, Manifest, NodeFiles};

/// How many paths of one graph are compared to find inputs that collide.
const MAX_COMPARED_PATHS: usize = 100_000;

impl GraphDefinition {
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
