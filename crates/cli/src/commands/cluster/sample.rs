//! Chooses the outputs of a backup that the restore drill looks for in the store.

use antfarm_client::api::requests::{BackupOutputs, CheckFilesRequest};
use antfarm_client::view;
use antfarm_drill::OutputSample;
use antfarm_model::{GraphNo, NodeNo, Outputs};
use antfarm_scheduler::{GraphRecord, State};
use rand::seq::IteratorRandom as _;

type Found<'a> = (&'a GraphRecord, NodeNo, u32, &'a Outputs);

/// A uniform sample for one request. The open graphs come first, but leave a tenth of it to the finished ones.
pub(super) fn of(state: &State) -> OutputSample {
    let [open, finished] = [true, false].map(|is_open| committed(state, is_open).count());
    let (from_open, from_finished) = shares(open, finished);
    let mut chosen = committed(state, true).sample(&mut rand::rng(), from_open);
    chosen.extend(committed(state, false).sample(&mut rand::rng(), from_finished));
    let outputs = chosen.into_iter().map(|(graph, node, index, Outputs { key, bytes, .. })| {
        view!(BackupOutputs {
            name: format!("{}/{}", graph.shape().graph().id, graph.instance_name(node, index)),
            open: graph.finished_at.is_none(),
            namespace: key.namespace.to_string(),
            graph: key.graph.0,
            node: key.node.0,
            index: key.index,
            fence: key.fence.0,
            bytes: *bytes,
        })
    });
    OutputSample { total: open + finished, request: view!(CheckFilesRequest { outputs: outputs.collect() }) }
}

fn shares(open: usize, finished: usize) -> (usize, usize) {
    const MAX: usize = CheckFilesRequest::MAX_OUTPUTS;
    let from_open = open.min(MAX - finished.min(MAX / 10));
    (from_open, finished.min(MAX - from_open))
}

fn committed(state: &State, is_open: bool) -> impl Iterator<Item = Found<'_>> {
    let graphs = state.graphs_from(GraphNo(0));
    graphs.filter(move |graph| graph.finished_at.is_none() == is_open && graph.shape().has_outputs()).flat_map(
        |graph| {
            graph.shape().nodes().flat_map(move |(node, _)| {
                let find = move |index| Some((graph, node, index, graph.instance(node, index)?.outputs()?));
                (0..graph.instance_count(node)).filter_map(find)
            })
        },
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_sample_is_bounded_and_prefers_open_graphs_without_leaving_out_finished_ones() {
        let many = 1_000_000;
        for (counts, expected) in
            [((3, 4), (3, 4)), ((many, many), (900, 100)), ((many, 7), (993, 7)), ((20, many), (20, 980))]
        {
            assert_eq!(shares(counts.0, counts.1), expected);
        }
    }
}
