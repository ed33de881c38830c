//! Accepts and lists the results of drills.

use antfarm_api::DrillState;
use antfarm_api::requests::NoQuery;
use antfarm_api::views::{DrillPass, DrillResultView, DrillResults, DrillRunView};
use antfarm_model::{Name, Span};
use antfarm_scheduler::{DrillHistory, DrillOutcome, DrillResult, DrillRun};
use axum::Json;

use crate::api::Api;
use crate::api::http::problem::Problem;
use crate::convert::ToApi;

pub(crate) async fn list(api: Api, _: NoQuery) -> Json<DrillResults> {
    let now_ms = api.shared.env.wall_ms();
    Json(api.shared.replica.read(|state| {
        let DrillHistory { runs, last_passes } = state.drill_history();
        let last_passes = last_passes.iter().map(|(name, at)| DrillPass {
            name: name.to_string(),
            passed_at: at.to_string(),
            age_ms: now_ms.saturating_sub(at.0),
        });
        DrillResults { runs: runs.iter().rev().map(run_view).collect(), last_passes: last_passes.collect() }
    }))
}

/// The outcome that a client reports. Only the leader may declare a drill expired.
pub(super) fn outcome(state: DrillState) -> Result<DrillOutcome, Problem> {
    let outcomes = [DrillOutcome::Passed, DrillOutcome::Failed, DrillOutcome::Aborted];
    let outcome = outcomes.into_iter().find(|outcome| outcome.to_api() == state);
    outcome.ok_or_else(|| Problem::bad_request("state must be passed, failed or aborted"))
}

/// Checks the results that a client reports for a run with the outcome `of_run`.
pub(super) fn checked(reported: Vec<DrillResultView>, of_run: DrillOutcome) -> Result<Vec<DrillResult>, Problem> {
    if reported.len() > DrillHistory::MAX_DRILLS {
        return Err(Problem::bad_request(format!("results must have at most {} items", DrillHistory::MAX_DRILLS)));
    }
    let mut results: Vec<DrillResult> = Vec::new();
    for DrillResultView { name, state, trials, write_gap_ms, detail } in reported {
        let name = Name::new(&name).map_err(|error| Problem::bad_request(format!("invalid drill name: {error}")))?;
        let (outcome, limit) = (outcome(state)?, DrillResultView::MAX_DETAIL_BYTES);
        if detail.len() > limit {
            return Err(Problem::bad_request(format!("the detail of {name} must have at most {limit} bytes")));
        }
        if results.iter().any(|earlier| earlier.name == name) {
            return Err(Problem::bad_request(format!("{name} has two results")));
        }
        if of_run == DrillOutcome::Passed && outcome != of_run {
            return Err(Problem::bad_request(format!("state cannot be passed, because {name} did not pass")));
        }
        results.push(DrillResult { name, outcome, trials, write_gap: write_gap_ms.map(Span), detail: detail.into() });
    }
    Ok(results)
}

fn run_view(run: &DrillRun) -> DrillRunView {
    let results = run.results.iter().map(|result| DrillResultView {
        name: result.name.to_string(),
        state: result.outcome.to_api(),
        trials: result.trials,
        write_gap_ms: result.write_gap.map(|gap| gap.0),
        detail: result.detail.to_string(),
    });
    DrillRunView {
        id: run.id.to_string(),
        plan: run.plan.to_string(),
        state: run.outcome.to_api(),
        ended_at: run.ended_at.to_string(),
        results: results.collect(),
    }
}
