//! Requests that continue a finished graph or a schedule's run.

use serde::{Deserialize, Serialize};

/// How a finished graph is continued.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams, utoipa::ToSchema), into_params(parameter_in = Query))]
#[serde(deny_unknown_fields, default)]
#[non_exhaustive]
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
    /// Who makes the revision, at most 1,024 bytes; by default the token's name.
    pub by: Option<String>,
}
