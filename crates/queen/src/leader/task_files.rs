//! Describes an attempt's bundle, inputs and outputs for its forager.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

use antfarm_model::{Attacher, DatasetInput, FilePath, ForagerNo, NodeNo, attachments_in};
use antfarm_protocol::session::{Files, Task};
use antfarm_protocol::{InputSource, InputsPage, InputsRead};
use antfarm_scheduler::{AttemptId, GraphRecord, PlacedInput, Shape, State};

use super::assignment::argument_limit;
use super::convert;

/// The cursor of an attempt's first dataset or attachment. Those of its inputs from other nodes are lower.
const FIRST_ATTACHMENT: u64 = 1 << 52;

/// The maximum number of lists of attachments that are kept from one page to the next.
const MAX_LISTS: usize = 16;

/// `args` are the attempt's rendered arguments.
pub(super) fn of_node(state: &State, shape: &Shape, node: NodeNo, args: &str) -> Option<Files> {
    let (bundle, files, launch) = (shape.bundle(), shape.files(node), &shape.options(node).launch);
    let outputs = files.map_or_default(|files| files.outputs.clone());
    let has_attachments = launch.attachments && attachments_in(args).next().is_some();
    let has_datasets = !shape.options(node).datasets.is_empty()
        || (launch.attachments && DatasetInput::names_in(args).any(|name| state.named_dataset(shape, name).is_some()));
    (bundle.is_some() || files.is_some() || launch.keeps_files() || has_attachments).then(|| Files {
        bundle,
        has_inputs: has_attachments || has_datasets || files.is_some_and(|files| !files.inputs.is_empty()),
        namespace: state.namespace().filter(|_| launch.keeps_files() || !outputs.is_empty()),
        outputs,
    })
}

/// A program without `attachments` would take the name of a file for the value that a task has stored in it.
pub(super) fn refuse_attachments(graph: &GraphRecord, task: &Task) -> Result<(), Arc<str>> {
    if task.options.launch.attachments || !graph.shape().has_outputs() {
        return Ok(());
    }
    let Some((id, _)) = attachments_in(task.command.args().as_str()).find_map(|(of, _)| graph.attached_by(of)) else {
        return Ok(());
    };
    let producer = graph.instance_name(id.node, id.index);
    Err(format!(
        "the arguments have a large value or a file that {producer} has attached to its result. Only a Python task or \
         another worker with `attachments` can receive that; pass this node a small part of the result"
    )
    .into())
}

/// Lists the inputs of attempts: the declared ones, and then the attachments and datasets that the arguments name.
#[derive(Default)]
pub(super) struct InputLists {
    /// The names in the arguments of the attempts that have further pages, which saves rendering those again.
    unfinished: VecDeque<(AttemptId, Vec<FilePath>)>,
}

impl InputLists {
    /// One page of an attempt's inputs, if the attempt is open on this forager.
    pub(super) fn page(&mut self, state: &State, forager: ForagerNo, read: InputsRead) -> Option<InputsPage> {
        let (InputsRead { attempt, from }, id) = (read, convert::attempt_id(read.attempt));
        state.forager(forager)?.attempt(&id)?;
        let graph = state.graph(attempt.graph)?;
        let (mut sources, mut next) = (Vec::new(), None);
        if from < FIRST_ATTACHMENT {
            let (placed, after) = graph.inputs(attempt.node, from, InputsPage::MAX_SOURCES);
            (sources, next) = (placed.into_iter().map(source).collect(), after);
        }
        let (shape, options) = (graph.shape(), graph.shape().options(attempt.node));
        if next.is_none() && (options.launch.attachments || !options.datasets.is_empty()) {
            self.unfinished.retain(|(of, _)| state.holder(of).is_some());
            let kept = self.unfinished.iter().position(|(of, _)| *of == id).and_then(|at| self.unfinished.remove(at));
            let names = kept.map_or_else(|| attachments_of(state, graph, id), |(_, names)| names);
            let count = options.datasets.len() + names.len();
            let first = usize::try_from(from.saturating_sub(FIRST_ATTACHMENT)).unwrap_or(usize::MAX).min(count);
            let end = count.min(first + InputsPage::MAX_SOURCES - sources.len());
            sources.extend((first..end).filter_map(|at| match options.datasets.get(at) {
                Some(input) => Some(source(state.dataset_input(shape, input.clone()))),
                None => source_of(state, graph, &names[at - options.datasets.len()]),
            }));
            if end < count {
                next = Some(FIRST_ATTACHMENT + end as u64);
                self.unfinished.truncate(MAX_LISTS - 1);
                self.unfinished.push_front((id, names));
            }
        }
        Some(InputsPage { attempt, from, sources, next })
    }
}

/// The distinct names in an attempt's arguments.
fn attachments_of(state: &State, graph: &GraphRecord, AttemptId { instance, .. }: AttemptId) -> Vec<FilePath> {
    if !graph.shape().options(instance.node).launch.attachments {
        return Vec::new();
    }
    // The attempt was assigned, so its arguments can be rendered.
    let args = graph.arguments_within(instance.node, Some(instance.index), argument_limit(state)).unwrap_or_default();
    let names: BTreeSet<&str> =
        attachments_in(&args).map(|(_, name)| name).chain(DatasetInput::names_in(&args)).collect();
    names.into_iter().filter_map(|name| FilePath::new(name).ok()).collect()
}

/// `None` if this graph has no such files. The name is then an ordinary string, such as a parameter.
fn source_of(state: &State, graph: &GraphRecord, name: &FilePath) -> Option<InputSource> {
    if let Some(dataset) = state.named_dataset(graph.shape(), name.as_str()) {
        return Some(source(dataset));
    }
    let (id, outputs) = graph.attached_by(Attacher::of(name.as_str())?)?;
    let producer = graph.instance_name(id.node, id.index);
    Some(InputSource { producer, outputs: Some(outputs), path: Some(name.clone()), place: None })
}

fn source(PlacedInput { producer, outputs, path, place }: PlacedInput) -> InputSource {
    InputSource { producer, outputs, path, place }
}
