//! Routes that list the archive.

pub(crate) mod lookup;

use std::time::Duration;

use antfarm_api::requests::Page;
use antfarm_api::views::{Graph, GraphList, TokenChangePage, TokenChangeView};
use antfarm_api::{GraphState, view};
use antfarm_model::Series;
use antfarm_scheduler::State;
use antfarm_store::{Archive, ArchiveError, Cursor};
use axum::Json;
use axum::http::Uri;
use serde::de::DeserializeOwned;
use tokio::time::timeout;

use super::graphs::contains_ignoring_case;
use crate::api::Api;
use crate::api::http::extract::{page_limit, search_query, state_filter};
use crate::api::http::problem::{Kind, Problem};

/// Maximum number of requests that read the archive at once. Further ones wait.
pub(crate) const MAX_ARCHIVE_READS: usize = 16;

/// The time limit for a list, a lookup or a small graph, including the wait for other reads.
const READ_TIMEOUT: Duration = Duration::from_secs(8);

pub(crate) async fn graphs(api: Api, uri: Uri) -> Result<Json<GraphList>, Problem> {
    let (page, search) = search_query(&uri)?;
    let wanted = state_filter(&page, GraphState::ALL)?;
    let matches = |graph: &Graph| {
        wanted.is_none_or(|wanted| wanted == graph.state()) && contains_ignoring_case(&graph.id, &search)
    };
    let (graphs, next) = api.list_archive(Series::Graphs, &page, matches).await?;
    Ok(Json(view!(GraphList { graphs, next })))
}

pub(crate) async fn changes(api: Api, uri: Uri) -> Result<Json<TokenChangePage>, Problem> {
    let (page, search) = search_query(&uri)?;
    if page.state.is_some() {
        return Err(Problem::bad_request("state is not a valid filter here: use search"));
    }
    let (pending, dropped) =
        api.shared.replica.read(|state| (state.pending_change_count() as u64, state.archive().dropped_changes));
    let matches = |change: &TokenChangeView| {
        [&change.by, &change.action, &change.subject].iter().any(|text| contains_ignoring_case(text, &search))
    };
    let (changes, next) = api.list_archive(Series::Changes, &page, matches).await?;
    Ok(Json(TokenChangePage { changes, next, pending, dropped }))
}

impl Api {
    async fn list_archive<T: DeserializeOwned>(
        &self,
        series: Series,
        page: &Page,
        matches: impl Fn(&T) -> bool,
    ) -> Result<(Vec<T>, Option<String>), Problem> {
        let limit = page_limit(page)?;
        // A cursor must not lead into another cluster's archive.
        let own = self.shared.replica.read(State::namespace);
        let cursor = |text| {
            let cursor = Cursor::parse(text).filter(|it| own.is_some_and(|own| own.is_related_to(it.page.namespace)));
            cursor.ok_or_else(|| Problem::bad_request("after must be the `next` value of the previous page"))
        };
        let (archive, after) = (self.archive(series)?, page.after.as_deref().map(cursor).transpose()?);
        let (items, next) = self.read_archive(archive.list(after, limit, |it| it.summary().filter(&matches))).await?;
        Ok((items, next.map(|next| next.to_string())))
    }

    pub(super) fn archive(&self, series: Series) -> Result<Archive, Problem> {
        let root = self.shared.replica.read(State::archive);
        let cause = match self.shared.store.backups().cloned() {
            Some(store) if root.is_on() => {
                return Ok(Archive { store, head: root.head(series), horizon: root.horizon });
            }
            Some(_) if root.retention.is_some() => "retention.archive is 0".to_owned(),
            Some(_) => "it begins once the leader has a store and `antfarm cluster upgrade` was run".to_owned(),
            None => format!("queen {} has neither store.url nor backup.url", self.shared.config.id),
        };
        Err(Problem::new(Kind::NoStore, format!("there is no archive: {cause}")))
    }

    pub(super) async fn read_archive<T>(
        &self,
        read: impl Future<Output = Result<T, ArchiveError>>,
    ) -> Result<T, Problem> {
        let read = async {
            let _permit = self.archive_reads.acquire().await;
            read.await
        };
        let late =
            |_| Problem::new(Kind::StoreUnavailable, "cannot read the archive: its store did not respond in time");
        Ok(timeout(READ_TIMEOUT, Box::pin(read)).await.map_err(late)??)
    }
}

impl From<ArchiveError> for Problem {
    fn from(error: ArchiveError) -> Self {
        let kind = if matches!(error, ArchiveError::Store(_)) { Kind::StoreUnavailable } else { Kind::FilesGone };
        Self::new(kind, format!("cannot read the archive: {error}"))
    }
}
