//! Serves chunks of bundles from this queen's copy of the state, without the leader task.

use antfarm_model::Name;
use antfarm_protocol::session::codec::Format;
use antfarm_protocol::{BundleChunk, BundleRead, Frame};
use antfarm_scheduler::State;
use tokio::sync::mpsc;

use super::{PermittedName, SessionId};
use crate::shared::Shared;

/// Maximum number of unanswered reads per session. Further ones are dropped, and the forager repeats them.
pub(super) const MAX_QUEUED_READS: usize = 64;

/// Answers one session's reads in order, with encoded messages. Returns when either channel is closed.
pub(super) async fn serve(
    shared: &Shared,
    id: SessionId,
    permitted: &PermittedName,
    mut reads: mpsc::Receiver<BundleRead>,
    chunks: mpsc::Sender<Vec<Frame>>,
    format: Format,
) {
    while let Some(read) = reads.recv().await {
        let Ok(room) = chunks.reserve().await else { return };
        let name = shared.sessions.presence.name(id).filter(|_| *permitted != PermittedName::Canary);
        let replica = shared.replica.clone();
        // Read on a blocking thread: this task also renews the lease, and must not wait for `apply`.
        let encoded = shared.env.blocking(move || {
            let BundleRead { digest, offset } = read;
            let bundle = replica.read(|state| {
                state.bundle(&digest).filter(|_| name.is_some_and(|name| may_read(state, &name))).cloned()
            });
            let data = bundle.as_ref().map_or_default(|bundle| bundle.read(offset, BundleChunk::MAX_BYTES));
            let total = bundle.map(|bundle| bundle.size());
            format.to_forager(&[BundleChunk { digest, offset, total, data }.into()]).flatten().collect()
        });
        room.send(encoded.await);
    }
}

/// Whether the name is that of a registered forager that is neither revoked nor a drill's canary.
fn may_read(state: &State, name: &Name) -> bool {
    let name = name.as_str();
    state.forager_named(name).is_some()
        && !state.is_forager_revoked(name)
        && !state.drill().is_some_and(|drill| drill.id.owns(name))
}
