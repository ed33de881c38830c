//! What an operator does with a workflow that has files: it downloads the outputs, and may delete the graph.

use antfarm_client::api::ProblemType;

use super::WorkflowOperator;
use crate::history::{FileSet, RunEnd, Step, Workflow, WorkflowEvent};
use crate::work::OperatorContext;
use crate::work::files::download;

/// The percentage of workflows that are deleted after their last run.
const DELETE_PERCENT: u64 = 60;

impl<S: OperatorContext> WorkflowOperator<S> {
    /// Reads the outputs of each instance that has any. Gives up when the cluster or the store is unavailable.
    pub(super) async fn download_outputs(&mut self, spec: &Workflow, end: &RunEnd) {
        let children = spec.children();
        let step = |node| spec.step(node).or_else(|| children.iter().find_map(|child| child.spec.step(node)));
        let has_outputs = |step: &Step| step.has_outputs() && step.is_program();
        for one in end.instances.iter().filter(|one| step(&one.node).is_some_and(has_outputs)) {
            let Some(fence) = end.results.get(&one.id).and_then(|result| result["fence"].as_u64()) else { continue };
            let (run, instance) = (end.run, one.id.clone());
            match download(&self.context.client(), &spec.id, &instance).await {
                Ok(files) => self.record(WorkflowEvent::Downloaded { run, instance, files }),
                Err(error) if error.is_problem(ProblemType::FilesGone) => {
                    self.record(WorkflowEvent::FilesGone { instance, fence });
                }
                Err(error) if error.is_problem(ProblemType::Conflict) => {
                    self.record(WorkflowEvent::Downloaded { run, instance, files: FileSet::new() });
                }
                Err(_) => return,
            }
        }
    }

    pub(super) async fn delete_sometimes(&mut self) {
        let _working = self.context.begin_work();
        if self.context.has_work() && self.random.percent(DELETE_PERCENT) {
            self.record(WorkflowEvent::Deleting);
            let _ = self.client.delete_graph(&self.graph).await; // the graph may stay
        }
    }
}
