//! Builds the messages that give a forager an attempt's bundle, inputs and outputs.

use std::sync::Arc;

use antfarm_model::ForagerNo;
use antfarm_protocol::{InputSource, InputsPage, InputsRead, TaskFiles};
use antfarm_scheduler::{AttemptId, Capability, PlacedInput, Shape, State};

use super::connections::Connection;
use super::convert;

/// The message that must precede an attempt's assignment, if any. Fails if the forager is too old for the node.
pub(super) fn for_assignment(
    state: &State,
    shape: &Shape,
    id: AttemptId,
    connection: &Connection,
) -> Result<Option<TaskFiles>, Arc<str>> {
    if !connection.supports(Capability::Files) {
        // The scheduler never assigns such a node to an old forager, so the forager was downgraded after the assignment.
        if shape.needs_files(id.instance.node) {
            return Err("files, inputs, outputs and persistent workers need a forager newer than 0.1.1".into());
        }
        return Ok(None);
    }
    let (bundle, files) = (shape.bundle(), shape.files(id.instance.node));
    if bundle.is_none() && files.is_none() {
        return Ok(None);
    }
    let outputs = files.map(|files| files.outputs.clone()).unwrap_or_default();
    Ok(Some(TaskFiles {
        attempt: convert::attempt_ref(id),
        bundle,
        has_inputs: files.is_some_and(|files| !files.inputs.is_empty()),
        namespace: state.namespace().filter(|_| !outputs.is_empty()),
        outputs,
    }))
}

/// One page of an attempt's inputs, if the attempt is open on this forager.
pub(super) fn inputs(
    state: &State,
    forager: ForagerNo,
    InputsRead { attempt, from }: InputsRead,
) -> Option<InputsPage> {
    state.forager(forager)?.attempt(&convert::attempt_id(attempt))?;
    let (placed, next) = state.graph(attempt.graph)?.inputs(attempt.node, from, InputsPage::MAX_SOURCES);
    let source = |PlacedInput { producer, outputs, path, place }| InputSource { producer, outputs, path, place };
    Some(InputsPage { attempt, from, sources: placed.into_iter().map(source).collect(), next })
}
