//! Routes that store, keep and return bundles.

use antfarm_api::requests::NoQuery;
use antfarm_api::views::BundleView;
use antfarm_files::Bundle;
use antfarm_model::ContentDigest;
use antfarm_scheduler::{FilesCommand, StoredBundle};
use axum::Json;
use axum::extract::Path;
use axum::http::StatusCode;
use axum::response::Response;
use bytes::Bytes;

use super::graphs::upload::{Upload, acquire_permit, part_bytes};
use crate::api::Api;
use crate::api::http::problem::{Kind, Problem};
use crate::capacity::watermarks::{Demand, format_size};

/// Maximum number of bundles between parsing and commit. The limit on request bodies does not bound their memory,
/// because a small compressed body can expand to a whole bundle.
pub(crate) const MAX_BUNDLE_UPLOADS: usize = 4;

/// This process's memory is divided by this to get the largest bundle that it parses. Parsing makes several copies.
const BUNDLE_SHARE_OF_MEMORY: u64 = 8;

/// How many copies of a bundle exist while it is parsed and proposed.
const BUNDLE_COPIES: u64 = 3;

/// Stores a bundle. Returns 201 if it is new, and otherwise 200, after postponing its expiry.
pub(crate) async fn put(api: Api, _: NoQuery, body: Bytes) -> Result<(StatusCode, Json<BundleView>), Problem> {
    api.require_files_level().await?;
    let permit = acquire_permit(&api.bundle_uploads, "bundles are being uploaded").await?;
    let (limit, part_bytes) = (api.shared.options.bundle_limit(), part_bytes(&api.shared.settings.current().limits));
    let affordable = api.shared.capacity.memory_bytes().map_or(limit, |memory| memory / BUNDLE_SHARE_OF_MEMORY);
    let mut room = api.reserve_for_body(&body, || Ok(BUNDLE_COPIES * limit.min(affordable))).await?;
    let read = move || {
        let bundle = Bundle::read(&body, limit.min(affordable));
        bundle.map(|it| {
            (it.digest(), it.archive().len(), it.file_count(), it.datasets(), Upload::new(it.archive(), part_bytes))
        })
    };
    let (digest, bytes, files, datasets, upload) = api.run_with_parse_permit(read).await?.map_err(|error| {
        if !error.is_too_large() {
            Problem::new(Kind::Invalid, format!("the bundle is not valid: {error}"))
        } else if limit <= affordable {
            too_large(limit)
        } else {
            let (member, size) = (api.shared.config.id, format_size(affordable));
            let detail =
                format!("queen {member} has too little memory for a bundle over {size}; send less, or add memory");
            Problem::new(Kind::OutOfCapacity, detail)
        }
    })?;
    let datasets = datasets.map_err(|why| Problem::new(Kind::Invalid, format!("the bundle is not valid: {why}")))?;
    // The list shares an entry with one part.
    if size_of_val(&*datasets) > part_bytes / 2 {
        let detail = format!("the bundle has {} datasets: send fewer, or raise limits.entry_bytes", datasets.len());
        return Err(Problem::new(Kind::TooLarge, detail));
    }
    room.shrink_to(BUNDLE_COPIES * bytes as u64);
    let view = Json(BundleView { digest: digest.to_string(), bytes: bytes as u64, files: Some(files) });

    let lock = api.upload_locks.lock(upload.id).await;
    if api.keep_bundle(digest).await?.is_some() {
        return Ok((StatusCode::OK, view));
    }
    let reservation = api
        .shared
        .capacity
        .admit(Demand::of_bundle(bytes))
        .await
        .map_err(|shortage| api.no_room("the bundle", shortage))?;
    let (leader, held) = (api.clone(), (reservation, api.upload_permit(&upload).await?, lock, permit, room));
    let commit = async move {
        let id = upload.id;
        let part = |part, _, bytes| FilesCommand::UploadBundle { upload: id, part, bytes }.into();
        let source = leader.propose_parts(upload, part).await?;
        leader.propose(FilesCommand::PutBundle { digest, source, datasets }.into()).await
    };
    api.run_to_completion(commit, held).await?;
    Ok((StatusCode::CREATED, view))
}

/// Postpones a bundle's expiry.
pub(crate) async fn keep(api: Api, Path(digest): Path<String>, _: NoQuery) -> Result<Json<BundleView>, Problem> {
    api.require_files_level().await?;
    let digest = path_digest(&digest)?;
    let bytes = api.keep_bundle(digest).await?.ok_or_else(|| no_such_bundle(digest))?;
    Ok(Json(BundleView { digest: digest.to_string(), bytes, files: None }))
}

/// Streams a bundle's canonical archive.
pub(crate) async fn read(api: Api, Path(digest): Path<String>, _: NoQuery) -> Result<Response, Problem> {
    let digest = path_digest(&digest)?;
    let bundle = api.shared.replica.read(|state| state.bundle(&digest).cloned());
    let bundle = bundle.ok_or_else(|| no_such_bundle(digest))?;
    api.download(&format!("{digest}.tar"), Some(bundle.size()), async move |mut sink| {
        for part in bundle.parts() {
            sink.write(part).await?;
        }
        sink.finish().await
    })
    .await
}

impl Api {
    /// Postpones the expiry of a bundle and returns its size, or `None` if the state does not have it.
    async fn keep_bundle(&self, digest: ContentDigest) -> Result<Option<u64>, Problem> {
        let Some(bytes) = self.shared.replica.read(|state| state.bundle(&digest).map(StoredBundle::size)) else {
            return Ok(None);
        };
        match self.propose(FilesCommand::KeepBundle { digest }.into()).await {
            Ok(_) => Ok(Some(bytes)),
            Err(problem) if problem.kind == Kind::UnknownBundle => Ok(None),
            Err(problem) => Err(problem),
        }
    }
}

/// Parses the `bundle` query parameter of a graph or schedule.
pub(crate) fn query_digest(text: &str) -> Result<ContentDigest, Problem> {
    text.parse().map_err(|why| Problem::bad_request(format!("invalid bundle: {why}")))
}

pub(crate) fn too_large(limit: u64) -> Problem {
    let detail = format!(
        "a bundle must be at most {limit} bytes, also when uncompressed: list fewer `files`, or raise limits.bundle_bytes"
    );
    Problem::new(Kind::TooLarge, detail)
}

fn path_digest(text: &str) -> Result<ContentDigest, Problem> {
    text.parse().map_err(|why| Problem::not_found(format!("there is no such bundle: {why}")))
}

fn no_such_bundle(digest: ContentDigest) -> Problem {
    Problem::not_found(format!("there is no bundle {digest}: it was never uploaded, or has expired"))
}
