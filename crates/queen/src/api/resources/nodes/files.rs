//! Routes that list and download the outputs of a node. Every queen serves them from its own connection to the store.

mod archive;
pub(crate) mod listings;
mod page;
mod selection;
mod totals;

use std::pin::pin;

use antfarm_api::requests::{FileQuery, NoQuery, Page};
use antfarm_api::views::FilePage;
use antfarm_files::EntryKind;
use antfarm_model::FilePath;
use axum::Json;
use axum::extract::Path;
use axum::http::Version;
use axum::response::Response;
use futures_util::StreamExt;

use self::selection::Selection;
use crate::api::Api;
use crate::api::http::catch_up::CaughtUp;
use crate::api::http::extract::{Params, page_limit};
use crate::api::http::problem::Problem;

/// Lists outputs by instance, and within an instance by path.
pub(crate) async fn list(
    api: Api,
    Path((id, node)): Path<(String, String)>,
    Params(page): Params<Page>,
    _: CaughtUp,
) -> Result<Json<FilePage>, Problem> {
    let limit = page_limit(&page)?;
    if page.state.is_some() {
        return Err(Problem::bad_request("state is not a valid filter here: only succeeded instances have files"));
    }
    let selection = Selection::new(api, &id, &node).await?;
    let after = page.after.as_deref().map(str::parse).transpose()?;
    Ok(Json(page::read(&selection, after, limit).await?))
}

/// Streams one regular file.
pub(crate) async fn content(
    api: Api,
    Path((id, node)): Path<(String, String)>,
    Params(FileQuery { path }): Params<FileQuery>,
    _: CaughtUp,
) -> Result<Response, Problem> {
    let path = FilePath::new(&path).map_err(|why| Problem::bad_request(format!("invalid path: {why}")))?;
    let selection = Selection::new(api.clone(), &id, &node).await?;
    let missing = || {
        let path = path.as_str();
        Problem::not_found(format!("{node} has no output {path:?}: `antfarm node files {id}/{node}` lists them"))
    };
    let (outputs, inner) = selection.locate(path.as_str()).ok_or_else(missing)?;
    let listing = selection.listing(outputs).await?;
    let found = listing.entries.binary_search_by(|file| file.entry.path.as_str().cmp(inner));
    let file = &listing.entries[found.map_err(|_| missing())?];
    let EntryKind::File { size, .. } = file.entry.kind else {
        return Err(Problem::conflict(format!("{:?} is not a regular file: download the archive", path.as_str())));
    };
    let chunks = selection.store()?.read_file(&outputs, file);
    api.download(inner.rsplit('/').next().unwrap_or(inner), Some(size), async move |mut sink| {
        let mut chunks = pin!(chunks);
        while let Some(chunk) = chunks.next().await {
            sink.write(&selection.checked(chunk).await?).await?;
        }
        sink.finish().await
    })
    .await
}

/// Streams all outputs as a tar archive.
pub(crate) async fn archive(
    api: Api,
    Path((id, node)): Path<(String, String)>,
    _: NoQuery,
    version: Version,
    _: CaughtUp,
) -> Result<Response, Problem> {
    if version < Version::HTTP_11 {
        return Err(Problem::bad_request(
            "an archive needs HTTP/1.1: in HTTP/1.0, a broken response would look complete",
        ));
    }
    let selection = Selection::new(api.clone(), &id, &node).await?;
    api.download(&format!("{id}-{node}.tar"), None, |sink| archive::write(selection, sink)).await
}
