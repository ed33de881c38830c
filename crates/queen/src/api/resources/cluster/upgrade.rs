//! Raises the feature level once every member supports it.

use antfarm_api::requests::NoQuery;
use antfarm_api::views::Upgraded;
use antfarm_model::FeatureLevel;
use antfarm_replication::SupportedLevels;
use axum::Json;

use crate::api::Api;
use crate::api::http::problem::Problem;

/// Raises the feature level. Runs on the leader. If a learner with an older build joins after the version check, it
/// halts at the new entry; it has no vote, so the quorum is unaffected.
pub(crate) async fn post(api: Api, _: NoQuery) -> Result<Json<Upgraded>, Problem> {
    let previous = api.shared.replica.read(antfarm_scheduler::State::feature_level);
    let level = target(previous, &api.shared.replica.supported_levels().await)?;
    let level = if api.earlier_reply().is_some() { previous } else { level };
    if level > previous {
        api.propose_together(api.shared.commands_to_raise(level).into()).await?;
        tracing::info!(from = previous.0, to = level.0, "feature level raised");
        api.record_cluster_change("upgraded", None).await?;
    }
    Ok(Json(Upgraded { feature_level: level.0, previous_feature_level: previous.0 }))
}

/// The level to upgrade to: the highest that at least one member supports. Fails if that level is above `current` and
/// another member is unreachable or does not support it.
fn target(current: FeatureLevel, supported: &SupportedLevels) -> Result<FeatureLevel, Problem> {
    let highest = supported.values().flatten().copied().fold(current, FeatureLevel::max);
    let obstacles = supported.iter().filter_map(|(id, level)| match level {
        None => Some(format!("queen {id} is unreachable")),
        Some(level) if *level < highest => Some(format!("queen {id} supports only feature level {level}")),
        Some(_) => None,
    });
    let obstacles: Vec<String> = obstacles.collect();
    if highest == current || obstacles.is_empty() {
        return Ok(highest);
    }
    Err(Problem::conflict(format!(
        "cannot raise the feature level to {highest}: {}; once every queen is up and runs the new version, run \
         `antfarm cluster upgrade` again",
        obstacles.join(", ")
    )))
}
