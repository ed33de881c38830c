//! Queries about the client requests that are stored for deduplication.

use super::State;
use crate::command::Refusal;
use crate::levels::Rule;
use crate::state::{Request, RequestAnswer, RequestCounts, Requests};

impl State {
    /// The position for a new [`RequestId`], from feature level 3. It never decreases, even across a restore.
    #[doc(hidden)]
    pub fn request_position(&self) -> Option<u64> {
        self.follows(Rule::RequestKeys).then(|| self.fence(self.applied().index).0)
    }

    /// What is remembered of a request; `None` if it is new, or if this state has not reached its position yet.
    ///
    /// # Errors
    /// The id belongs to a different request, or the state cannot tell whether the request is new.
    #[doc(hidden)]
    pub fn request(&self, request: &Request) -> Result<Option<&RequestAnswer>, Refusal> {
        let requests = &self.core.requests;
        if let Some(known) = requests.get(&request.id) {
            let is_copy = known.fingerprint == request.fingerprint;
            return if is_copy { Ok(Some(&known.answer)) } else { Err(Refusal::RequestIdReused) };
        }
        // Refuse requests from before a restore too: the previous cluster may have applied them after the backup.
        let floor = requests.floor.max(self.restore_base().unwrap_or(0));
        let may_be_forgotten = |position| position < floor || self.request_position().is_none();
        if request.id.position.is_some_and(may_be_forgotten) { Err(Refusal::RequestExpired) } else { Ok(None) }
    }

    /// The numbers of requests that are stored for deduplication.
    #[doc(hidden)]
    pub fn request_counts(&self) -> RequestCounts {
        self.core.requests.counts()
    }

    pub(crate) fn check_requests(&self) {
        let requests = &self.core.requests;
        assert!(self.follows(Rule::RequestKeys) || *requests == Requests::default(), "requests need level 3");
        requests.check();
    }
}
