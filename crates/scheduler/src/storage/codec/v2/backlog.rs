//! The stored form of the backlog.

use std::sync::Arc;

use crate::state::{Change, Checkpoint, Edges, Settled, Task};
use crate::storage::codec::frozen::{Frozen, frozen};
use crate::storage::snapshot::BacklogRecord;

frozen! {
    enum BacklogRecordV2 for BacklogRecord {
        Header { budget: u32, served: u64 },
        Checkpoint { graph: u64, checkpoint: CheckpointV2 },
        Tasks { graph: u64, tasks: Vec<TaskV2> },
    }
}

frozen! {
    enum TaskV2 for Task {
        Roots { next: u32 },
        Schedule { next: u32, end: u32 },
        Deadline { kind: u32, next: u32 },
        Settle { settled: SettledV2, next: u32 },
        Release { settled: SettledV2, next: u32 },
        CheckArguments { node: u32, next: u32, bytes: u32 },
        Sweep { node: u32, next: u32, change: ChangeV2 },
        SkipDependents { node: u32, index: u32, only_results: bool },
        Skip { node: u32, edges: EdgesV2, only_results: bool, next: u32 },
        CheckItems { node: u32, next: u32, bytes: u32 },
        OpenGate { node: u32, next: u32 },
        Halt { next: u32 },
    }
}

frozen! { struct CheckpointV2 for Checkpoint { fired: u32, skipped: Vec<(u32, bool)> } }
frozen! { struct SettledV2 for Settled { node: u32, index: u32, last: bool, with_result: bool } }
frozen! { enum ChangeV2 for Change { Ready, Fail(why: Arc<str>), Skip, Expire, Halt } }
frozen! { enum EdgesV2 for Edges { Any, WholeNode, Instance(index: u32) } }

#[cfg(test)]
mod tests {
    use antfarm_model::{GraphNo, NodeNo};

    use super::*;

    #[test]
    fn task_and_checkpoint_encodings_match_the_golden_bytes() {
        let encode = |record| antfarm_binary::encode(&BacklogRecordV2::freeze(&record));
        let (graph, node, next) = (GraphNo(10), NodeNo(20), 30);
        let checkpoint = Checkpoint { fired: 5, skipped: [(node, true)].into() };
        assert_eq!(encode(BacklogRecord::Checkpoint { graph, checkpoint }), [1, 10, 5, 1, 20, 1]);
        let settled = Settled { node, index: 40, last: true, with_result: false };
        let sweep = |change| Task::Sweep { node, next, change };
        let skip = |edges| Task::Skip { node, edges, only_results: true, next };
        let tasks: [(Task, &[u8]); 18] = [
            (Task::Roots { next }, &[0, 30]),
            (Task::Schedule { next, end: 40 }, &[1, 30, 40]),
            (Task::Deadline { kind: 40, next }, &[2, 40, 30]),
            (Task::Settle { settled, next }, &[3, 20, 40, 1, 0, 30]),
            (Task::Release { settled, next }, &[4, 20, 40, 1, 0, 30]),
            (Task::CheckArguments { node, next, bytes: 40 }, &[5, 20, 30, 40]),
            (sweep(Change::Ready), &[6, 20, 30, 0]),
            (sweep(Change::Fail("x".into())), &[6, 20, 30, 1, 1, b'x']),
            (sweep(Change::Skip), &[6, 20, 30, 2]),
            (sweep(Change::Expire), &[6, 20, 30, 3]),
            (Task::SkipDependents { node, index: 40, only_results: true }, &[7, 20, 40, 1]),
            (skip(Edges::Any), &[8, 20, 0, 1, 30]),
            (skip(Edges::WholeNode), &[8, 20, 1, 1, 30]),
            (skip(Edges::Instance(40)), &[8, 20, 2, 40, 1, 30]),
            (Task::CheckItems { node, next, bytes: 40 }, &[9, 20, 30, 40]),
            (Task::OpenGate { node, next }, &[10, 20, 30]),
            (Task::Halt { next }, &[11, 30]),
            (sweep(Change::Halt), &[6, 20, 30, 4]),
        ];
        for (task, bytes) in tasks {
            assert_eq!(encode(BacklogRecord::Tasks { graph, tasks: vec![task] }), [&[2, 10, 1], bytes].concat());
        }
    }
}
