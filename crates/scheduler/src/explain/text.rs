//! Renders explanations as text: the reason, and what would change it.

use std::fmt;

use antfarm_model::{EffectClass, Fence, MissingSecrets, Name, SHELL_TOOL, Span, When};

use super::reason::{Cause, Obstacle, Reason};
use super::words::{Plural, RoundedSpan};
use super::{Explanation, resources};
use crate::command::{Blocker, BlockerState};
use crate::state::{CancelReason, InstanceState};

impl fmt::Display for Explanation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.reason.fmt(f)
    }
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::WaitsFor { first, count } | Self::WaitsForEnd { first, count, .. } => {
                write!(f, "it waits for {}", first.join(", "))?;
                more(f, first.len(), *count)
            }
            Self::NotBefore(moment) => write!(f, "it must not start before {moment}"),
            Self::HeldBack { left, failures, tries } => {
                write!(
                    f,
                    "{failures} of its {tries} allowed attempts failed; the next starts in {}",
                    RoundedSpan(*left)
                )
            }
            Self::PreviousCluster { left } => {
                write!(f, "an attempt from before the restore may still run; its lease ends in {}", RoundedSpan(*left))
            }
            Self::Paused => f.write_str("its graph is paused"),
            Self::DeadlineHeld => f.write_str("its graph is paused since a restore, and a deadline has passed"),
            Self::DeadlinePassed => f.write_str("its deadline has passed, and it is about to expire"),
            Self::NoForagerWithTool { tool, lost } => no_forager_with(f, tool, lost),
            Self::PinNotMet { forager, obstacle } => {
                write!(f, "it is pinned to forager {forager}, which {obstacle}")
            }
            Self::NoForagerAvailable { tool, obstacles, count } => {
                write!(f, "no forager with the tool {tool} can take it: ")?;
                list(f, obstacles)?;
                more(f, obstacles.len(), *count)
            }
            Self::NoFreeSlot { tool, full, others } => no_free_slot(f, tool, *full, others),
            Self::InQueue { class, before, full } => {
                let (before, full) = (Plural(*before, "instance"), Plural(*full, "forager"));
                write!(
                    f,
                    "it is queued behind {before} of class {class}, and all slots of {full} that could run it are in \
                     use"
                )
            }
            Self::ToolAtLimit { tool, limit } => write!(f, "the tool {tool} is at its max_concurrent of {limit}"),
            Self::RateLimited { tool, rate, .. } => {
                write!(f, "the tool {tool} is at its rate of {} per {}", rate.count, rate.per)
            }
            Self::GraphAtLimit { limit } => write!(f, "its graph is at its max_parallel of {limit}"),
            Self::ToolBlocked { tool, limit, blockers } => {
                blocked(f, &Self::ToolAtLimit { tool: tool.clone(), limit: *limit }, blockers)
            }
            Self::GraphBlocked { limit, blockers } => blocked(f, &Self::GraphAtLimit { limit: *limit }, blockers),
            Self::NoForagerWithLabels { tool, requires } => {
                write!(f, "no forager with the tool {tool} has the required labels:")?;
                requires.iter().try_for_each(|(name, value)| write!(f, " {name}={value:?}"))
            }
            Self::NoForagerWithSecrets { pin, missing } => no_secrets(f, pin.as_ref(), missing),
            Self::NoForagerWithStore { tool, has_store } => no_store(f, tool, *has_store),
            Self::FairShare { class, open, others } => {
                let (others, open) = (Plural(*others, "other graph"), Plural(*open as usize, "open attempt"));
                write!(f, "all slots are in use, and its graph shares class {class} with {others}; it has {open} there")
            }
            Self::AboutToBeAssigned => f.write_str("it is about to be assigned"),
            Self::Assigned { forager, fence, ago } => {
                write!(f, "it was assigned to forager {forager} {} ago (fencing token {fence})", RoundedSpan(*ago))?;
                f.write_str(", which has not reported its start")
            }
            Self::Runs { forager, fence, ran_for, .. } => {
                let ran_for = RoundedSpan(*ran_for);
                write!(f, "it has been running on forager {forager} for {ran_for} (fencing token {fence})")
            }
            Self::Uploading { forager, fence } => {
                write!(f, "its program succeeded, and forager {forager} is storing its outputs (fencing token {fence})")
            }
            Self::BeingCancelled { forager, fence, why } => {
                let why = cancelled(*why);
                write!(f, "it is being cancelled on forager {forager} (fencing token {fence}), because {why}")
            }
            Self::DisconnectGrace { forager, grace, .. } => {
                write!(f, "its forager {forager} is unreachable, and its tool has a disconnect_grace of {grace}")
            }
            Self::ForagerSilent { forager, .. } => {
                write!(f, "its forager {forager} is disconnected or has missed heartbeats")
            }
            Self::UploaderSilent { forager, .. } => {
                write!(f, "its program succeeded, but forager {forager} stopped responding while storing its outputs")
            }
            Self::NeedsDecision { why, fence, forager, .. } => {
                let at = forager.as_ref().map_or_default(|forager| format!(" on forager {forager}"));
                write!(f, "it is unknown whether the attempt{at} (fencing token {fence}) took effect: {why}")
            }
            Self::Succeeded { decided_by: Some(by), .. } => write!(f, "{by} decided that it succeeded"),
            Self::Succeeded { forager: Some(forager), .. } => write!(f, "it ran on forager {forager}"),
            Self::Succeeded { forager: None, .. } => f.write_str("it has a result"),
            Self::Failed { why, attempts } => write!(f, "after {}: {why}", Plural(*attempts as usize, "attempt")),
            Self::Expired { deadline, attempts } => {
                let deadline = deadline.map_or_default(|deadline| format!(" {deadline}"));
                let before = if *attempts > 0 { "it had a result" } else { "it could start" };
                write!(f, "its deadline{deadline} passed before {before}")
            }
            Self::Cancelled(cause) | Self::Skipped(cause) => cause.fmt(f),
            Self::Flow(reason) => reason.fmt(f),
            Self::NoForagerWithResources(shortage) => write!(f, "no forager is large enough: {shortage}"),
            Self::NoFreeResources { shortage, .. } => write!(f, "{shortage} to spare"),
        }
    }
}

fn no_forager_with(f: &mut fmt::Formatter<'_>, tool: &Name, lost: &[Name]) -> fmt::Result {
    if tool.as_str() == SHELL_TOOL {
        f.write_str("no forager allows shell commands")?;
    } else {
        write!(f, "no forager has the tool {tool}")?;
    }
    let names = lost.iter().map(Name::as_str).collect::<Vec<_>>().join(", ");
    if lost.is_empty() { Ok(()) } else { write!(f, " any more (lost: {names})") }
}

fn no_secrets(f: &mut fmt::Formatter<'_>, pin: Option<&Name>, missing: &MissingSecrets) -> fmt::Result {
    match pin {
        Some(forager) => write!(f, "it is pinned to forager {forager}, which does not have {missing}"),
        None => write!(f, "no forager that could run it has {missing}"),
    }
}

fn no_store(f: &mut fmt::Formatter<'_>, tool: &Name, has_store: bool) -> fmt::Result {
    f.write_str("it has inputs or outputs, and ")?;
    if has_store {
        write!(f, "no forager with the tool {tool} has the cluster's store")
    } else {
        f.write_str("the leader has not reached a store")
    }
}

fn no_free_slot(f: &mut fmt::Formatter<'_>, tool: &Name, full: usize, others: &[(Name, Obstacle)]) -> fmt::Result {
    let full = Plural(full, "forager");
    write!(f, "it is next in its class, and all slots of {full} with the tool {tool} are in use")?;
    if others.is_empty() { Ok(()) } else { f.write_str("; ").and_then(|()| list(f, others)) }
}

impl Explanation {
    /// Describes what would change the instance's state; `None` if there is nothing to change.
    pub fn change(&self) -> Option<String> {
        let graph = self.path.split('/').next().unwrap_or_default();
        Some(match &self.reason {
            Reason::WaitsFor { .. } => "it becomes ready when its dependencies have succeeded".into(),
            Reason::WaitsForEnd { when, .. } => {
                let condition = match when {
                    When::Success => {
                        ", if none of them failed; with `when: any_succeeded`, one dependency must also succeed"
                    }
                    When::Failure => ", if one of them failed",
                    When::Always => "",
                };
                format!("it becomes ready when all nodes upstream of it have ended{condition}")
            }
            Reason::NotBefore(_) => "it becomes ready at that time".into(),
            Reason::HeldBack { .. } | Reason::PreviousCluster { .. } | Reason::AboutToBeAssigned => {
                "nothing needs to be done".into()
            }
            Reason::Paused => format!("`antfarm graph resume {graph}` resumes it"),
            Reason::DeadlineHeld => format!("`antfarm graph resume {graph} --deadlines waive|expire` resumes it"),
            Reason::DeadlinePassed => "it expires shortly".into(),
            Reason::NoForagerWithTool { tool, .. } if tool.as_str() == SHELL_TOOL => {
                "set `allow_shell = true` on a forager and reload it, or use `antfarm dev --allow-shell`".into()
            }
            Reason::NoForagerWithTool { tool, .. } => {
                format!("add {tool} to the tools of a forager and reload it, or start a forager that has it")
            }
            Reason::PinNotMet { forager, obstacle } => obstacle.remedy(forager),
            Reason::NoForagerAvailable { obstacles, .. } => {
                obstacles.first().map(|(forager, obstacle)| obstacle.remedy(forager))?
            }
            Reason::NoFreeSlot { .. } => "a free slot, or another forager with the tool".into(),
            Reason::InQueue { .. } => "free slots, more foragers, or an earlier deadline".into(),
            Reason::ToolAtLimit { .. } => {
                "an attempt of the tool ends, or `antfarm tool apply` raises the limit".into()
            }
            Reason::RateLimited { left: Some(left), .. } => {
                format!("the tool's next attempt starts in {}", RoundedSpan(*left))
            }
            Reason::RateLimited { left: None, .. } => "the tool's assigned attempts start, and a period passes".into(),
            Reason::GraphAtLimit { .. } => "an attempt of the graph ends".into(),
            Reason::ToolBlocked { blockers, .. } | Reason::GraphBlocked { blockers, .. } => release(blockers.first()?),
            Reason::NoForagerWithLabels { .. } => {
                "set them under `[labels]` on a forager with the tool and reload it".into()
            }
            Reason::NoForagerWithSecrets { missing, .. } => missing.remedy(),
            Reason::NoForagerWithStore { has_store, .. } => {
                let whose = if *has_store { "a forager with the tool" } else { "the queens" };
                format!("set or correct `[store]` on {whose}, or repair the store; `antfarm store status` shows why")
            }
            Reason::FairShare { .. } => "a free slot; it goes to the graph with the fewest open attempts".into(),
            Reason::Assigned { .. } => {
                "the forager starts it when a slot is free, or returns it; a lost assignment is resent".into()
            }
            Reason::Runs { left, .. } => format!("it finishes, or times out in {}", RoundedSpan(*left)),
            Reason::Uploading { .. } => "it succeeds when its outputs are stored; the timeout has stopped".into(),
            Reason::BeingCancelled { .. } => "the forager confirms that it has stopped, or is lost".into(),
            Reason::DisconnectGrace { left, .. } => {
                format!("it continues if the forager returns; otherwise it is reissued in {}", RoundedSpan(*left))
            }
            Reason::ForagerSilent { lease_left, effects, .. } => silent(*effects, *lease_left),
            Reason::UploaderSilent { lease_left, effects, .. } => awaits_lease(*effects, *lease_left),
            Reason::NeedsDecision { fence, proven, .. } => decide_command(&self.path, *fence, *proven),
            Reason::Skipped(Cause::ConditionFalse { join: Some(join), .. }) => {
                format!(
                    "if {join} should run although a branch before it is skipped, give it `when: any_succeeded`, or \
                     `when: none_failed` below feature level 4"
                )
            }
            Reason::Succeeded { .. }
            | Reason::Skipped(Cause::NoFailure(_) | Cause::ConditionFalse { .. } | Cause::NoSuccess { .. }) => {
                return None;
            }
            Reason::Flow(reason) => return reason.change(&self.path),
            Reason::NoForagerWithResources(_) => {
                "start a larger forager, set `[resources]` on one, or request less".into()
            }
            Reason::NoFreeResources { reserved_for, .. } => resources::change(reserved_for.as_deref(), &self.path),
            Reason::Failed { .. } | Reason::Expired { .. } | Reason::Cancelled(_) | Reason::Skipped(_) => {
                format!("`antfarm graph retry {graph}` runs it again and keeps what succeeded")
            }
        })
    }
}

fn decide_command(path: &str, fence: Fence, is_proven: bool) -> String {
    let assume = if is_proven { "" } else { " (retry also needs --assume-ended)" };
    let quote = if path.contains('[') { "'" } else { "" };
    format!("`antfarm node decide {quote}{path}{quote} retry|succeed|fail --fence {fence} --why TEXT`{assume}")
}

fn blocked(f: &mut fmt::Formatter<'_>, limit: &Reason, blockers: &[Blocker]) -> fmt::Result {
    write!(f, "{limit}")?;
    blockers.iter().try_for_each(|blocker| write!(f, "; {blocker}"))
}

/// Describes what would stop a blocker from counting against the limit.
fn release(blocker: &Blocker) -> String {
    if let BlockerState::Undecided(fence) = blocker.state {
        format!("its forager reports the end, or {}", decide_command(&blocker.path(), fence, false))
    } else {
        "that forager reports the end, or its lease and any disconnect grace expire".into()
    }
}

/// Describes what will happen to an attempt whose forager is silent.
fn silent(effects: EffectClass, lease_left: Span) -> String {
    if !effects.may_overlap() {
        return awaits_lease(effects, lease_left);
    }
    let lease = RoundedSpan(lease_left);
    format!("it is also assigned to another forager, or continues if its forager returns; the lease expires in {lease}")
}

fn awaits_lease(effects: EffectClass, lease_left: Span) -> String {
    let lease = RoundedSpan(lease_left);
    let next = if effects == EffectClass::Irrevocable { "needs a decision" } else { "is retried" };
    format!("it continues if the forager returns; otherwise it {next} when the lease expires, in {lease}")
}

const fn cancelled(why: CancelReason) -> &'static str {
    match why {
        CancelReason::GraphStopped => "its graph was cancelled or failed",
        CancelReason::Deadline => "its deadline passed",
        CancelReason::Timeout => "it exceeded its timeout",
        CancelReason::Superseded => "another attempt finished first",
    }
}

impl fmt::Display for Cause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::ConditionFalse { name, condition, values, .. } => {
                write!(f, "the condition of {name} is false: {condition}")?;
                let values: Vec<String> = values.iter().map(|(path, value)| format!("{path} is {value}")).collect();
                if values.is_empty() { Ok(()) } else { write!(f, " ({})", values.join(", ")) }
            }
            Self::GraphCancelled => f.write_str("its graph was cancelled"),
            Self::Node { name, state, ended_graph } => {
                let what = match state {
                    InstanceState::Failed => "failed",
                    InstanceState::Expired => "expired",
                    InstanceState::Waiting
                    | InstanceState::Ready
                    | InstanceState::Assigned
                    | InstanceState::Running
                    | InstanceState::Succeeded
                    | InstanceState::Cancelled
                    | InstanceState::Skipped
                    | InstanceState::NeedsDecision => "ended without a result",
                };
                let rest = if *ended_graph { ", which ended the graph" } else { ", and this node depends on it" };
                write!(f, "{name} {what}{rest}")
            }
            Self::NoSuccess { join, example } => {
                write!(f, "no dependency of {join} has succeeded; for example, ")?;
                if let Self::Node { name, .. } = &**example {
                    write!(f, "{name} is optional and has no result")
                } else {
                    example.fmt(f)
                }
            }
            Self::Unknown => f.write_str("a dependency has no result"),
            Self::NoFailure(name) => write!(f, "{name} runs only after a failure, and nothing before it failed"),
        }
    }
}

impl fmt::Display for Obstacle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unknown => f.write_str("has never registered, or was removed"),
            Self::LacksTool => f.write_str("does not have the tool"),
            Self::LacksLabels => f.write_str("lacks a label that the node requires"),
            Self::LacksStore => f.write_str("has not reached the cluster's store"),
            Self::Lost => f.write_str("is lost"),
            Self::Stopped => f.write_str("has stopped"),
            Self::Outdated => f.write_str(
                "is too old for files, workers, a disconnect_grace, arguments over 1 MiB or the keys of for_each items",
            ),
            Self::Suspect => f.write_str("is disconnected or has missed heartbeats"),
            Self::NotConnected => f.write_str("is not connected to the leader"),
            Self::Draining => f.write_str("is draining"),
            Self::Quarantined { left, reason } => {
                write!(f, "is quarantined for {} after too many consecutive rejections", RoundedSpan(*left))?;
                reason.map_or(Ok(()), |reason| write!(f, " (last: {})", reason.as_str()))
            }
            Self::ToolQuarantined { left } => {
                write!(f, "gets no such work for {} after too many immediate failures", RoundedSpan(*left))
            }
            Self::BacksOff { left } => write!(f, "rejected it, and can be assigned it again in {}", RoundedSpan(*left)),
            Self::HasAttempt => f.write_str("already has an attempt of it"),
            Self::Full => f.write_str("has no free slot"),
        }
    }
}

impl Obstacle {
    /// Describes how to remove the obstacle.
    fn remedy(self, forager: &Name) -> String {
        match self {
            Self::Unknown => format!("start a forager named {forager}"),
            Self::LacksTool => format!("add the tool to the configuration of {forager} and reload it"),
            Self::LacksLabels => format!("set the required `[labels]` on {forager} and reload it"),
            Self::LacksStore => {
                format!("set or correct `[store]` on {forager}, or repair the store; `antfarm store status` shows why")
            }
            Self::Stopped => format!("start {forager}"),
            Self::Outdated => format!("stop {forager} and start it with the current version"),
            Self::Lost | Self::Suspect | Self::NotConnected => {
                format!("start {forager}, or repair its connection to the queens")
            }
            Self::Draining => format!("`antfarm forager undrain {forager}`, or start it again"),
            Self::Quarantined { .. } | Self::ToolQuarantined { .. } => {
                format!("the quarantine expires by itself; `antfarm forager undrain {forager}` ends it at once")
            }
            Self::BacksOff { .. } | Self::HasAttempt => "nothing needs to be done".into(),
            Self::Full => "a free slot on that forager".into(),
        }
    }
}

fn list(f: &mut fmt::Formatter<'_>, obstacles: &[(Name, Obstacle)]) -> fmt::Result {
    for (number, (forager, obstacle)) in obstacles.iter().enumerate() {
        let between = if number > 0 { "; " } else { "" };
        write!(f, "{between}{forager} {obstacle}")?;
    }
    Ok(())
}

fn more(f: &mut fmt::Formatter<'_>, listed: usize, count: usize) -> fmt::Result {
    if count > listed { write!(f, " and {} more", count - listed) } else { Ok(()) }
}
