//! Keeps the commands and functions of earlier releases working.
//!
//! Format versions 1 and 2 have three commands that define a tool. They define a schedule without a bundle, trigger it
//! without parameters, cancel and resume a graph without a choice, retry one from a single node, end a drill without
//! results, and mark a permanent failure by a prefix in its message. These forms are upgraded when they are applied. A
//! current command is stored in the oldest form that can express it.

#![expect(deprecated, reason = "this module converts the deprecated commands")]

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;

use antfarm_model::{
    FeatureLevel, ForagerNo, Graph, Incarnation, Manifest, NodeNo, PERMANENT_FAILURE, ProtocolLevel, RenderError, Span,
    ToolLimits, Workflow,
};

use crate::command::{
    AttemptOutcome, Command, DrillCommand, Entry, GraphSource, LeaseCommand, LimitedTool, Retry, RetryCommand,
    ScheduleCommand,
};
use crate::machine::State;
use crate::state::{AttemptHistory, GraphRecord, Instance, RestorePlan, Tool};
pub use crate::state::{AttemptHistory as Story, Penalties as Standing, ToolQuarantine as ToolStanding};
use crate::storage::encode_workflow;

impl Instance {
    /// The former name of [`Instance::history_mut`].
    #[deprecated(since = "0.2.0", note = "use `history_mut`")]
    pub fn story_mut(&mut self) -> &mut AttemptHistory {
        self.history_mut()
    }
}

impl GraphRecord {
    /// Like [`arguments_within`](Self::arguments_within), without an index and with a size limit of
    /// [`GraphRecord::MAX_ARGS_BYTES`].
    pub fn arguments(&self, node: NodeNo) -> Result<String, RenderError> {
        self.arguments_within(node, None, Self::MAX_ARGS_BYTES)
    }
}

impl Command {
    /// The current form of a command, which may be one of an earlier release.
    #[doc(hidden)]
    #[expect(clippy::wildcard_enum_match_arm, reason = "no newer command has a released form to upgrade")]
    pub fn upgraded(&self) -> Cow<'_, Self> {
        let tool = |manifest: &Manifest, disconnect_grace, limits| {
            Self::define_tool(Tool { disconnect_grace, limits, ..manifest.clone().into() })
        };
        let schedule = |definition, bundle| {
            Self::Schedule(ScheduleCommand::Apply { definition: Arc::clone(definition), bundle, expect_within: None })
        };
        Cow::Owned(match self {
            Self::PutTool(manifest) => tool(manifest, None, ToolLimits::default()),
            Self::PutLimitedTool(limited) => tool(&limited.manifest, limited.grace, limited.limits),
            Self::Lease(LeaseCommand::PutToolWithGrace { manifest, grace }) => {
                tool(manifest, Some(*grace), ToolLimits::default())
            }
            Self::End { forager, attempts, outcome } => match outcome.upgraded() {
                Some(outcome) => Self::End { forager: *forager, attempts: *attempts, outcome },
                None => return Cow::Borrowed(self),
            },
            Self::Schedule(ScheduleCommand::Put(definition)) => schedule(definition, None),
            Self::Schedule(ScheduleCommand::Define { definition, bundle }) => schedule(definition, *bundle),
            &Self::RetryGraph(retry) => retry.into(),
            Self::Schedule(ScheduleCommand::Trigger { id, request }) => Self::Schedule(ScheduleCommand::TriggerRun {
                id: id.clone(),
                request: *request,
                params: BTreeMap::new(),
                repeats: None,
            }),
            &Self::CancelGraph { graph } => Self::Cancel { graph, cleanup: None },
            &Self::ResumeGraph { graph } => Self::Resume { graph, deadlines: None },
            &Self::Drill(DrillCommand::End { id, outcome }) => {
                Self::Drill(DrillCommand::Finish { id, outcome, results: Vec::new() })
            }
            _ => return Cow::Borrowed(self),
        })
    }

    /// The oldest form that expresses the command.
    #[expect(clippy::wildcard_enum_match_arm, reason = "the other commands have one form")]
    pub(crate) fn downgraded(&self) -> Cow<'_, Self> {
        Cow::Owned(match self {
            Self::DefineTool(tool) if tool.resources.is_empty() => match Tool::clone(tool) {
                Tool { manifest, disconnect_grace: grace, limits, resources: _ } if !limits.is_empty() => {
                    Self::PutLimitedTool(Box::new(LimitedTool { manifest, grace, limits }))
                }
                Tool { manifest, disconnect_grace: Some(grace), limits: _, resources: _ } => {
                    Self::Lease(LeaseCommand::PutToolWithGrace { manifest, grace })
                }
                Tool { manifest, disconnect_grace: None, limits: _, resources: _ } => Self::PutTool(manifest),
            },
            Self::End { forager, attempts, outcome: AttemptOutcome::FailedPermanently { kind, message } } => {
                let outcome =
                    AttemptOutcome::Failed { kind: *kind, message: format!("{PERMANENT_FAILURE}{message}").into() };
                Self::End { forager: *forager, attempts: *attempts, outcome }
            }
            Self::Schedule(
                ScheduleCommand::Define { definition, bundle: None }
                | ScheduleCommand::Apply { definition, bundle: None, expect_within: None },
            ) => Self::Schedule(ScheduleCommand::Put(Arc::clone(definition))),
            Self::Schedule(ScheduleCommand::Apply { definition, bundle, expect_within: None }) => {
                Self::Schedule(ScheduleCommand::Define { definition: Arc::clone(definition), bundle: *bundle })
            }
            Self::Retry(retry) if retry.revision.is_none() && retry.from.len() <= 1 => {
                let RetryCommand { graph, run, ref from, repeat_irrevocable, revision: _ } = **retry;
                Self::RetryGraph(Retry { graph, run, from: from.first().copied(), repeat_irrevocable })
            }
            Self::Schedule(ScheduleCommand::TriggerRun { id, request, params, repeats: None }) if params.is_empty() => {
                Self::Schedule(ScheduleCommand::Trigger { id: id.clone(), request: *request })
            }
            &Self::Cancel { graph, cleanup: None } => Self::CancelGraph { graph },
            &Self::Resume { graph, deadlines: None } => Self::ResumeGraph { graph },
            Self::Drill(DrillCommand::Finish { id, outcome, results }) if results.is_empty() => {
                Self::Drill(DrillCommand::End { id: *id, outcome: *outcome })
            }
            _ => return Cow::Borrowed(self),
        })
    }
}

impl From<Retry> for Command {
    fn from(Retry { graph, run, from, repeat_irrevocable }: Retry) -> Self {
        let from = from.into_iter().collect();
        Self::Retry(Box::new(RetryCommand { graph, run, from, repeat_irrevocable, revision: None }))
    }
}

impl AttemptOutcome {
    /// Converts a failure whose message prefix marks it as permanent to `FailedPermanently`; `None` for any other
    /// outcome. The forager protocol and the stored formats use the prefix.
    #[doc(hidden)]
    pub fn upgraded(&self) -> Option<Self> {
        let Self::Failed { kind, message } = self else { return None };
        Some(Self::FailedPermanently { kind: *kind, message: message.strip_prefix(PERMANENT_FAILURE)?.into() })
    }

    /// Whether the program succeeded with unusable output, or the forager marked the failure as permanent.
    pub fn is_permanent_failure(&self) -> bool {
        self.forbids_retry() || self.failure().is_some_and(|(_, message)| message.starts_with(PERMANENT_FAILURE))
    }
}

impl GraphSource {
    /// Encodes a graph for [`GraphSource::Inline`] or for an upload.
    pub fn encode(graph: &Graph) -> Vec<u8> {
        Self::encode_graph(&graph.clone().into())
    }

    /// Like [`encode`](Self::encode). If a node uses `for_each`, `when` or relative times, the bytes need feature level
    /// 2.
    pub fn encode_workflow(Workflow { graph, controls, constraints }: &Workflow) -> Vec<u8> {
        encode_workflow(&graph.clone().into(), controls, constraints)
    }
}

impl Entry {
    pub(crate) fn downgraded(&self) -> Cow<'_, Self> {
        let mut entry = Cow::Borrowed(self);
        for (at, command) in self.commands.iter().enumerate() {
            if let Cow::Owned(released) = command.downgraded() {
                entry.to_mut().commands[at] = released;
            }
        }
        entry
    }
}

impl LeaseCommand {
    /// Builds a [`LeaseCommand::SetLevel`] from a protocol level. For compatibility, that command's field is a
    /// `FeatureLevel`.
    #[doc(hidden)]
    pub const fn set_protocol_level(forager: ForagerNo, incarnation: Incarnation, level: ProtocolLevel) -> Self {
        Self::SetLevel { forager, incarnation, level: FeatureLevel(level.0) }
    }
}

impl State {
    /// Returns the first state of a cluster that replaces this one. The replaced cluster may have kept running after
    /// this state was saved.
    ///
    /// All foragers are lost, schedules and open graphs are paused, and unfinished irrevocable instances need a
    /// decision. The result is deterministic, is at feature level 3, and awaits an [`Activation`](crate::Activation).
    /// O(instances).
    #[must_use]
    pub fn into_restored(self, plan: RestorePlan) -> Self {
        self.into_restored_assuming(plan, Span(0))
    }

    /// The recorded protocol level of a forager.
    pub fn forager_level(&self, forager: ForagerNo) -> FeatureLevel {
        self.protocol_level(forager).map_or(FeatureLevel::V1, |level| FeatureLevel(level.0))
    }
}
