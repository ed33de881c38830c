//! The HTTP API that every queen serves to clients, dashboards and metrics scrapers.
//!
//! `antfarm-api` defines the routes and types. `resources/` has the handlers, and `http/` the server and middleware.
//! Every error is a [`Problem`], sent as a problem document.

#[cfg(test)]
mod fuzz;
mod http;
mod resources;

use std::sync::Arc;

use antfarm_model::TokenHash;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use self::http::problem::Problem;
use self::http::{authenticate, authorize, download, forward, locks, once};
use self::resources::cluster::{backup, digest};
use self::resources::nodes::{files::listings::Listings, logs};
use self::resources::{archive, bundles, datasets, store::prune};
use crate::capacity::Buffer;
use crate::shared::Shared;

pub(crate) use http::server::serve;

/// Bodies larger than this are parsed and hashed on a blocking thread.
const MAX_INLINE_BYTES: usize = 256 << 10;

/// Maximum number of large graphs parsed at the same time. Parsing takes about 40 bytes per value, and a document can
/// have millions of values.
const MAX_LARGE_GRAPHS: usize = 1;

/// Maximum number of views that blocking threads build at the same time.
const MAX_LARGE_VIEWS: usize = 2;

/// Maximum number of concurrent multi-part uploads of graphs and bundles. Until a graph is submitted, every queen
/// stores both its bytes and the decoded graph.
const MAX_UPLOADS: usize = 2;

/// Maximum number of open event streams. Further ones are refused.
const MAX_EVENT_STREAMS: usize = 1_024;

/// The state passed to every handler. Clones share `parts`.
#[derive(Clone)]
pub(crate) struct Api {
    parts: Arc<Parts>,
    /// The authenticated token of the request that this clone handles.
    caller: Option<authenticate::Caller>,
    deduplication: Option<once::Deduplication>,
}

/// The shared part of `Api`. It is behind one `Arc` because the router clones the API several times per request.
pub(crate) struct Parts {
    shared: Shared,
    backups: Arc<Semaphore>,
    bodies: Arc<Semaphore>,
    large_graphs: Arc<Semaphore>,
    large_views: Arc<Semaphore>,
    uploads: Arc<Semaphore>,
    bundle_uploads: Arc<Semaphore>,
    downloads: Arc<Semaphore>,
    prunes: Arc<Semaphore>,
    listings: Listings,
    recent_listings: datasets::RecentListings,
    archive_reads: Semaphore,
    archived_graphs: archive::lookup::LoadedGraphs,
    stored_log_reads: Arc<Semaphore>,
    upload_locks: locks::Locks<u64>,
    request_locks: locks::Locks<antfarm_scheduler::RequestId>,
    event_streams: Arc<Semaphore>,
    watchers: Arc<Semaphore>,
    relays: Arc<Semaphore>,
    /// Held by the forwarded request whose turn it is to open a connection.
    handshake: Semaphore,
    latest_probe: forward::LatestProbe,
    digest: Arc<digest::Digest>,
    bootstrap_token: Option<TokenHash>,
    token_lookups: Arc<Semaphore>,
    refusal_log: authorize::RefusalLog,
}

impl std::ops::Deref for Api {
    type Target = Parts;

    fn deref(&self) -> &Parts {
        &self.parts
    }
}

impl Api {
    pub(crate) fn new(shared: Shared) -> Self {
        let connections = shared.config.limits.connections as usize;
        let parts = Parts {
            bootstrap_token: shared.options.bootstrap_token_sha256.as_ref().and_then(|hash| hash.parse().ok()),
            token_lookups: Arc::new(Semaphore::new(authenticate::MAX_TOKEN_LOOKUPS)),
            refusal_log: authorize::RefusalLog::default(),
            listings: Listings::new(Buffer::Listings.max_bytes(shared.capacity.memory_bytes())),
            shared,
            backups: Arc::new(Semaphore::new(backup::MAX_BACKUPS)),
            bodies: Arc::new(Semaphore::new(Buffer::RequestBodies.max_bytes(None) >> 10)),
            large_graphs: Arc::new(Semaphore::new(MAX_LARGE_GRAPHS)),
            large_views: Arc::new(Semaphore::new(MAX_LARGE_VIEWS)),
            uploads: Arc::new(Semaphore::new(MAX_UPLOADS)),
            bundle_uploads: Arc::new(Semaphore::new(bundles::MAX_BUNDLE_UPLOADS)),
            downloads: Arc::new(Semaphore::new(download::MAX_DOWNLOADS)),
            prunes: Arc::new(Semaphore::new(prune::MAX_PRUNES)),
            recent_listings: datasets::RecentListings::default(),
            archive_reads: Semaphore::new(archive::MAX_ARCHIVE_READS),
            archived_graphs: archive::lookup::LoadedGraphs::default(),
            stored_log_reads: Arc::new(Semaphore::new(logs::MAX_STORED_READS)),
            upload_locks: locks::Locks::new(),
            request_locks: locks::Locks::new(),
            event_streams: Arc::new(Semaphore::new(MAX_EVENT_STREAMS)),
            watchers: Arc::new(Semaphore::new(connections - connections / 4)),
            relays: Arc::new(Semaphore::new(connections)),
            handshake: Semaphore::new(1),
            latest_probe: forward::LatestProbe::default(),
            digest: Arc::default(),
        };
        Self { parts: Arc::new(parts), caller: None, deduplication: None }
    }

    /// Counts an event stream or a request that waits for a graph. These are never evicted, so they may take only three
    /// quarters of the connections.
    fn admit_watcher(&self) -> Result<OwnedSemaphorePermit, Problem> {
        let permit = self.watchers.clone().try_acquire_owned();
        permit
            .map_err(|_| Problem::overloaded("too many clients wait or watch: try again, or raise limits.connections"))
    }
}
