//! Routes that pass a submitter's large files to the object store.
//!
//! The state holds one record for each dataset, and the store itself shows which blocks have arrived. A new leader
//! therefore continues where the old one stopped. Every object matches the digest in its key's record, so a late or
//! repeated write changes nothing, and one after the record's end is swept like the objects of a removed graph.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use antfarm_api::requests::NoQuery;
use antfarm_api::view;
use antfarm_api::views::{Dataset, Datasets};
use antfarm_model::{ContentDigest, Namespace, Outputs};
use antfarm_scheduler::{FilesCommand, Refusal, Rule, State};
use antfarm_store::{Blocks, ReadError, Store};
use axum::Json;
use axum::extract::Path;
use axum::http::StatusCode;
use bytes::Bytes;

use crate::api::Api;
use crate::api::http::problem::{Kind, Problem};
use crate::capacity::watermarks::{Demand, format_size};

/// The number of listings whose block digests stay in memory.
const RECENT_LISTINGS: usize = 16;

/// An upper bound on what a record takes in the state and in the log.
const RECORD_BYTES: u64 = 512;

/// How many times its own size a listing takes while it is decoded.
const LISTING_COPIES: u64 = 4;

/// The block digests of the datasets that were sent last, so that a block does not need its listing read again.
#[derive(Default)]
pub(crate) struct RecentListings(Mutex<VecDeque<Arc<Blocks>>>);

/// Returns the totals and the limit, or the reason why the cluster takes no datasets.
pub(crate) async fn summary(api: Api, _: NoQuery) -> Result<Json<Datasets>, Problem> {
    api.require_datasets().await?;
    let (count, bytes) = api.shared.replica.read(State::dataset_totals);
    Ok(Json(view!(Datasets { count: count as u64, bytes, limit_bytes: api.shared.options.dataset_limit() })))
}

/// Records or keeps the dataset of a listing, and completes it if the store has all its blocks.
pub(crate) async fn put(api: Api, _: NoQuery, body: Bytes) -> Result<Json<Dataset>, Problem> {
    api.require_datasets().await?;
    let room = api.reserve_for_body(&body, || Ok(LISTING_COPIES * body.len() as u64)).await?;
    let json = body.clone();
    let blocks = Arc::new(api.run_with_parse_permit(move || Blocks::of_listing(&json)).await?.ok_or_else(invalid)?);
    drop(room);
    let Blocks { digest, files, bytes, .. } = *blocks;
    let limit = api.shared.options.dataset_limit();
    let is_new = api.shared.replica.read(|state| state.dataset(&digest).is_none());
    if is_new && bytes > limit {
        let (size, limit) = (format_size(bytes), format_size(limit));
        let detail = format!("the files have {size}, but limits.dataset_bytes allows {limit}: send less, or raise it");
        return Err(Problem::new(Kind::TooLarge, detail));
    }
    let (store, namespace) = api.verified_store().await?;
    let demand = Demand { state_bytes: RECORD_BYTES, log_bytes: RECORD_BYTES };
    let _reservation = match api.shared.capacity.admit(demand).await {
        Err(shortage) if is_new => return Err(api.no_room("the dataset", shortage)),
        reservation => reservation.ok(),
    };
    let record = api.keep_dataset(digest, files, bytes).await?;
    let missing = store.begin_dataset(record.key(namespace), &blocks, body).await?;
    if !missing.is_empty() {
        api.recent_listings.insert(blocks);
    } else if record.stored_in != Some(namespace) {
        api.propose(FilesCommand::CompleteDataset { digest, number: record.number }.into()).await?;
    }
    Ok(Json(view!(Dataset { digest: digest.to_string(), files, bytes, missing })))
}

/// Stores one block if it matches the listing, and postpones the dataset's expiry.
pub(crate) async fn put_block(
    api: Api,
    Path((digest, number)): Path<(String, String)>,
    _: NoQuery,
    body: Bytes,
) -> Result<StatusCode, Problem> {
    let digest: ContentDigest =
        digest.parse().map_err(|why| Problem::not_found(format!("there is no such dataset: {why}")))?;
    let number: u64 = number.parse().map_err(|_| Problem::not_found("a block is named by its number, from 0"))?;
    api.require_datasets().await?;
    let (store, namespace) = api.verified_store().await?;
    let record = api.dataset(digest)?;
    let blocks = api.blocks_of(store, namespace, digest, &record).await?;
    if number >= blocks.count() {
        return Err(Problem::not_found(format!("the dataset has only {} blocks", blocks.count())));
    }
    let block = body.clone();
    if !api.shared.env.blocking(move || blocks.matches(number, &block)).await {
        let detail = format!("block {number} does not match the listing: a file may have changed while it was sent");
        return Err(Problem::new(Kind::Invalid, detail));
    }
    let kept = api.keep_dataset(digest, record.files, record.bytes).await?;
    store.put_dataset_block(kept.key(namespace), number, body).await?;
    Ok(StatusCode::NO_CONTENT)
}

impl Api {
    async fn require_datasets(&self) -> Result<(), Problem> {
        self.require_level(Rule::Datasets.since(), "large local inputs").await?;
        self.shared.store.get().map(drop).ok_or_else(|| self.no_store("large local inputs need an object store"))
    }

    fn dataset(&self, digest: ContentDigest) -> Result<antfarm_scheduler::Dataset, Problem> {
        let record = self.shared.replica.read(|state| state.dataset(&digest).copied());
        record.ok_or_else(|| Refusal::UnknownDataset(digest).into())
    }

    async fn keep_dataset(
        &self,
        digest: ContentDigest,
        files: u32,
        bytes: u64,
    ) -> Result<antfarm_scheduler::Dataset, Problem> {
        self.propose(FilesCommand::KeepDataset { digest, files, bytes }.into()).await?;
        self.dataset(digest)
    }

    async fn blocks_of(
        &self,
        store: &Store,
        namespace: Namespace,
        digest: ContentDigest,
        record: &antfarm_scheduler::Dataset,
    ) -> Result<Arc<Blocks>, Problem> {
        if let Some(blocks) = self.recent_listings.find(digest) {
            return Ok(blocks);
        }
        let outputs = Outputs { key: record.key(namespace), listing: digest, files: record.files, bytes: record.bytes };
        match store.dataset_blocks(outputs).await.map(Arc::new) {
            Ok(blocks) => {
                self.recent_listings.insert(Arc::clone(&blocks));
                Ok(blocks)
            }
            Err(ReadError::Gone | ReadError::Corrupt) => Err(Refusal::UnknownDataset(digest).into()),
            Err(ReadError::Store(error)) => Err(error.into()),
        }
    }
}

impl RecentListings {
    fn find(&self, digest: ContentDigest) -> Option<Arc<Blocks>> {
        self.lock().iter().find(|blocks| blocks.digest == digest).cloned()
    }

    fn insert(&self, blocks: Arc<Blocks>) {
        let mut recent = self.lock();
        recent.retain(|other| other.digest != blocks.digest);
        recent.push_front(blocks);
        recent.truncate(RECENT_LISTINGS);
    }

    fn lock(&self) -> MutexGuard<'_, VecDeque<Arc<Blocks>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn invalid() -> Problem {
    let detail = "the body is not a listing: it needs `version` 1, a digest in `blocks` for every 8 MiB, and `entries` \
                  with relative paths in the order of their bytes, whose links stay inside";
    Problem::new(Kind::Invalid, detail)
}
