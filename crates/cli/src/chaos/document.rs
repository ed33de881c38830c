//! Lists the nodes of the user's graph, and rewrites the graph for a trial.

use std::collections::BTreeMap;
use std::path::Path;

use antfarm_cli_support::cluster_dir::quoted;
use antfarm_model::document::{Key, Tree, Value};
use antfarm_model::{EffectClass, SHELL_TOOL};

use super::gate::Prefix;
use crate::input::tools_file::Tool;

/// A node as the document has it, in the graph or in a sub-graph.
#[derive(Debug, Clone)]
pub(super) struct Declared {
    /// The name of its instances, with `*` for the index of each child, as in `each.*.send`.
    pattern: String,
    pub(super) action: Action,
    pub(super) has_outputs: bool,
    /// Its `effects` as written.
    effects: Option<String>,
    is_bash: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Action {
    Run,
    Tool(String),
    Approval,
    Graph,
}

/// What replaces a node.
pub(super) struct Stub {
    /// JSON on one line.
    pub(super) result: String,
    /// The absolute path of a directory with its outputs.
    pub(super) files: Option<String>,
}

/// The changes for one trial. The maps are by [`Declared::name`].
pub(super) struct Changes<'a> {
    pub(super) id: &'a str,
    pub(super) gate: &'a Prefix,
    pub(super) stubs: &'a BTreeMap<String, Stub>,
    pub(super) timeouts: BTreeMap<String, String>,
}

impl Declared {
    /// The name without indexes, as in `each.send`.
    pub(super) fn name(&self) -> String {
        self.pattern.replace(".*", "")
    }

    /// Whether `instance`, such as `each.2.send[0]`, belongs to this node.
    pub(super) fn has(&self, instance: &str) -> bool {
        let name = instance.split_once('[').map_or(instance, |(name, _)| name);
        let fits = |(own, given): (&str, &str)| own == given || (own == "*" && given.parse::<u32>().is_ok());
        let (own, given) = (self.pattern.split('.'), name.split('.'));
        own.clone().count() == given.clone().count() && own.zip(given).all(fits)
    }

    /// Also true if that depends on the arguments of a sub-graph.
    pub(super) fn may_be_irrevocable(&self, tools: &[Tool]) -> bool {
        let is_irrevocable = |name: &str| {
            let mut named = tools.iter().filter(|tool| tool.manifest.name.as_str() == name || name.contains("{{"));
            named.any(|tool| tool.manifest.effects == EffectClass::Irrevocable)
        };
        match (&self.action, self.effects.as_deref()) {
            (Action::Run, Some(effects)) => !["pure", "idempotent", "guarded"].contains(&effects),
            (Action::Run, None) => is_irrevocable(SHELL_TOOL),
            (Action::Tool(name), _) => is_irrevocable(name),
            (Action::Approval | Action::Graph, _) => false,
        }
    }
}

/// Lists the nodes in the order of the document, without those inside a sub-graph that `is_stubbed`.
pub(super) fn nodes(graph: &mut Tree<'_>, is_stubbed: impl Fn(&str) -> bool) -> Vec<Declared> {
    let mut nodes = Vec::new();
    visit(graph, None, &mut |tree, node| {
        if is_stubbed(&node.name()) {
            remove(tree, &["graph"]);
        }
        nodes.push(node.clone());
    });
    nodes
}

pub(super) fn rewrite(graph: &mut Tree<'_>, changes: &Changes<'_>) {
    set(graph, "id", string(changes.id));
    visit(graph, None, &mut |tree, node| {
        if let Some(stub) = changes.stubs.get(&node.name()) {
            return replace(tree, stub);
        }
        if let Some(script) = text(tree, "run") {
            let shell: &[&str] =
                if node.is_bash { &["bash", "--norc", "-eo", "pipefail", "-c"] } else { &["/bin/sh", "-e", "-c"] };
            let is_worker = field(tree, "persistent").is_some_and(|it| it.value == Value::Bool(true));
            let command = changes.gate.before(shell.iter().copied().chain(["--", &script]), is_worker);
            set(tree, "run", string(&format!("exec {}", shell_words(&command))));
            set(tree, "shell", string("sh"));
            if is_worker {
                // An earlier trial's worker would remember what `--reset` has undone.
                set(tree, "fresh_workers", Value::Bool(true));
            }
        }
        if let Some(timeout) = changes.timeouts.get(&node.name()) {
            set(tree, "timeout", string(timeout));
        }
        // The local foragers have other names than those of the deployed cluster.
        if field(tree, "pin").is_some() {
            set(tree, "pin", string("forager-1"));
        }
    });
}

/// Joins words into a command for a POSIX shell.
pub(super) fn shell_words(words: &[String]) -> String {
    words.iter().map(|word| quoted(word)).collect::<Vec<_>>().join(" ")
}

/// A stub is a worker, because only a worker takes any `args`. Their references keep the node's dependencies.
fn replace(node: &mut Tree<'_>, Stub { result, files }: &Stub) {
    let copy = files.as_deref().map(|files| {
        let content = quoted(&Path::new(files).join(".").to_string_lossy());
        format!(r#"dir=${{request##*'"dir":"'}}; cp -RPp -- {content} "${{dir%%\"*}}""#)
    });
    let script = format!(
        r#"echo '{{"ready":true}}' >&4
while read -r request <&3; do
  {}
  id=${{request#*'"id":'}}
  printf '{{"id":%s,"result":%s}}\n' "${{id%%,*}}" {} >&4
done"#,
        copy.unwrap_or_default(),
        quoted(result)
    );
    remove(
        node,
        &["tool", "graph", "approval", "output", "pin", "requires", "resources", "secrets", "keep_on_failure"],
    );
    if files.is_some() && field(node, "outputs").is_none() {
        set(node, "outputs", string("*"));
    }
    for (name, value) in [("run", script.as_str()), ("shell", "sh"), ("effects", "pure")] {
        set(node, name, string(value));
    }
    for name in ["persistent", "attachments"] {
        set(node, name, Value::Bool(true));
    }
}

/// `parent` has the pattern of the sub-graph's prefix, and the shell that it inherits.
fn visit(graph: &mut Tree<'_>, parent: Option<&Declared>, act: &mut dyn FnMut(&mut Tree<'_>, &Declared)) {
    let shell = field(graph, "defaults").and_then(|defaults| text(defaults, "shell"));
    let is_bash = shell.map_or(parent.is_some_and(|it| it.is_bash), |shell| shell == "bash");
    let nodes: Vec<(String, &mut Tree<'_>)> = match field(graph, "nodes").map(|nodes| &mut nodes.value) {
        Some(Value::Map(entries)) => entries.iter_mut().map(|(key, node)| (key.text.to_string(), node)).collect(),
        Some(Value::List(items)) => items.iter_mut().filter_map(|node| Some((text(node, "id")?, node))).collect(),
        Some(Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_)) | None => Vec::new(),
    };
    for (id, tree) in nodes {
        let kinds = [("run", Action::Run), ("approval", Action::Approval), ("graph", Action::Graph)];
        let action = kinds.into_iter().find(|(name, _)| field(tree, name).is_some()).map(|(_, action)| action);
        let mut node = Declared {
            pattern: parent.map_or_else(|| id.clone(), |parent| format!("{}.{id}", parent.pattern)),
            action: action.unwrap_or_else(|| Action::Tool(text(tree, "tool").unwrap_or_default())),
            has_outputs: field(tree, "outputs").is_some(),
            effects: text(tree, "effects"),
            is_bash: text(tree, "shell").map_or(is_bash, |shell| shell == "bash"),
        };
        act(tree, &node);
        if ["for_each", "array"].into_iter().any(|name| field(tree, name).is_some()) {
            node.pattern += ".*";
        }
        if let Some(inner) = field(tree, "graph") {
            visit(inner, Some(&node), act);
        }
    }
}

fn field<'t, 'a>(map: &'t mut Tree<'a>, name: &str) -> Option<&'t mut Tree<'a>> {
    map.field_mut(name).filter(|it| it.value != Value::Null)
}

fn text(map: &mut Tree<'_>, name: &str) -> Option<String> {
    if let Value::String(text) | Value::Number(text) = &field(map, name)?.value { Some(text.to_string()) } else { None }
}

fn string(text: &str) -> Value<'static> {
    Value::String(text.to_owned().into())
}

fn set(map: &mut Tree<'_>, name: &'static str, value: Value<'static>) {
    remove(map, &[name]);
    let position = map.position;
    if let Value::Map(entries) = &mut map.value {
        entries.push((Key { text: name.into(), position }, Tree { value, position }));
    }
}

fn remove(map: &mut Tree<'_>, names: &[&str]) {
    if let Value::Map(entries) = &mut map.value {
        entries.retain(|(key, _)| !names.contains(&&*key.text));
    }
}
