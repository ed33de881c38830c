//! The option of `antfarm dev` that gives its foragers secrets.

use std::collections::BTreeMap;

use antfarm_forager::Secrets;
use anyhow::Context;

use crate::exit::Stop;
use crate::input::graph_file::Submission;

/// Reads the values of `--secret`. No message repeats one, because it may be the secret itself.
pub(super) fn parse(options: &[String]) -> anyhow::Result<Secrets> {
    let mut files = BTreeMap::new();
    for option in options {
        let Some((name, file)) = option.split_once('=').filter(|(_, file)| !file.is_empty()) else {
            return Err(Stop::usage("--secret: write it as NAME=FILE, such as DB_PASSWORD=./db-password"));
        };
        // A shell does not expand the tilde in this position.
        let at_home = file.strip_prefix("~/").and_then(|rest| Some(std::env::home_dir()?.join(rest)));
        let file = std::path::absolute(at_home.unwrap_or_else(|| file.into()));
        files.insert(name.to_owned(), file.context("--secret: cannot resolve the current directory")?);
    }
    let secrets = Secrets::try_from(files).map_err(|why| Stop::usage(format!("--secret: {why}")))?;
    if let Some(error) = secrets.errors().next() {
        let error = error.trim_start_matches("secrets.");
        return Err(Stop::usage(format!(
            "--secret {error}; after the = comes the path of a file that holds the value"
        )));
    }
    Ok(secrets)
}

/// Refuses a graph with a node that would wait forever for a secret.
pub(super) fn check_used(secrets: &Secrets, submission: &Submission) -> anyhow::Result<()> {
    for node in &submission.graph.nodes {
        if let Some(name) = node.secrets().as_slice().iter().find(|name| !secrets.names().contains(name)) {
            let (file, node) = (&submission.file, &node.id);
            return Err(Stop::usage(format!(
                "{file}: the node {node} uses the secret {name}; add --secret {name}=FILE"
            )));
        }
    }
    Ok(())
}
