//! Describes an attempt's bundle, inputs and outputs for its forager.

use antfarm_model::{ForagerNo, NodeNo};
use antfarm_protocol::session::Files;
use antfarm_protocol::{InputSource, InputsPage, InputsRead};
use antfarm_scheduler::{PlacedInput, Shape, State};

use super::convert;

pub(super) fn of_node(state: &State, shape: &Shape, node: NodeNo) -> Option<Files> {
    let (bundle, files) = (shape.bundle(), shape.files(node));
    let outputs = files.map(|files| files.outputs.clone()).unwrap_or_default();
    let keeps_files = shape.options(node).launch.keeps_files();
    let has_datasets = !shape.options(node).datasets.is_empty()
        || (shape.options(node).run.persistent && !state.datasets_of(bundle).is_empty());
    (bundle.is_some() || files.is_some() || keeps_files).then(|| Files {
        bundle,
        has_inputs: has_datasets || files.is_some_and(|files| !files.inputs.is_empty()),
        namespace: state.namespace().filter(|_| keeps_files || !outputs.is_empty()),
        outputs,
    })
}

/// One page of an attempt's inputs, if the attempt is open on this forager.
pub(super) fn inputs(
    state: &State,
    forager: ForagerNo,
    InputsRead { attempt, from }: InputsRead,
) -> Option<InputsPage> {
    state.forager(forager)?.attempt(&convert::attempt_id(attempt))?;
    let (mut placed, next) = state.graph(attempt.graph)?.inputs(attempt.node, from, InputsPage::MAX_SOURCES);
    let graph = state.graph(attempt.graph)?;
    placed.extend(state.dataset_inputs(graph.shape(), attempt.node));
    let args = graph.arguments_within(attempt.node, Some(attempt.index), 1 << 24).unwrap_or_default();
    let names: std::collections::BTreeSet<_> = antfarm_model::DatasetInput::names_in(&args).collect();
    placed.extend(names.into_iter().filter_map(|name| state.named_dataset(graph.shape(), name)));
    let source = |PlacedInput { producer, outputs, path, place }| InputSource { producer, outputs, path, place };
    Some(InputsPage { attempt, from, sources: placed.into_iter().map(source).collect(), next })
}
