//! Counters of the requests to the object store that foragers report.

use std::time::Duration;

use antfarm_protocol::StoreRequests;
use prometheus::{CounterVec, IntCounterVec, Opts, Registry};

use super::register;

#[derive(Debug)]
pub(crate) struct ForagerRequests {
    count: IntCounterVec,
    errors: IntCounterVec,
    seconds: CounterVec,
}

impl ForagerRequests {
    pub(super) fn new(registry: &Registry) -> Self {
        let counter = |name, help| register(registry, IntCounterVec::new(Opts::new(name, help), &["operation"]));
        let seconds =
            Opts::new("antfarm_forager_store_seconds_total", "Duration of foragers' requests to the object store.");
        let counters = Self {
            count: counter("antfarm_forager_store_requests_total", "Requests of foragers to the object store."),
            errors: counter("antfarm_forager_store_errors_total", "Failed requests of foragers to the object store."),
            seconds: register(registry, CounterVec::new(seconds, &["operation"])),
        };
        counters.add(StoreRequests::default());
        counters
    }

    pub(crate) fn add(&self, StoreRequests { get, put, list }: StoreRequests) {
        for (operation, totals) in [("get", get), ("put", put), ("list", list)] {
            self.count.with_label_values(&[operation]).inc_by(totals.count.into());
            self.errors.with_label_values(&[operation]).inc_by(totals.errors.into());
            self.seconds
                .with_label_values(&[operation])
                .inc_by(Duration::from_micros(totals.duration_us).as_secs_f64());
        }
    }
}
