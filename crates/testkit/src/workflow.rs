//! Loads workflow files in WfCommons WfFormat 1.5, either generated or recorded from real runs.

mod generated;

use std::fs;
use std::path::{Path, PathBuf};

use serde::Deserialize;

/// A workflow's tasks and dependencies, parsed independently of the code in `antfarm submit`.
#[derive(Debug, Clone)]
pub struct Workflow {
    /// The path of the workflow file.
    pub path: PathBuf,
    /// The task ids.
    pub tasks: Vec<String>,
    /// The dependencies, as `(parent, child)` pairs.
    pub edges: Vec<(String, String)>,
}

#[derive(Deserialize)]
struct Document {
    workflow: Body,
}

#[derive(Deserialize)]
struct Body {
    specification: Specification,
}

#[derive(Deserialize)]
struct Specification {
    tasks: Vec<Task>,
}

#[derive(Deserialize)]
struct Task {
    id: String,
    parents: Vec<String>,
}

/// The recorded workflows in the directory `ANTFARM_WORKFLOWS`. Panics if the variable is not set.
pub fn workflows() -> Vec<Workflow> {
    let entries = fs::read_dir(folder()).expect("the folder of workflows can be read");
    let mut paths: Vec<PathBuf> = entries.filter_map(|entry| Some(entry.ok()?.path())).collect();
    paths.retain(|path| path.extension().is_some_and(|extension| extension == "json"));
    paths.sort();
    paths.iter().map(|path| Workflow::read(path)).collect()
}

impl Workflow {
    /// The recorded workflow in `file` in the directory `ANTFARM_WORKFLOWS`, if it exists. Panics if the variable is
    /// not set.
    pub fn named(file: &str) -> Option<Self> {
        let path = folder().join(file);
        path.is_file().then(|| Self::read(&path))
    }

    fn read(path: &Path) -> Self {
        let text = fs::read_to_string(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
        let document: Document =
            serde_json::from_str(&text).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
        let tasks = document.workflow.specification.tasks;
        let edges = tasks.iter().flat_map(|task| task.parents.iter().map(|parent| (parent.clone(), task.id.clone())));
        let edges = edges.collect();
        Self { path: path.to_owned(), tasks: tasks.into_iter().map(|task| task.id).collect(), edges }
    }

    /// The file name without its extension, which is also the graph id.
    pub fn name(&self) -> &str {
        self.path.file_stem().and_then(|stem| stem.to_str()).expect("the file has a name in UTF-8")
    }

    /// The workflow file's path as a string, for a command line.
    pub fn file(&self) -> &str {
        self.path.to_str().expect("the file has a path in UTF-8")
    }

    /// The ids of the workflow's tasks.
    pub fn nodes(&self) -> impl Iterator<Item = &str> {
        self.tasks.iter().map(String::as_str)
    }

    /// The dependencies, as `(parent, child)` pairs.
    pub fn links(&self) -> impl Iterator<Item = (&str, &str)> {
        self.edges.iter().map(|(parent, child)| (parent.as_str(), child.as_str()))
    }
}

fn folder() -> PathBuf {
    std::env::var_os("ANTFARM_WORKFLOWS").expect("set ANTFARM_WORKFLOWS to a directory of WfFormat files").into()
}
