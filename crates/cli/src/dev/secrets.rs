//! The option of `antfarm dev` that gives its foragers secrets.

use std::collections::BTreeMap;
use std::fmt::Display;

use antfarm_forager::Secrets;
use antfarm_model::SecretNames;
use antfarm_model::document::did_you_mean;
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
    if let Some((name, why)) = secrets.unreadable().next() {
        return Err(Stop::usage(format!(
            "--secret {name}: cannot use its file: {why}; after the = comes the path of a file that holds the value"
        )));
    }
    Ok(secrets)
}

/// Refuses a graph with a node that would wait forever for a secret.
pub(super) fn check_used(secrets: &Secrets, submission: &Submission) -> anyhow::Result<()> {
    let (given, mut refusal) = (secrets.names(), None);
    let mut check = |node: &dyn Display, used: &SecretNames| {
        if let Some(name) = used.as_slice().iter().find(|name| refusal.is_none() && !given.contains(name)) {
            let (file, meant) = (&submission.file, did_you_mean(name, given.as_slice().iter().map(String::as_str)));
            refusal = Some(format!("{file}: {node} uses the secret {name}; add --secret {name}=FILE{meant}"));
        }
    };
    for node in &submission.graph.nodes {
        check(&format_args!("the node {}", node.id), node.secrets());
        if let Some(graph) = node.sub_graph().filter(|graph| graph.needs_level_4) {
            graph.for_each_node(|inner| check(&format_args!("the sub-graph of {}", node.id), &inner.secrets()));
        }
    }
    refusal.map_or(Ok(()), |refusal| Err(Stop::usage(refusal)))
}
