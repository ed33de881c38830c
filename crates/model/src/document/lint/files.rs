//! Warns about a node that takes its inputs for outputs, or reads them in an unexpected order.

use std::cell::Cell;

use super::outline::items_of;
use super::scope::Scope;
use super::script::{Command, Script};
use super::{has_items, referenced_node};
use crate::document::quote::quote;
use crate::document::{Tree, Value};
use crate::files::glob::selects;
use crate::{FilePattern, MAX_ARGUMENT_BYTES, MAX_INPUTS};

/// Up to this many instances, the order of their directories' names is that of their indexes.
const SINGLE_DIGITS: usize = 10;

/// Programs whose result does not depend on the order of their arguments or input lines.
const UNORDERED: [&str; 15] =
    ["sort", "wc", "du", "stat", "find", "rm", "cp", "mv", "ln", "chmod", "rsync", "tar", "zip", "test", "["];

/// Passes a glob's paths to a command in the order of their numbers, even if they contain spaces.
const SORTED: &str = r"printf '%s\0' GLOB | sort -zV | xargs -0 COMMAND";

/// One item of a node's `inputs`, as in `{PLACE: PRODUCER/PATH}`.
pub(super) struct WrittenInput<'t> {
    place: Option<&'t str>,
    /// The node, or one of its instances.
    pub(super) producer: &'t str,
    path: Option<&'t str>,
}

pub(super) fn written_inputs<'t>(node: &'t Tree<'t>) -> impl Iterator<Item = WrittenInput<'t>> {
    let texts = items_of(node.field("inputs")).iter().flat_map(|item| {
        let entries = if let Value::Map(entries) = &item.value { entries.as_slice() } else { &[] };
        let placed = entries.iter().filter_map(|(place, source)| Some((Some(&*place.text), source.as_str()?)));
        placed.chain(item.as_str().map(|source| (None, source)))
    });
    texts.take(MAX_INPUTS).map(|(place, source)| {
        let (producer, path) = source.split_once('/').map_or((source, None), |(node, path)| (node, Some(path)));
        WrittenInput { place: place.map(|place| place.trim_end_matches('/')), producer, path }
    })
}

/// Finds a glob in `outputs` that also matches an input. A fixed name or a directory passes an input on by intent.
pub(super) fn captured_input(node: &Tree<'_>, scope: &Scope<'_>, budget: &Cell<usize>) -> Option<String> {
    let globs: Vec<&str> = outputs(node).filter(|pattern| pattern.contains(FilePattern::GLOB_CHARACTERS)).collect();
    for input in written_inputs(node).take_while(|_| !globs.is_empty()) {
        let Some(producer) = scope.node(referenced_node(input.producer)) else { continue };
        let instance =
            has_items(producer).then(|| format!("{}/0", input.place.unwrap_or(referenced_node(input.producer))));
        let paths: Vec<&str> = input.path.map_or_else(|| outputs(producer).collect(), |path| vec![path]);
        for path in paths {
            let placed = match (&instance, input.place) {
                (Some(directory), _) => format!("{directory}/{path}"),
                (None, Some(place)) if input.path.is_some() => place.to_owned(),
                (None, Some(place)) => format!("{place}/{path}"),
                (None, None) => path.to_owned(),
            };
            for glob in &globs {
                budget.set(budget.get().checked_sub((1 + glob.len()) * (1 + placed.len()))?);
                if selects(glob, &placed) {
                    return Some(format!(
                        "{} also matches the input {} from {:.128}; write the outputs into a directory of their own",
                        quote(glob),
                        quote(&placed),
                        input.producer
                    ));
                }
            }
        }
    }
    None
}

fn outputs<'t>(node: &'t Tree<'t>) -> impl Iterator<Item = &'t str> {
    items_of(node.field("outputs")).iter().take(crate::MAX_FILE_PATTERNS).filter_map(Tree::as_str)
}

/// Finds a glob over the directories of an array's instances, which the shell sorts as text.
pub(super) fn text_order(node: &Tree<'_>, scope: &Scope<'_>) -> Option<String> {
    let gathered = written_inputs(node).filter(|input| scope.node(input.producer).is_some_and(may_have_many_items));
    let mut directories: Vec<&str> = gathered.map(|input| input.place.unwrap_or(input.producer)).collect();
    directories.sort_unstable();
    let text =
        node.field("run")?.as_str().filter(|text| !directories.is_empty() && text.len() <= MAX_ARGUMENT_BYTES)?;
    let gathers = |word: &&str| {
        let directory =
            word.split_once("/*").map(|(before, _)| before.trim_matches(['"', '\'']).trim_start_matches("./"));
        directory.is_some_and(|directory| directories.binary_search(&directory).is_ok())
    };
    let script = Script::parse(text)?;
    let pipelines = script.lists.iter().flat_map(|list| list.split_inclusive(|command| command.separator != "|"));
    let is_safe = |command: &Command<'_>| match command.program() {
        "ls" => command.words.iter().any(|word| word.starts_with('-') && word.contains('v')),
        program => UNORDERED.contains(&program),
    };
    let ordered = pipelines.filter(|pipeline| !pipeline.iter().any(is_safe)).flatten();
    let glob = ordered.flat_map(|command| command.words.iter().copied()).find(gathers)?;
    Some(format!("{} lists the instances as 0, 1, 10, 11, 2 and so on; for their order, write {SORTED}", quote(glob)))
}

fn may_have_many_items(node: &Tree<'_>) -> bool {
    let count = match node.field("for_each").or_else(|| node.field("array")?.field("count")).map(|it| &it.value) {
        Some(Value::List(items)) => Some(items.len()),
        Some(Value::Number(text)) => text.parse().ok(),
        Some(_) | None => None,
    };
    has_items(node) && count.is_none_or(|count| count > SINGLE_DIGITS)
}
