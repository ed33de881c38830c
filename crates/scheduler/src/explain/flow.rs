//! Explains instances whose state follows from a condition, a child, an answer or `optional`.

use std::fmt;

use antfarm_model::{NodeNo, WallTime};

use super::{Cause, Reason, View};
use crate::state::{ApprovalAnswer, ConditionState, GraphPhase, InstanceState, Stage};

/// A reason that only nodes with `if`, `graph`, `approval` or `optional` have.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FlowReason {
    /// The leader has yet to evaluate this condition.
    Evaluating(String),
    /// The leader has yet to start the instance's child.
    StartingChild,
    /// The instance's child runs.
    InChild {
        /// The number of the child's nodes that have not ended.
        left: u32,
        /// One of those nodes whose dependencies have ended.
        next: Option<String>,
    },
    /// The instance ended as this instance of its child did.
    ChildEnded {
        /// The name of the innermost instance.
        name: String,
        /// Its error; `None` if it expired.
        why: Option<String>,
    },
    /// The instance waits for an answer.
    Asking {
        /// The question.
        prompt: String,
        /// The tokens that may answer; empty if any may.
        tokens: Vec<String>,
    },
    /// The instance ended by this answer.
    Answered(Box<ApprovalAnswer>),
    /// The approval expired at this time.
    Unanswered(WallTime),
    /// The instance failed or expired for this reason, and its node is optional.
    Tolerated(Box<Reason>),
}

impl View<'_> {
    /// The reason for an instance that is shown in this state, if a condition, a child or an answer decides it.
    pub(super) fn flow(&self, shown: InstanceState) -> Option<FlowReason> {
        let (graph, shape, node) = (self.graph, self.graph.shape(), self.id.node);
        let (options, child) = (shape.options(node), shape.child_of(node, self.id.index));
        if shown == InstanceState::Waiting {
            let evaluating = || options.condition.as_ref().map(|it| FlowReason::Evaluating(it.text.trim().to_owned()));
            return match self.instance.stage {
                Stage::Asking => options.approval().map(|approval| FlowReason::Asking {
                    prompt: approval.prompt.to_string(),
                    tokens: approval.tokens.iter().map(ToString::to_string).collect(),
                }),
                _ if graph.phase == GraphPhase::Paused => None,
                Stage::Starting => Some(FlowReason::StartingChild),
                Stage::InChild => child.map(|child| FlowReason::InChild {
                    left: graph.child_progress(child).pending,
                    next: child.nodes().find_map(|node| self.unfinished(node)),
                }),
                Stage::Evaluating => evaluating(),
                Stage::None | Stage::Filtered | Stage::Tolerated => {
                    evaluating().filter(|_| graph.condition(node) == ConditionState::Evaluating)
                }
            };
        }
        if options.approval().is_some() && shown == InstanceState::Expired {
            return shape.deadline(node).map(FlowReason::Unanswered);
        }
        let is_followed = |it: &&ApprovalAnswer| {
            shown == if it.value.is_some() { InstanceState::Succeeded } else { InstanceState::Failed }
        };
        if let Some(answer) = graph.answer(node, self.id.index).filter(is_followed) {
            return Some(FlowReason::Answered(Box::new(answer.clone())));
        }
        let (node, index) = graph.failure_below(node, self.id.index).filter(|_| self.instance.state.is_final())?;
        let cause = graph.instance(node, index).filter(|cause| cause.state == InstanceState::Failed);
        Some(FlowReason::ChildEnded {
            name: graph.instance_name(node, index),
            why: cause.and_then(|it| it.text.as_deref()).map(antfarm_model::failure_cause),
        })
    }

    /// The name of a node's first unfinished instance, unless the node still waits for a dependency.
    fn unfinished(&self, node: NodeNo) -> Option<String> {
        self.graph.progress(node).filter(|progress| progress.unresolved == 0 && progress.unsettled > 0)?;
        let mut runs = self.graph.equal_ranges(&self.graph.all_of(node));
        let run = runs.find(|run| self.graph.instance(node, run.start).is_some_and(|first| !first.has_ended()))?;
        Some(self.graph.instance_name(node, run.start))
    }

    /// The cause for a skipped instance whose own `if` is false.
    pub(super) fn declined(&self, node: NodeNo, index: u32, join: Option<NodeNo>) -> Option<Cause> {
        let is_false = self.graph.condition(node) == ConditionState::Known(false)
            || self.graph.instance(node, index)?.stage == Stage::Filtered;
        let condition = self.graph.shape().options(node).condition.as_ref().filter(|_| is_false)?;
        Some(Cause::ConditionFalse {
            name: self.graph.instance_name(node, index),
            condition: condition.text.trim().to_owned(),
            values: self.graph.condition_values(node, index),
            join: join.and_then(|join| Some(self.graph.shape().node(join)?.id.to_owned())),
        })
    }
}

impl FlowReason {
    pub(super) const fn code(&self) -> &'static str {
        match self {
            Self::Evaluating(_) => "evaluating_condition",
            Self::StartingChild => "starting_sub_graph",
            Self::InChild { .. } => "runs_sub_graph",
            Self::Asking { .. } => "needs_approval",
            Self::Answered(answer) if answer.value.is_some() => "succeeded",
            Self::Answered(_) | Self::ChildEnded { why: Some(_), .. } => "failed",
            Self::Unanswered(_) | Self::ChildEnded { why: None, .. } => "expired",
            Self::Tolerated(reason) => reason.code(),
        }
    }

    /// What would change the state of the instance at `path`.
    pub(super) fn change(&self, path: &str) -> Option<String> {
        let (graph, instance) = path.split_once('/')?;
        let quoted =
            |name: &str| if name.contains('[') { format!("'{graph}/{name}'") } else { format!("{graph}/{name}") };
        Some(match self {
            Self::Evaluating(_) | Self::InChild { next: None, .. } => "nothing needs to be done".into(),
            Self::StartingChild => {
                "it starts shortly, unless `antfarm cluster status` shows a lack of memory or disk".into()
            }
            Self::InChild { next: Some(name), .. } => {
                format!("`antfarm node explain {}` shows one of them", quoted(name))
            }
            Self::ChildEnded { name, .. } => {
                format!(
                    "`antfarm node show {}` has the details, and `antfarm graph retry {graph}` continues there",
                    quoted(name)
                )
            }
            Self::Asking { .. } => format!("`antfarm node approve {}`, or `node reject`", quoted(instance)),
            Self::Answered(answer) if answer.value.is_some() => return None,
            Self::Answered(_) | Self::Unanswered(_) => format!("`antfarm graph retry {graph}` asks again"),
            Self::Tolerated(_) => format!(
                "`antfarm graph retry {graph} --from {}` runs it again, with everything after it",
                instance.split('[').next()?
            ),
        })
    }
}

impl fmt::Display for FlowReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Evaluating(condition) => write!(f, "the leader is about to evaluate its condition: {condition}"),
            Self::StartingChild => f.write_str("the leader is about to start its sub-graph"),
            Self::InChild { left, .. } => {
                write!(f, "its sub-graph runs, with {} left", super::words::Plural(*left as usize, "node"))
            }
            Self::ChildEnded { name, why: Some(why) } => write!(f, "{name} failed in its sub-graph: {why}"),
            Self::ChildEnded { name, why: None } => write!(f, "{name} expired in its sub-graph"),
            Self::Asking { prompt, tokens } if tokens.is_empty() => write!(f, "it waits for approval: {prompt}"),
            Self::Asking { prompt, tokens } => write!(f, "it waits for approval by {}: {prompt}", tokens.join(" or ")),
            Self::Answered(answer) => {
                let ApprovalAnswer { value, by, token, why, at } = &**answer;
                write!(f, "{by} {} it at {at}", if value.is_some() { "approved" } else { "rejected" })?;
                token.iter().try_for_each(|token| write!(f, " with the token {token}"))?;
                if why.is_empty() { Ok(()) } else { write!(f, ": {why}") }
            }
            Self::Unanswered(deadline) => write!(f, "its deadline {deadline} passed before it was approved"),
            Self::Tolerated(reason) => write!(f, "it is optional, so its successors get null; {reason}"),
        }
    }
}
