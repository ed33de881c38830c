//! Reads a node's `inputs`, and checks them against the `outputs` of their producers.

use std::collections::{BTreeMap, BTreeSet};

use super::declared::Size;
use super::reference::Resolver;
use super::sub_graph;
use super::{datasets, files};
use crate::document::errors::Errors;
use crate::document::params::STAND_IN;
use crate::document::path::Path;
use crate::document::place::Place;
use crate::document::quote::quote;
use crate::document::{Key, Value, suggestion};
use crate::{DatasetInput, Dependency, FilePath, FilePattern, Input, InvalidPath, MAX_INPUTS, Name, NodeNo};

/// How many bytes of paths and patterns are compared for one graph. Later paths are checked only when the node runs.
const MAX_COMPARED_BYTES: usize = 64 << 20;

/// The maximum number of a producer's outputs that an error lists.
const LISTED_OUTPUTS: usize = 5;

/// The outputs of the nodes that inputs have named so far. A node may name a producer that is not compiled yet.
#[derive(Default)]
pub(super) struct Producers {
    /// `None` if the outputs have an error, which the producer reports, or depend on a sub-graph's arguments.
    outputs: BTreeMap<NodeNo, Option<Vec<FilePattern>>>,
    compared_bytes: usize,
}

impl Producers {
    /// Reads `inputs`: `NODE[/PATH]`, a dataset or a local path, a map from place to those, or a list of either.
    /// The results are sorted.
    pub(super) fn inputs(
        &mut self,
        place: Place<'_, '_>,
        resolver: Resolver<'_, '_, '_>,
        errors: &mut Errors,
    ) -> Option<(Vec<Input>, Vec<DatasetInput>)> {
        let items = if let Value::List(items) = &place.tree.value { items } else { std::slice::from_ref(place.tree) };
        let count: usize =
            items.iter().map(|item| if let Value::Map(entries) = &item.value { entries.len() } else { 1 }).sum();
        if count > MAX_INPUTS {
            let message = || format!("has {count} inputs; at most {MAX_INPUTS} are allowed. Use an array node");
            return place.reject(errors, message);
        }
        let (inputs, datasets, taken) = Default::default();
        let mut reader = Reader { producers: self, resolver, errors, inputs, datasets, taken };
        if matches!(place.tree.value, Value::List(_)) {
            for (index, tree) in items.iter().enumerate() {
                reader.item(Place { tree, path: &Path::Index(place.path, index) });
            }
        } else {
            reader.item(place);
        }
        Some((reader.inputs.into_iter().collect(), reader.datasets.into_iter().collect()))
    }

    /// Reads the `inputs` of a node with `graph`: the nodes that the `inputs` within the sub-graph may name.
    pub(super) fn imports(
        &mut self,
        place: Place<'_, '_>,
        resolver: Resolver<'_, '_, '_>,
        errors: &mut Errors,
    ) -> Option<Vec<(Name, NodeNo)>> {
        let ((inputs, datasets), declared) = (self.inputs(place, resolver, errors)?, resolver.declared);
        let selects = |input: &Input| input.path.is_some() || input.place.is_some() || input.of.index.is_some();
        if !datasets.is_empty() || inputs.iter().any(selects) {
            let message =
                "on a node with graph, list only names of nodes; the sub-graph's nodes then choose their files";
            errors.strictly(|errors| place.report(errors, || message.to_owned()));
        }
        let name = |node: NodeNo| match declared.nodes.get(node.0 as usize) {
            Some(own) => Name::new(own.name?).ok(),
            None => Some(declared.nesting.imports[node.0 as usize - declared.nodes.len()].0.clone()),
        };
        inputs.iter().map(|input| Some((name(input.of.node)?, input.of.node))).collect()
    }

    /// Checks that the input's producer has outputs, and that they can contain the input's path.
    fn check(&mut self, input: &Input, resolver: Resolver<'_, '_, '_>) -> Result<(), String> {
        let Some(producer) = resolver.declared.nodes.get(input.of.node.0 as usize) else { return Ok(()) };
        let name = || quote(producer.name.unwrap_or_default());
        let outputs = self.outputs.entry(input.of.node).or_insert_with(|| match sub_graph::outputs_of(producer.tree) {
            Some(tree) => files::patterns(Place { tree, path: &Path::Root }, &mut Errors::default()).filter(|all| {
                let is_open = |text: &str| text.contains("{{") || text.contains(STAND_IN);
                let may_be_open = producer.tree.field("graph").is_some() || resolver.declared.nesting.depth > 0;
                !may_be_open || !all.iter().any(|pattern| is_open(pattern.as_str()))
            }),
            None => Some(Vec::new()),
        });
        let Some(outputs) = outputs else { return Ok(()) };
        if outputs.is_empty() && producer.tree.field("graph").is_some() {
            return Err(format!(
                "the sub-graph of {} has no outputs; its result must be one $ref to a single node with outputs",
                name()
            ));
        }
        if outputs.is_empty() {
            return Err(format!("the node {} has no outputs; add outputs to it, or use after to only wait", name()));
        }
        let Some(path) = input.path.as_ref().filter(|_| self.compared_bytes < MAX_COMPARED_BYTES) else {
            return Ok(());
        };
        let texts = || outputs.iter().map(FilePattern::as_str);
        self.compared_bytes += texts().map(|text| text.len() + path.as_str().len()).sum::<usize>();
        if outputs.iter().any(|pattern| pattern.may_select(path)) {
            return Ok(());
        }
        // Suggestions cost far more than comparisons, so they use up the budget sooner.
        self.compared_bytes += MAX_COMPARED_BYTES / 1_000;
        let mut ending = suggestion::did_you_mean(path.as_str(), texts());
        if ending.is_empty() {
            let listed: Vec<String> = texts().take(LISTED_OUTPUTS).map(quote).collect();
            ending = format!(": {}{}", listed.join(", "), if outputs.len() > LISTED_OUTPUTS { ", …" } else { "" });
        }
        Err(format!("{} is not among the outputs of {}{ending}", quote(path.as_str()), name()))
    }
}

/// Reads the inputs of one node.
struct Reader<'r, 'c, 't, 'p> {
    producers: &'r mut Producers,
    resolver: Resolver<'c, 't, 'p>,
    errors: &'r mut Errors,
    inputs: BTreeSet<Input>,
    datasets: BTreeSet<DatasetInput>,
    /// The places that the inputs name, each with the path that an array's instances keep below it.
    taken: BTreeSet<(FilePath, Option<FilePath>)>,
}

impl Reader<'_, '_, '_, '_> {
    fn item(&mut self, place: Place<'_, '_>) {
        match &place.tree.value {
            Value::String(_) | Value::Number(_) => drop(self.input(place, None)),
            Value::Map(entries) => {
                for (key, tree) in entries {
                    let path = Path::Key(place.path, &key.text);
                    if let Some((before, _)) = key.text.split_once(':').filter(|_| tree.value == Value::Null) {
                        self.errors.add(&path, key.position, || {
                            format!("a space is missing after {}", quote(&format!("{before}:")))
                        });
                    } else {
                        self.input(Place { tree, path: &path }, Some(key));
                    }
                }
            }
            Value::Null | Value::Bool(_) | Value::List(_) => {
                place.wrong_type(self.errors, "a node's name, or a map from place to NODE/PATH");
            }
        }
    }

    /// Reads `NODE[/PATH]`, which `key` gives a place.
    fn input(&mut self, place: Place<'_, '_>, key: Option<&Key<'_>>) -> Option<()> {
        let text = place.text(self.errors)?;
        let target =
            key.map(|key| file_path(&key.text).map_err(|why| self.errors.add(place.path, key.position, || why)));
        if datasets::is_dataset(text) {
            let input = datasets::read(text, target.transpose().ok()?);
            let input = input.map_err(|why| place.report(self.errors, || why)).ok()?;
            let named = input.place.clone().or_else(|| input.path.clone());
            // Two local paths with one place compile to equal inputs.
            let is_local = input.dataset == DatasetInput::LOCAL;
            if self.datasets.insert(input) || is_local {
                self.take(named, None, place, key);
            }
            return Some(());
        }
        let (node, path) = text.split_once('/').unwrap_or((text, ""));
        if matches!(node, "" | "." | "..") {
            let message = || format!("{} must start with a node's name, as in fetch/rows.txt", quote(text));
            return place.reject(self.errors, message);
        }
        let of = match self.resolver.declared.import(node) {
            Some(node) => Some(Dependency { node, index: None }),
            None if node.contains(STAND_IN) => self.resolver.dependency(place, node, self.errors),
            None => self.errors.strictly(|errors| self.resolver.dependency(place, node, errors)),
        };
        let path = (!path.is_empty()).then(|| file_path(path).map_err(|why| place.report(self.errors, || why)));
        let input = Input { of: of?, path: path.transpose().ok()?, place: target.transpose().ok()? };
        if let Err(why) = self.producers.check(&input, self.resolver) {
            return place.reject(self.errors, || why);
        }
        let producer = self.resolver.declared.nodes.get(input.of.node.0 as usize);
        let is_plain = producer.is_none_or(|producer| producer.size == Size::Plain);
        if !is_plain && !input.fits_with_index(producer.and_then(|producer| producer.name).unwrap_or_default()) {
            let message = || format!("with its place and index, the path is longer than {} bytes", FilePath::MAX_BYTES);
            return place.reject(self.errors, message);
        }
        let is_whole_array = !is_plain && input.of.index.is_none();
        if let (Some(key), Some(path)) = (key, &input.path)
            && key.text.ends_with('/')
            && !text.ends_with('/')
            && !is_whole_array
        {
            let inside = format!("{}{}", key.text, path.as_str().rsplit('/').next().unwrap_or_default());
            self.errors.add(place.path, key.position, || {
                format!(
                    "a place is the input's new path, not its directory; write {}, or drop the slash",
                    quote(&inside)
                )
            });
        }
        let named = input.place.clone().or_else(|| input.path.clone().filter(|_| is_plain));
        let below = input.path.clone().filter(|_| is_whole_array);
        if self.inputs.insert(input) {
            self.take(named, below, place, key);
        }
        Some(())
    }

    /// Reports a place that another input has.
    fn take(&mut self, named: Option<FilePath>, below: Option<FilePath>, place: Place<'_, '_>, key: Option<&Key<'_>>) {
        if let Some(named) = named
            && !self.taken.insert((named.clone(), below))
        {
            let message =
                || format!("another input is already placed at {}; choose another place", quote(named.as_str()));
            self.errors.add(place.path, key.map_or(place.tree.position, |key| key.position), message);
        }
    }
}

/// Checks a place, or the path of an output.
pub(super) fn file_path(text: &str) -> Result<FilePath, String> {
    let problem = match FilePath::new(text) {
        Ok(_) if text.contains(['*', '?']) => "an input names one file or directory, not a glob".to_owned(),
        Ok(_) if text.contains('\n') => files::LINE_BREAK.to_owned(),
        Ok(_) if text.contains("{{") => "the parameter is not declared under params".to_owned(),
        Ok(path) => return Ok(path),
        Err(InvalidPath::Empty) => "the path must name a file or a subdirectory".to_owned(),
        Err(why) => why.to_string(),
    };
    Err(format!("{}: {problem}", quote(text)))
}
