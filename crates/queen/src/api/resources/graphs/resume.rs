//! Resumes a paused graph. After a restore, the request may have to waive or expire deadlines that have passed.

use antfarm_api::Deadlines;
use antfarm_api::requests::ResumeQuery;
use antfarm_api::views::Graph;
use antfarm_scheduler::{Command, PassedDeadlines};
use axum::extract::Path;

use crate::api::Api;
use crate::api::http::extract::Params;
use crate::api::http::indexed::Indexed;
use crate::api::http::problem::Problem;

pub(crate) async fn post(
    api: Api,
    Path(id): Path<String>,
    Params(query): Params<ResumeQuery>,
) -> Result<Indexed<Graph>, Problem> {
    let graph = api.unless_archived(&id, Api::graph_number).await?;
    let deadlines = match query.deadlines {
        None => None,
        Some(Deadlines::Waive) => Some(PassedDeadlines::Waive),
        Some(Deadlines::Expire) => Some(PassedDeadlines::Expire),
        Some(_) => return Err(Problem::bad_request("deadlines must be waive or expire")),
    };
    api.propose(Command::Resume { graph, deadlines }).await?;
    api.graph_view(&id).await
}
