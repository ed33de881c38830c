//! Repeats a failed request with backoff. Every request to a store is safe to repeat.

use std::time::Duration;

use antfarm_env::Env;
use tokio::time::{Instant, sleep};

use super::{BackendError, ErrorKind};

const FIRST_BACKOFF: Duration = Duration::from_millis(50);

const MAX_BACKOFF: Duration = Duration::from_secs(4);

/// Their pauses add up to at most 1.55 s, so that a check of the store still notices an outage in time.
const QUICK_TRIES: u32 = 6;

/// A quick request ends with this many stalled tries.
const MAX_STALLS: u32 = 2;

/// How long a patient request outlasts an outage.
const MAX_OUTAGE: Duration = Duration::from_mins(2);

/// Which errors a request outlasts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Patience {
    /// A few transient errors, and one stall.
    Quick,
    /// Also a short outage, because a failure would waste the earlier requests of a long transfer.
    Patient,
}

pub(crate) async fn retry<T, F: Future<Output = Result<T, BackendError>>>(
    env: &Env,
    patience: Patience,
    request: impl Fn() -> F,
) -> Result<T, BackendError> {
    let (mut tries, mut stalls, mut backoff, mut failing_since) = (1, 0, FIRST_BACKOFF, None);
    loop {
        let error = match request().await {
            Err(error @ BackendError(_, ErrorKind::Transient | ErrorKind::Stalled | ErrorKind::Outage)) => error,
            result => return result,
        };
        stalls += u32::from(error.1 == ErrorKind::Stalled);
        let may_retry = match patience {
            Patience::Quick => error.1 != ErrorKind::Outage && tries < QUICK_TRIES && stalls < MAX_STALLS,
            Patience::Patient => failing_since.get_or_insert_with(Instant::now).elapsed() < MAX_OUTAGE,
        };
        if !may_retry {
            // The new kind keeps an enclosing loop of the same patience from starting over.
            return Err(error.with_kind(if patience == Patience::Quick {
                ErrorKind::Outage
            } else {
                ErrorKind::Other
            }));
        }
        sleep(backoff / 2 + env.jitter(backoff / 2)).await;
        (tries, backoff) = (tries + 1, MAX_BACKOFF.min(2 * backoff));
    }
}
