//! Warns about a `run` command that can succeed without doing what it appears to do.

use std::collections::{BTreeMap, BTreeSet};

use super::keys_of;
use super::scope::NodeScope;
use super::script::{Command, Script, is_name_char};
use crate::MAX_ARGUMENT_BYTES;
use crate::document::Tree;
use crate::document::graph::run::is_plain_run;
use crate::document::quote::quote;

/// Programs that read no input, so that their status rarely matters.
const GENERATORS: [&str; 9] = ["echo", "printf", "yes", "seq", "date", "env", "hostname", "uname", "pwd"];

/// Programs that accept any text from a pipe.
const FILTERS: [&str; 13] =
    ["tr", "sort", "uniq", "cut", "wc", "head", "tail", "sed", "grep", "cksum", "md5sum", "sha1sum", "sha256sum"];

/// Variables that a command usually has without `args`.
const USUAL_VARIABLES: [&str; 9] = ["HOME", "PATH", "PWD", "USER", "LANG", "TMPDIR", "TZ", "HOSTNAME", "SHELL"];

/// The warnings about `text`, which is the `run` of `node`.
pub(super) fn warnings(text: &str, node: &Tree<'_>, scope: &NodeScope<'_, '_>) -> Vec<String> {
    let script = if text.len() <= MAX_ARGUMENT_BYTES { Script::parse(text) } else { None };
    let Some(script) = script else { return Vec::new() };
    // An author who names the shell has chosen its behavior.
    let about_sh = match node.field("shell").or(scope.graph.default_shell) {
        Some(_) => None,
        None => interpreter_line(text).or_else(|| bash_syntax(&script)).or_else(|| hidden_failure(&script)),
    };
    [about_sh, background(&script), unset_variable(text, &script, node, scope)].into_iter().flatten().collect()
}

/// Warns about a variable in `args` whose value expects a shell to expand it.
pub(super) fn unexpanded(name: &str, value: &str) -> Option<String> {
    let is_variable = |start: &&str| {
        let used = start.strip_prefix('$').map(|used| used.trim_matches(['{', '}']));
        used.is_some_and(|used| used == name || USUAL_VARIABLES.contains(&used))
    };
    let mut starts = value.split(':').filter_map(|path| path.split('/').next());
    let found = if value.starts_with("~/") { "~" } else { starts.find(is_variable)? };
    Some(format!("{} is not expanded in args; write the full value, or export the variable in run", quote(found)))
}

/// Warns about a variable in `args` whose value refers to one of the node's secrets.
pub(super) fn unexpanded_secret(name: &str, value: &str, is_secret: impl Fn(&str) -> bool) -> Option<String> {
    let after = ["$", "secrets."].into_iter().flat_map(|mark| value.split(mark).skip(1));
    let mut used = after.filter_map(|rest| rest.trim_start_matches('{').split(|it| !is_name_char(it)).next());
    let secret = used.find(|used| is_secret(used))?;
    Some(format!("the secret {secret} is not inserted into args; move {name:.64} to run, which has ${secret}"))
}

fn interpreter_line(text: &str) -> Option<String> {
    let line = text.strip_prefix("#!")?.lines().next()?;
    let names = |program| line.split(['/', ' ']).any(|word| word == program);
    let advice = if names("bash") { "add shell: bash" } else { "put the script in files and run that" };
    (!names("sh")).then(|| format!("the #! line is ignored, and /bin/sh runs the command; {advice}"))
}

fn bash_syntax(script: &Script<'_>) -> Option<String> {
    let is_sequence = |word: &str| {
        let bounds = word.strip_prefix('{').and_then(|word| word.strip_suffix('}')?.split_once(".."));
        bounds.is_some_and(|(first, last)| first.chars().chain(last.chars()).all(is_name_char))
    };
    let found = script.commands().find_map(|command| match (command.words.as_slice(), command.separator) {
        ([word @ ("[[" | "source" | "declare" | "shopt" | "pushd" | "mapfile" | "function"), ..], _) => Some(*word),
        (["set", rest @ ..], _) if rest.contains(&"pipefail") => Some("pipefail"),
        (["[" | "test", _, "==", ..], _) => Some("=="),
        (["echo", "-e", ..], _) => Some("echo -e"),
        ([.., "<"], "(") => Some("<("),
        (_, "|&") => Some("|&"),
        (words, _) => words.iter().copied().find(|word| matches!(*word, "&>" | "<<<") || is_sequence(word)),
    })?;
    Some(format!("{} works in bash, but not in every /bin/sh; add shell: bash", quote(found)))
}

fn hidden_failure(script: &Script<'_>) -> Option<String> {
    let mut pipelines = script.lists.iter().flat_map(|list| list.split_inclusive(|command| command.separator != "|"));
    let hidden = pipelines.find_map(|pipeline| {
        let (last, others) = pipeline.split_last()?;
        // `grep` fails without input, and `||` shows that the author has considered failure.
        if pipeline[0].is_condition || last.program() == "grep" || last.separator == "||" {
            return None;
        }
        let is_safe = |index, program| GENERATORS.contains(&program) || (index > 0 && FILTERS.contains(&program));
        others.iter().map(Command::program).enumerate().find(|(index, program)| !is_safe(*index, *program))
    })?;
    let culprit = match hidden.1 {
        "" | "}" | "done" | "fi" | "esac" => "the commands before it".to_owned(),
        program => quote(program),
    };
    Some(format!(
        "the pipe hides a failure of {culprit}; add shell: bash to fail the node, or shell: sh to accept that"
    ))
}

fn background(script: &Script<'_>) -> Option<String> {
    let message = "ends with &, so the node succeeds without waiting for that command; remove the &";
    (script.lists.last()?.last()?.separator == "&").then(|| message.to_owned())
}

/// Finds a variable that nothing in the node sets, and whose name resembles an argument, a parameter, a secret or
/// the item.
fn unset_variable(text: &str, script: &Script<'_>, node: &Tree<'_>, scope: &NodeScope<'_, '_>) -> Option<String> {
    if script.variables.is_empty() || script.commands().any(|it| matches!(it.program(), "." | "source" | "eval")) {
        return None;
    }
    // Any mention of a name without a `$` may set it: an assignment, `for`, `read` or `getopts`.
    let mut other_mentions = BTreeMap::<&str, isize>::new();
    let mentions = text.split(|c| !is_name_char(c)).map(|word| (word, 1));
    for (word, change) in mentions.chain(script.variables.iter().map(|name| (*name, -1))) {
        *other_mentions.entry(word).or_default() += change;
    }
    let args: BTreeSet<&str> = keys_of(node.field("args")).collect();
    let mut used = script.variables.iter().copied().filter(|name| !scope.graph.is_secret(node, name));
    if !is_plain_run(node) {
        let name = used.find(|name| other_mentions[name] == 0 && args.contains(name))?;
        return Some(format!("the node does not set ${name:.64}; a persistent worker gets args in each request"));
    }
    let unused: Vec<&str> = args.iter().copied().filter(|name| !other_mentions.contains_key(name)).collect();
    let is_unset = |name: &&str| other_mentions[name] == 0 && !args.contains(name) && !USUAL_VARIABLES.contains(name);
    used.filter(is_unset).find_map(|name| {
        let (params, lower) = (&scope.graph.params, name.to_ascii_lowercase());
        let advice = if let Some(meant) = scope.graph.speller.meant(name, unused.iter().copied()) {
            format!("did you mean ${meant}?")
        } else if let Some(param) = params.get(name).or_else(|| params.get(&*lower)) {
            format!("add {name:.64}: {{$param: {param:.64}}} to args")
        } else if let Some(secret) = scope.graph.secret_like(name) {
            if secret == name {
                "add it to the node's secrets".to_owned()
            } else {
                format!("did you mean ${secret:.64}?")
            }
        } else if scope.has_item && lower == "item" {
            format!("add {name}: {{$item: \"\"}} to args")
        } else {
            return None;
        };
        Some(format!("the node does not set ${name:.64}; {advice}"))
    })
}
