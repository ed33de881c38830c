//! The snapshot records of the backlog.

use std::sync::Arc;

use antfarm_model::GraphNo;

use crate::levels::Rule;
use crate::state::{Backlog, Checkpoint, Core, GraphPhase, Task};

/// Maximum number of tasks in one snapshot record.
const TASKS_PER_RECORD: usize = 16_384;

/// A snapshot record of the backlog. These records come after those of the graphs.
#[derive(Debug)]
pub(crate) enum BacklogRecord {
    Header { budget: u32, served: GraphNo },
    Checkpoint { graph: GraphNo, checkpoint: Checkpoint },
    Tasks { graph: GraphNo, tasks: Vec<Task> },
}

impl BacklogRecord {
    /// The backlog's snapshot records. Values that equal their defaults are omitted.
    pub(crate) fn all(core: &Core) -> impl Iterator<Item = Self> + Send + '_ {
        let Backlog { budget, served, .. } = core.backlog;
        let header = (core.backlog != Backlog::default()).then_some(Self::Header { budget, served });
        let checkpoints = (core.graphs.values())
            .filter(|graph| core.follows(Rule::WorkBudget) && graph.checkpoint != Checkpoint::default())
            .map(|graph| Self::Checkpoint { graph: graph.no, checkpoint: graph.checkpoint.clone() });
        let tasks = core.backlog.tasks.iter().flat_map(|(graph, tasks)| {
            (0..tasks.len()).step_by(TASKS_PER_RECORD).map(|start| Self::Tasks {
                graph: *graph,
                tasks: tasks.range(start..).take(TASKS_PER_RECORD).cloned().collect(),
            })
        });
        header.into_iter().chain(checkpoints).chain(tasks)
    }

    /// Adds the record to a state that is being loaded. Returns `None` if the record is inconsistent with that state.
    pub(crate) fn load(self, core: &mut Core) -> Option<()> {
        match self {
            _ if !core.follows(Rule::WorkBudget) => return None,
            Self::Header { budget: 0, .. } => return None,
            Self::Header { budget, served } => (core.backlog.budget, core.backlog.served) = (budget, served),
            Self::Checkpoint { graph, checkpoint } => {
                Arc::make_mut(core.graphs.get_mut(&graph)?).checkpoint = checkpoint;
            }
            Self::Tasks { graph, tasks } => {
                if tasks.is_empty() || matches!(core.graphs.get(&graph)?.phase, GraphPhase::Stopped(_)) {
                    return None;
                }
                Arc::make_mut(core.backlog.tasks.entry(graph).or_default()).extend(tasks);
            }
        }
        Some(())
    }
}
