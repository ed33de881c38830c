//! Collects the values of one scrape for the `prometheus` crate's encoder.

use std::time::Duration;

use antfarm_model::Epoch;
use antfarm_replication::Timed;
use antfarm_storage::SyncTimes;
use prometheus::proto::{Bucket, Counter, Gauge, Histogram, LabelPair, Metric, MetricFamily, MetricType, Summary};
use prometheus::{Registry, TextEncoder};

/// The metric families of one scrape.
pub(super) struct Page(Vec<MetricFamily>);

/// A number that can be the value of a sample.
pub(super) trait Value {
    fn to_f64(self) -> f64;
}

impl Page {
    pub(super) fn new(registry: &Registry) -> Self {
        Self(registry.gather())
    }

    pub(super) fn gauge(&mut self, name: &str, help: &str, value: impl Value) {
        self.add(name, help, MetricType::GAUGE, vec![gauge(value)]);
    }

    /// Adds a gauge with one series for each value of `label`.
    pub(super) fn gauges(
        &mut self,
        name: &str,
        help: &str,
        label: &str,
        series: impl IntoIterator<Item = (impl Into<String>, impl Value)>,
    ) {
        let series = series.into_iter().map(|(key, value)| labelled(gauge(value), label, key.into()));
        self.add(name, help, MetricType::GAUGE, series.collect());
    }

    pub(super) fn counter(&mut self, name: &str, help: &str, value: u64) {
        self.add(name, help, MetricType::COUNTER, vec![counter(value)]);
    }

    /// Adds a counter with one series for each value of `label`.
    pub(super) fn counters<'a>(
        &mut self,
        name: &str,
        help: &str,
        label: &str,
        series: impl Iterator<Item = (&'a str, impl Value)>,
    ) {
        let series = series.map(|(key, value)| labelled(counter(value), label, key.to_owned()));
        self.add(name, help, MetricType::COUNTER, series.collect());
    }

    pub(super) fn summary(&mut self, name: &str, help: &str, timed: Timed) {
        let (mut summary, mut metric) = (Summary::default(), Metric::default());
        summary.set_sample_count(timed.number);
        summary.set_sample_sum(timed.total.to_f64());
        metric.set_summary(summary);
        self.add(name, help, MetricType::SUMMARY, vec![metric]);
    }

    pub(super) fn histogram(&mut self, name: &str, help: &str, times: &SyncTimes) {
        let mut total = 0;
        let buckets = SyncTimes::BOUNDS.iter().zip(times.counts).map(|(bound, count)| {
            total += count;
            let mut bucket = Bucket::default();
            bucket.set_upper_bound(bound.to_f64());
            bucket.set_cumulative_count(total);
            bucket
        });
        let (mut histogram, mut metric) = (Histogram::default(), Metric::default());
        histogram.set_bucket(buckets.collect());
        histogram.set_sample_count(times.counts.iter().sum());
        histogram.set_sample_sum(times.total.to_f64());
        metric.set_histogram(histogram);
        self.add(name, help, MetricType::HISTOGRAM, vec![metric]);
    }

    /// Adds a metric family. One without series is skipped, because the encoder would reject it.
    fn add(&mut self, name: &str, help: &str, kind: MetricType, series: Vec<Metric>) {
        if series.is_empty() {
            return;
        }
        let mut family = MetricFamily::default();
        family.set_name(name.to_owned());
        family.set_help(help.to_owned());
        family.set_field_type(kind);
        family.set_metric(series);
        self.0.push(family);
    }

    /// Adds the `antfarm_epoch` gauge, and encodes all metrics in the Prometheus text format.
    pub(super) fn encode(mut self, epoch: Epoch) -> String {
        self.gauge("antfarm_epoch", "Epoch of this queen's current Raft term.", 0_u64);
        let text = TextEncoder::new().encode_to_string(&self.0).expect("every family has a name and a series");
        // Write the epoch as text: the encoder takes only floats, which would round the large epochs of a restored
        // cluster.
        format!("{}{epoch}\n", text.strip_suffix("0\n").expect("the epoch is the last sample"), epoch = epoch.0)
    }
}

fn gauge(value: impl Value) -> Metric {
    let mut gauge = Gauge::default();
    gauge.set_value(value.to_f64());
    Metric::from_gauge(gauge)
}

fn counter(value: impl Value) -> Metric {
    let (mut counter, mut metric) = (Counter::default(), Metric::default());
    counter.set_value(value.to_f64());
    metric.set_counter(counter);
    metric
}

fn labelled(mut metric: Metric, label: &str, value: String) -> Metric {
    let mut pair = LabelPair::default();
    pair.set_name(label.to_owned());
    pair.set_value(value);
    metric.set_label(vec![pair]);
    metric
}

impl Value for f64 {
    fn to_f64(self) -> f64 {
        self
    }
}

impl Value for u64 {
    #[expect(clippy::cast_precision_loss, reason = "Prometheus stores floats")]
    fn to_f64(self) -> f64 {
        self as f64
    }
}

impl Value for usize {
    fn to_f64(self) -> f64 {
        (self as u64).to_f64()
    }
}

/// Durations are reported in seconds.
impl Value for Duration {
    fn to_f64(self) -> f64 {
        self.as_secs_f64()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fsync_times_are_exported_as_a_cumulative_histogram() {
        let mut times = SyncTimes { total: Duration::from_millis(1003), ..SyncTimes::default() };
        (times.counts[1], times.counts[6], times.counts[12]) = (2, 1, 1);
        let mut page = Page::new(&Registry::new());
        page.histogram("sync_seconds", "Syncs.", &times);
        let text = page.encode(Epoch(1));
        for line in [
            "# TYPE sync_seconds histogram\n",
            "sync_seconds_bucket{le=\"0.00005\"} 0\n",
            "sync_seconds_bucket{le=\"0.0001\"} 2\n",
            "sync_seconds_bucket{le=\"0.005\"} 3\n",
            "sync_seconds_bucket{le=\"1\"} 3\n",
            "sync_seconds_bucket{le=\"+Inf\"} 4\n",
            "sync_seconds_sum 1.003\n",
            "sync_seconds_count 4\n",
        ] {
            assert!(text.contains(line), "{line:?} is not in\n{text}");
        }
    }
}
