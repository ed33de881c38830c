//! Computes the state's digest from a snapshot, and caches it until the next entry is applied.

use antfarm_model::LogIndex;
use tokio::sync::Mutex;

use crate::convert::hex;
use crate::shared::Shared;

/// The cached digest and its log index. The mutex allows one computation at a time.
#[derive(Default)]
pub(crate) struct Digest(Mutex<Option<(LogIndex, String)>>);

impl Digest {
    /// Returns the last applied log index and the state's digest at that index, in hexadecimal.
    pub(crate) async fn of(&self, shared: &Shared) -> (LogIndex, String) {
        let mut last = self.0.lock().await;
        let applied = shared.replica.read(|state| state.applied().index);
        if let Some(known) = last.as_ref().filter(|(index, _)| *index == applied) {
            return known.clone();
        }
        let snapshot = shared.replica.read(antfarm_scheduler::State::snapshot);
        let computed = shared.env.blocking(move || (snapshot.position().index, hex(&snapshot.digest()))).await;
        last.insert(computed).clone()
    }
}
