//! Streams a backup from a copy-on-write snapshot of the state.

use std::io;
use std::time::Duration;

use antfarm_api::requests::NoQuery;
use antfarm_replication::backup;
use axum::body::Body;
use axum::http::header;
use axum::response::{IntoResponse, Response};
use futures_util::stream;
use tokio::sync::mpsc;

use crate::api::Api;
use crate::api::http::problem::Problem;

/// Maximum number of concurrent backups on one queen. Each keeps one version of the state in memory.
pub(crate) const MAX_BACKUPS: usize = 2;

/// A backup is aborted if the client reads nothing for this long. The response then breaks off.
const SEND_TIMEOUT: Duration = Duration::from_mins(1);

/// Number of encoded chunks buffered for the client.
const CHUNKS_AHEAD: usize = 2;

pub(crate) async fn get(api: Api, _: NoQuery) -> Result<Response, Problem> {
    let permit = api.backups.clone().try_acquire_owned();
    let permit =
        permit.map_err(|_| Problem::overloaded("too many backups are in progress; try again when one ends"))?;
    // The snapshot keeps everything that is changed or deleted during the download.
    let room = api.reserve_memory(api.shared.capacity.state_bytes()).await?;
    let snapshot = api.shared.replica.read(antfarm_scheduler::State::snapshot);
    let index = snapshot.position().index;
    if index.0 == 0 {
        return Err(Problem::not_ready("this queen has no state yet: try another queen"));
    }
    let (env, cluster) = (api.shared.env.clone(), api.shared.config.cluster_id.clone());
    let taken_at = api.shared.cluster_wall().max(api.shared.replica.read(antfarm_scheduler::State::wall));
    let (sender, mut chunks) = mpsc::channel(CHUNKS_AHEAD);
    api.shared.env.spawn(async move {
        let mut is_complete = true;
        // `None` marks the end. If the channel closes without it, the body must not look complete.
        for chunk in backup::encode(cluster, taken_at, &snapshot).map(Some).chain([None]) {
            if sender.send_timeout(chunk, SEND_TIMEOUT).await.is_err() {
                is_complete = false;
                break;
            }
            tokio::task::yield_now().await;
        }
        drop((sender, permit));
        tracing::info!(%index, is_complete, "backup sent");
        // The snapshot may hold the last reference to large graphs, so drop it on a blocking thread.
        env.blocking(move || drop((snapshot, room))).await;
    });
    let body = stream::poll_fn(move |context| {
        chunks
            .poll_recv(context)
            .map(|sent| sent.ok_or_else(|| io::Error::other("the backup was abandoned")).transpose())
    });
    let headers = [(header::CONTENT_TYPE, "application/octet-stream"), (header::CACHE_CONTROL, "no-store")];
    Ok((headers, Body::from_stream(body)).into_response())
}
