//! Tests which errors a request outlasts.

use tokio::time::Instant;

use super::*;
use crate::backend::ErrorKind;

#[tokio::test(start_paused = true)]
async fn a_request_outlasts_a_few_transient_errors_and_a_patient_one_also_a_short_outage() {
    let error = |kind| BackendError::new("injected").with_kind(kind);
    for (kind, failures, outlasts) in [
        (ErrorKind::Transient, 5, [true, true]),
        (ErrorKind::Transient, 6, [false, true]),
        (ErrorKind::Stalled, 1, [true, true]),
        (ErrorKind::Stalled, 2, [false, true]),
        (ErrorKind::Outage, 20, [false, true]),
        (ErrorKind::Outage, u64::MAX, [false, false]),
        (ErrorKind::Other, 1, [false, false]),
    ] {
        let fixture = Fixture::new().await;
        let limits = [Duration::from_secs(2), Duration::from_secs(125)];
        for ((store, limit), outlasts) in
            [fixture.store.clone(), fixture.store.patient()].iter().zip(limits).zip(outlasts)
        {
            lock(&fixture.backend.faults).next = Some((error(kind), failures));
            let began = Instant::now();
            assert_eq!(store.has_marker(MARKER).await.is_ok(), outlasts, "{failures} of {kind:?}");
            assert!(began.elapsed() < limit);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn every_try_is_observed_and_a_failed_write_is_reported_until_one_succeeds_or_it_is_old() {
    let (fixture, seen) = (Fixture::new().await, Arc::new(Mutex::new(Vec::new())));
    let own = Arc::clone(&seen);
    let store = fixture.store.clone().observed(move |operation, _, is_ok| lock(&own).push((operation.as_str(), is_ok)));
    let write = async |error| {
        lock(&fixture.backend.faults).next = Some((error, 1));
        store.write_marker(MARKER).await.err()
    };
    let refused = write(BackendError::new("refused")).await;
    fixture.store.until_write_fails().await;
    assert!(refused.is_some() && fixture.store.write_error() == refused);
    assert_eq!((write(BackendError::transient("cut")).await, store.write_error()), (None, None));
    assert_eq!(*lock(&seen), [("put", false), ("put", false), ("put", true)]);
    write(BackendError::new("refused")).await;
    sleep(Duration::from_secs(15)).await;
    assert_eq!(store.write_error(), None);
}
