//! Everything that is needed to run an attempt's program, which the gate and the test exchange.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use serde_json::json;

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct Launch {
    pub(super) command: Vec<String>,
    pub(super) environment: BTreeMap<String, String>,
    pub(super) cwd: PathBuf,
    /// A program's standard input, or a worker's request.
    pub(super) input: String,
    pub(super) is_worker: bool,
}

/// What the gate does next.
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Answer {
    Run(Launch),
    /// Another worker has run the attempt, and this is its reply.
    Reply(String),
}

#[derive(Default, Deserialize)]
struct Request {
    dir: Option<PathBuf>,
    env: BTreeMap<String, String>,
}

impl Launch {
    /// The name of the attempt's instance.
    pub(super) fn instance(&self) -> String {
        let index = self.variable("ANTFARM_ARRAY_INDEX").map(|index| format!("[{index}]"));
        self.variable("ANTFARM_NODE").unwrap_or_default() + &index.unwrap_or_default()
    }

    /// One of the attempt's own variables.
    pub(super) fn variable(&self, name: &str) -> Option<String> {
        if self.is_worker { self.request().env.remove(name) } else { self.environment.get(name).cloned() }
    }

    /// Changes one of the attempt's own variables that is a number.
    pub(super) fn change(&mut self, name: &str, change: impl FnOnce(u64) -> u64) {
        let Some(old) = self.variable(name).and_then(|text| text.parse::<u64>().ok()) else { return };
        let new = change(old).to_string();
        if self.is_worker {
            self.replace_field(name, &old.to_string(), &new);
        } else {
            self.environment.insert(name.to_owned(), new);
        }
    }

    pub(super) fn set_cwd(&mut self, cwd: PathBuf) {
        self.environment.insert("PWD".to_owned(), cwd.display().to_string());
        self.cwd = cwd;
    }

    /// The directory that a worker's request names.
    pub(super) fn request_dir(&self) -> Option<PathBuf> {
        self.is_worker.then(|| self.request().dir)?
    }

    pub(super) fn replace_request_dir(&mut self, old: &Path, new: &Path) {
        self.replace_field("dir", &old.to_string_lossy(), &new.to_string_lossy());
    }

    fn request(&self) -> Request {
        serde_json::from_str(&self.input).unwrap_or_default()
    }

    /// Edits the text, so that the arguments keep their digits and their order. They precede the other fields.
    fn replace_field(&mut self, name: &str, old: &str, new: &str) {
        let [old, new] = [old, new].map(|value| format!("{}:{}", json!(name), json!(value)));
        if let Some(at) = self.input.rfind(&old) {
            self.input.replace_range(at..at + old.len(), &new);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_change_of_a_request_leaves_its_arguments_alone() {
        let request = |dir: &str, fence: u64| {
            let args = r#"{"z":1.50,"dir":"/a","ANTFARM_FENCE":"7"}"#;
            format!(r#"{{"id":1,"args":{args},"dir":"{dir}","env":{{"ANTFARM_FENCE":"{fence}"}}}}"#)
        };
        let (command, environment, cwd) = Default::default();
        let mut launch = Launch { command, environment, cwd, input: request("/a", 7), is_worker: true };
        launch.change("ANTFARM_FENCE", |fence| 2 * fence);
        launch.replace_request_dir(Path::new("/a"), Path::new("/b"));
        assert_eq!(launch.input, request("/b", 14));
    }
}
