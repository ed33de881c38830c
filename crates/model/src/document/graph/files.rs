//! Reads the lists of file patterns: a graph's `files` and a node's `outputs`.

use std::collections::BTreeSet;

use crate::document::conditions::Conditions;
use crate::document::errors::Errors;
use crate::document::path::Path;
use crate::document::place::Place;
use crate::document::quote::quote;
use crate::document::{ReadOptions, Tree, Value, expansion, read};
use crate::{Fault, FilePattern, Limits, MAX_FILE_PATTERNS, Schedule};

const PATH: Path<'static> = Path::Key(&Path::Root, "files");

/// The error for `files` without a bundle. `command` is the subcommand that sends one.
pub(in crate::document) fn no_bundle(command: &str) -> String {
    format!(
        "no bundle was sent for these files; use `antfarm {command}`, or POST a tar archive of them to /v1/bundles \
         and add ?bundle=DIGEST to this request"
    )
}

/// The error for a YAML block scalar, in which some other systems list one path per line.
pub(super) const LINE_BREAK: &str = "a path cannot contain a line break; write a list, as in [a.txt, b.txt]";

/// Returns the patterns of a graph's `files`, with parameters substituted. The list is empty if it has none.
///
/// Checks only `files` and the parameters that it uses. A document without the word `files` is not parsed at all.
pub fn declared_files(bytes: &[u8], limits: &Limits, options: &ReadOptions) -> Result<Vec<FilePattern>, Vec<Fault>> {
    // An escape in a quoted key could also spell the word.
    let may_have_files = |text: &str| ["files", "\\u00", "\\U00", "\\x"].iter().any(|one| text.contains(one));
    if std::str::from_utf8(bytes).is_ok_and(|text| !may_have_files(text)) {
        return Ok(Vec::new());
    }
    let read::Parsed { mut tree, mut errors, is_faithful, .. } =
        read::read(bytes, limits, options.format).map_err(|error| vec![error])?;
    if !is_faithful {
        return Err(errors.finish());
    }
    let Some(used) = tree.field("files").map(used_params) else { return Ok(Vec::new()) };
    if let Value::Map(entries) = &mut tree.value {
        entries.retain_mut(|(key, tree)| {
            if let ("params", Value::Map(params)) = (&*key.text, &mut tree.value) {
                params.retain(|(name, _)| used.contains(&*name.text));
            }
            matches!(&*key.text, "files" | "params")
        });
    }
    let mut options = options.clone();
    options.params.retain(|name, _| used.contains(name));
    let is_expanded = expansion::apply(&mut tree, limits, &options, &Conditions::default(), &mut errors);
    let files = tree.field("files").filter(|_| is_expanded);
    match files.and_then(|tree| patterns(Place { tree, path: &PATH }, &mut errors)) {
        Some(patterns) if errors.is_empty() => Ok(patterns),
        _ => Err(errors.finish()),
    }
}

/// Reports each time parameter that the `files` of a schedule's graph uses, because all runs share one bundle.
pub(in crate::document) fn refuse_time_params(graph: &Tree<'_>, errors: &mut Errors) {
    let Some(files) = graph.field("files") else { return };
    let used = used_params(files);
    for name in Schedule::TIME_PARAMS.into_iter().filter(|name| used.contains(*name)) {
        errors.add(&PATH, files.position, || format!("cannot use {name}, because a schedule's files are packed once"));
    }
}

/// The names that a value uses as `{{ NAME }}` or `{$param: NAME}`.
fn used_params(value: &Tree<'_>) -> BTreeSet<String> {
    let mut json = String::new();
    value.write_json(&mut json);
    let after = |marker| json.split(marker).skip(1);
    let names = after("{{")
        .chain(after("\"$param\":\""))
        .filter_map(|rest| rest.trim_start_matches(['{', ' ']).split([' ', '}', '"']).next().map(str::to_owned));
    names.collect()
}

/// Reads one pattern or a list of them. The result is sorted and has no duplicates.
pub(in crate::document) fn patterns(place: Place<'_, '_>, errors: &mut Errors) -> Option<Vec<FilePattern>> {
    let items = match &place.tree.value {
        Value::String(_) => return Some(vec![pattern(place, errors)?]),
        Value::List(items) => items,
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::Map(_) => {
            place.wrong_type(errors, "a path or a list of paths, such as [a.txt, out/, \"*.csv\"]");
            return None;
        }
    };
    if items.len() > MAX_FILE_PATTERNS {
        return place.reject(errors, || {
            format!("has {} paths; at most {MAX_FILE_PATTERNS} are allowed. Use directories or globs", items.len())
        });
    }
    let read = |(index, tree)| pattern(Place { tree, path: &Path::Index(place.path, index) }, errors);
    let mut patterns: Vec<FilePattern> = items.iter().enumerate().filter_map(read).collect();
    let is_valid = patterns.len() == items.len();
    patterns.sort_unstable();
    patterns.dedup();
    is_valid.then_some(patterns)
}

fn pattern(place: Place<'_, '_>, errors: &mut Errors) -> Option<FilePattern> {
    let text = place.text(errors)?;
    let problem = match FilePattern::new(text).map(|pattern| (pattern.check_glob(), pattern)) {
        _ if text.starts_with('!') => {
            "a pattern cannot exclude files; for a name that starts with !, write ./!".to_owned()
        }
        _ if text.contains('\n') => LINE_BREAK.to_owned(),
        Ok((Ok(()), pattern)) => return Some(pattern),
        Ok((Err(why), _)) => why.to_string(),
        Err(why) => why.to_string(),
    };
    place.reject(errors, || format!("{}: {problem}", quote(text)))
}
