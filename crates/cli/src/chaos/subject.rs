//! The graph under test, with the options that say how to run and to judge it.

use std::collections::BTreeMap;
use std::path::PathBuf;

use antfarm_client::views::JsonText;
use antfarm_model::document::did_you_mean;
use clap::Args;

use super::document::{self, Action, Declared, Stub};
use crate::dev::ClusterArgs;
use crate::escape;
use crate::exit::Stop;
use crate::input::graph_file::Submission;
use crate::input::run_args::ParamArgs;
use crate::input::source::Source;
use crate::input::tools_file::Tool;

#[derive(Debug, Args)]
pub(super) struct SubjectArgs {
    /// The graph, in YAML or JSON
    #[arg(value_name = "FILE")]
    file: PathBuf,
    /// Shell command that restores the outside world before each run
    #[arg(long, value_name = "COMMAND")]
    reset: Option<String>,
    /// Shell command that examines the outside world after each run, and exits with 0 if it is right
    #[arg(long, value_name = "COMMAND")]
    check: Option<String>,
    /// Run the irrevocable nodes too, once in each run
    #[arg(long)]
    allow_irrevocable: bool,
    /// Replace a node by a fixed result, which is JSON and null by default. Repeatable
    #[arg(long, value_name = "NODE[=RESULT]")]
    stub: Vec<String>,
    /// Replace a node, and take its outputs from a directory. Repeatable
    #[arg(long, value_name = "NODE=DIR")]
    stub_files: Vec<String>,
    /// Approve a node in each run, with a JSON value that is true by default. Repeatable
    #[arg(long, value_name = "NODE[=VALUE]")]
    approve: Vec<String>,
    /// Reject a node in each run. Repeatable
    #[arg(long, value_name = "NODE")]
    reject: Vec<String>,
    /// Do not compare a node's results and outputs, such as a count of new rows. Repeatable
    #[arg(long, value_name = "NODE")]
    ignore: Vec<String>,
    #[command(flatten)]
    params: ParamArgs,
}

pub(super) struct Subject {
    pub(super) submission: Submission,
    pub(super) nodes: Vec<Declared>,
    pub(super) reset: Option<String>,
    pub(super) check: Option<String>,
    pub(super) stubs: BTreeMap<String, Stub>,
    /// The value for each approval, or `None` to reject it.
    pub(super) answers: BTreeMap<String, Option<JsonText>>,
    pub(super) ignored: Vec<String>,
    /// The irrevocable nodes that will run.
    pub(super) irrevocable: Vec<String>,
}

impl SubjectArgs {
    /// Reads the graph, and refuses it if a node must not run or could not end.
    pub(super) fn read(&self, cluster: &ClusterArgs, tools: &[Tool]) -> anyhow::Result<Subject> {
        let mut submission =
            Submission::of_source(&self.file, Source::read(&self.file)?, self.params.options(&self.file)?)?;
        let (stubs, answers) = (self.stubs()?, self.answers()?);
        let nodes = submission.tree().map(|mut tree| document::nodes(&mut tree, |name| stubs.contains_key(name)));
        let (nodes, file) = (nodes.unwrap_or_default(), &submission.file);
        let names: Vec<_> = nodes.iter().map(Declared::name).collect();
        if let Some(name) = stubs.keys().chain(answers.keys()).chain(&self.ignore).find(|name| !names.contains(name)) {
            let meant = did_you_mean(name, names.iter().map(String::as_str));
            return Err(Stop::usage(format!("{file} has no node {name:?}{meant}")));
        }
        let mut irrevocable = Vec::new();
        for (node, name) in nodes.iter().zip(names) {
            let (stub, is_approval) = (stubs.get(&name), node.action == Action::Approval);
            let problem = if let Some(stub) = stub {
                (node.has_outputs && stub.files.is_none()).then(|| format!("has outputs; add --stub-files {name}=DIR"))
            } else if is_approval != answers.contains_key(&name) {
                let advice = format!("waits for an answer; add --approve {name} or --reject {name}");
                Some(if is_approval { advice } else { "is not an approval".to_owned() })
            } else if node.may_be_irrevocable(tools) {
                irrevocable.push(name.clone());
                (!self.allow_irrevocable).then(|| {
                    format!("is irrevocable, and would run many times; add --stub {name}, or --allow-irrevocable if that is safe")
                })
            } else {
                None
            };
            problem.map_or(Ok(()), |problem| Err(Stop::usage(format!("{file}: the node {name} {problem}"))))?;
            if stub.is_none() && node.action == Action::Run {
                cluster.check_shell(file, &name)?;
            }
        }
        // A stub needs no label and no secret.
        for node in submission.graph.nodes.iter_mut().filter(|node| stubs.contains_key(node.id.as_str())) {
            (node.requires, node.options) = (None, None);
        }
        let (reset, check, ignored) = (self.reset.clone(), self.check.clone(), self.ignore.clone());
        Ok(Subject { submission, nodes, reset, check, stubs, answers, ignored, irrevocable })
    }

    fn stubs(&self) -> anyhow::Result<BTreeMap<String, Stub>> {
        let mut stubs = BTreeMap::new();
        for option in &self.stub {
            let (node, result) = with_json("--stub", option, "null")?;
            stubs.insert(node, Stub { result: escape::flattened(result.as_str()), files: None });
        }
        for option in &self.stub_files {
            let (node, dir) =
                option.split_once('=').ok_or_else(|| Stop::usage("--stub-files: write it as NODE=DIR"))?;
            let found = std::fs::canonicalize(dir).ok().filter(|path| path.is_dir());
            let found = found.ok_or_else(|| Stop::usage(format!("--stub-files: {dir} is not a directory")))?;
            let stub = stubs.entry(node.to_owned()).or_insert_with(|| Stub { result: "null".to_owned(), files: None });
            stub.files = Some(found.display().to_string());
        }
        Ok(stubs)
    }

    fn answers(&self) -> anyhow::Result<BTreeMap<String, Option<JsonText>>> {
        let approved = self.approve.iter().map(|option| with_json("--approve", option, "true"));
        let rejected = self.reject.iter().map(|node| Ok((node.clone(), None)));
        approved.map(|answer| answer.map(|(node, value)| (node, Some(value)))).chain(rejected).collect()
    }
}

impl Subject {
    /// The node that an instance belongs to.
    pub(super) fn node_of(&self, instance: &str) -> Option<&Declared> {
        self.nodes.iter().find(|node| node.has(instance))
    }

    /// The name of that node, as in `each.send` for `each.2.send[0]`.
    pub(super) fn node_name(&self, instance: &str) -> String {
        self.node_of(instance).map_or_else(|| instance.to_owned(), Declared::name)
    }
}

fn with_json(flag: &str, option: &str, default: &str) -> anyhow::Result<(String, JsonText)> {
    let (node, text) = option.split_once('=').unwrap_or((option, default));
    let invalid =
        |why| Stop::usage(format!("{flag} {node}: the value is not JSON ({why}); write text as '{node}=\"text\"'"));
    Ok((node.to_owned(), serde_json::from_str(text).map_err(invalid)?))
}
