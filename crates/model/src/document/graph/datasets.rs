//! The items of `inputs` that name a local path or a dataset, and the replacement of the first by the second.

use super::inputs::file_path;
use crate::document::quote::quote;
use crate::document::{Key, Tree, Value};
use crate::{ContentDigest, DatasetInput, FilePath};

/// Whether an item of `inputs` is a path on the submitter's machine.
fn is_local(text: &str) -> bool {
    ["./", "../", "/"].iter().any(|start| text.starts_with(start))
}

/// Whether an item of `inputs` names no node.
pub(super) fn is_dataset(text: &str) -> bool {
    is_local(text) || text.starts_with(DatasetInput::PREFIX)
}

/// Reads an item for which [`is_dataset`] holds.
pub(super) fn read(text: &str, place: Option<FilePath>) -> Result<DatasetInput, String> {
    let Some(rest) = text.strip_prefix(DatasetInput::PREFIX) else {
        if text.contains(['*', '?']) {
            return Err(format!("{}: an input names one file or directory, not a glob", quote(text)));
        }
        let place = match place {
            Some(place) => place,
            None if text.starts_with("./") => file_path(text)?,
            None => {
                return Err(format!(
                    "{} needs a place in the working directory, as in {{data: {}}}",
                    quote(text),
                    quote(text)
                ));
            }
        };
        return Ok(DatasetInput { dataset: DatasetInput::LOCAL, path: None, place: Some(place) });
    };
    let (digest, path) = rest.split_once('/').unwrap_or((rest, ""));
    let dataset = digest.parse::<ContentDigest>().map_err(|why| format!("{}: {why}", quote(text)))?;
    Ok(DatasetInput { dataset, path: (!path.is_empty()).then(|| file_path(path)).transpose()?, place })
}

/// The dataset that stands for a local path, and the path within it.
type Replacement = (ContentDigest, String);

/// Calls `replace` with each local path of a graph and its sub-graphs: in `inputs`, and after the prefix of a dataset's
/// name. If it returns a dataset, that takes the path's place in the document. An input keeps its place.
#[doc(hidden)]
pub fn replace_local_paths(graph: &mut Tree<'_>, replace: &mut dyn FnMut(&str) -> Option<Replacement>) {
    replace_in_nodes(graph, replace);
    replace_in_names(graph, replace);
}

fn replace_in_nodes(graph: &mut Tree<'_>, replace: &mut dyn FnMut(&str) -> Option<Replacement>) {
    for node in graph.field_mut("nodes").into_iter().flat_map(children) {
        if let Some(inner) = node.field_mut("graph") {
            replace_in_nodes(inner, replace);
        } else if let Some(inputs) = node.field_mut("inputs") {
            replace_in_inputs(inputs, true, replace);
        }
    }
}

fn replace_in_inputs(item: &mut Tree<'_>, needs_place: bool, replace: &mut dyn FnMut(&str) -> Option<Replacement>) {
    let Value::String(text) = &item.value else {
        let is_list = matches!(item.value, Value::List(_));
        return children(item).for_each(|child| replace_in_inputs(child, is_list, replace));
    };
    let Some((dataset, path)) = is_local(text).then(|| replace(text)).flatten() else { return };
    let (position, value) = (item.position, Value::String(format!("{}{dataset}/{path}", DatasetInput::PREFIX).into()));
    item.value = if needs_place {
        let text = text.trim_start_matches("./").trim_end_matches('/').to_owned().into();
        Value::Map(vec![(Key { text, position }, Tree { value, position })])
    } else {
        value
    };
}

fn replace_in_names(tree: &mut Tree<'_>, replace: &mut dyn FnMut(&str) -> Option<Replacement>) {
    let Value::String(text) = &mut tree.value else {
        return children(tree).for_each(|child| replace_in_names(child, replace));
    };
    if let Some(path) = text.strip_prefix(DatasetInput::NAME_PREFIX).filter(|path| is_local(path))
        && let Some((dataset, _)) = replace(path)
    {
        *text = format!("{}{dataset}", DatasetInput::NAME_PREFIX).into();
    }
}

fn children<'t, 'a>(tree: &'t mut Tree<'a>) -> impl Iterator<Item = &'t mut Tree<'a>> {
    let (entries, items) = match &mut tree.value {
        Value::Map(entries) => (entries.as_mut_slice(), Default::default()),
        Value::List(items) => (Default::default(), items.as_mut_slice()),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => Default::default(),
    };
    entries.iter_mut().map(|(_, value)| value).chain(items)
}
