//! Requests that continue a finished graph or a schedule's run.

use serde::{Deserialize, Serialize};

/// How a finished graph is continued.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams, utoipa::ToSchema), into_params(parameter_in = Query))]
#[serde(deny_unknown_fields, default)]
#[non_exhaustive]
#[expect(clippy::struct_excessive_bools, reason = "each is a parameter of the query")]
pub struct RunOptions {
    /// The number of the run to continue; required except for a dry run. If a later run has begun, nothing changes.
    pub run: Option<u32>,
    /// The nodes to run again together with all their successors, even if they succeeded. Repeat it in a query.
    #[cfg_attr(test, param(required = false))]
    pub from: Vec<String>,
    /// Returns the plan, and changes nothing.
    #[cfg_attr(test, param(required = false))]
    pub dry_run: bool,
    /// Allows repeating irrevocable nodes whose side effects may already have happened.
    #[cfg_attr(test, param(required = false))]
    pub repeat_irrevocable: bool,
    /// Lets changed work run under earlier answers, and allows removing approvals.
    #[cfg_attr(test, param(required = false))]
    pub bypass_approvals: bool,
    /// Lists every entry in the plan, and not only the first 1,000 of each list.
    #[cfg_attr(test, param(required = false))]
    pub whole_plan: bool,
    /// Who makes the revision, at most 1,024 bytes; by default the token's name.
    pub by: Option<String>,
}

/// Selects past runs of a schedule.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct RerunRequest {
    /// The start of the range: a date or a time, in the schedule's time zone unless it has an offset.
    pub from: String,
    /// The end of the range; a date includes its whole day. Unless `list_only` is set, the range must have one run.
    pub to: String,
    /// Lists the runs in the range, and neither plans nor changes anything.
    #[serde(default)]
    pub list_only: bool,
    /// Allows starting from nothing if the run has been archived or removed.
    #[serde(default)]
    pub repeat_all: bool,
    /// How the run's graph is continued.
    #[serde(default)]
    pub options: RunOptions,
}
