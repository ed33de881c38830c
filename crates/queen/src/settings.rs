//! Compares this queen's configuration file with the replicated settings.
//!
//! The replicated settings change only when the leader's file differs from them and a majority of the voters has the
//! same values as the leader. One stale file therefore changes nothing, even on the leader.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use antfarm_model::{FeatureLevel, Limits, Order, Placement, Span};
use antfarm_scheduler::{ArchiveCommand, ArchiveRoot, Policy, Rule, Settings, State};

use crate::config::{QueenConfig, QueenOptions, Size};

const ARCHIVE_KEY: &str = "retention.archive";

const DEFAULT_ARCHIVE: Span = Span::from_secs(90 * 24 * 3_600);

const FAILED_KEY: &str = "retention.failed";

/// The default of `retention.failed` in a new cluster.
const DEFAULT_FAILED: Span = Span::from_secs(7 * 24 * 3_600);

/// Values as written in a configuration file, by key.
pub(crate) type Values = BTreeMap<String, String>;

/// This queen's view of the settings. Reading it does not wait for `apply`.
pub(crate) struct ClusterSettings {
    configured: Settings,
    /// The configured `retention.archive`, which is replicated with the archive.
    archive: Span,
    can_archive: bool,
    /// The configured `retention.failed`.
    failed: Option<Span>,
    observed: Mutex<Observed>,
}

#[derive(Default)]
struct Observed {
    stored: Option<Settings>,
    archive: ArchiveRoot,
    level: FeatureLevel,
    /// Whether a majority of the voters has the same configured values as this queen.
    has_majority: bool,
}

impl ClusterSettings {
    pub(crate) fn new(config: &QueenConfig, options: &QueenOptions) -> Self {
        let (policy, limits) = (config.policy(), config.limits.limits());
        let args_bytes = options.args_bytes.map(|size| u32::try_from(size.0).unwrap_or(Settings::MAX_ARGS_BYTES));
        let args_bytes = args_bytes.unwrap_or(Settings::DEFAULT_ARGS_BYTES);
        let (poison_limit, order, placement) = (config.scheduler.poison_limit, options.order, options.placement);
        let configured = Settings { policy, limits, poison_limit, args_bytes, order, placement };
        let archive = options.archive_retention.unwrap_or(DEFAULT_ARCHIVE);
        let (can_archive, failed) = (options.has_archive_store(), options.failed_retention);
        Self { configured, archive, can_archive, failed, observed: Mutex::default() }
    }

    /// The effective settings: the replicated ones, or this queen's own if none are replicated yet. `scheduler.order`
    /// and `scheduler.placement` keep their defaults until they are replicated.
    pub(crate) fn current(&self) -> Settings {
        let (order, placement) = Default::default();
        self.observed().stored.unwrap_or(Settings { order, placement, ..self.configured })
    }

    /// The keys in this queen's file that have no effect until the settings are replicated.
    pub(crate) fn needing_replication(&self) -> Vec<&'static str> {
        let Settings { order, placement, .. } = self.configured;
        let order = (order != Order::default()).then_some("scheduler.order");
        order.into_iter().chain((placement != Placement::default()).then_some("scheduler.placement")).collect()
    }

    /// Whether the replicated state has settings. It never does at feature level 1.
    pub(crate) fn is_replicated(&self) -> bool {
        self.observed().stored.is_some()
    }

    /// The values in this queen's configuration file.
    pub(crate) fn configured(&self) -> Values {
        // Omit the default, so that the values equal those of an older queen with the same file.
        let archive = Some(self.archive).filter(|archive| *archive != DEFAULT_ARCHIVE);
        with_retention(&self.configured, archive, self.failed.map(|failed| failed.to_string()))
    }

    /// The effective values.
    pub(crate) fn effective(&self) -> Values {
        let (current, archive) = (self.current(), self.observed().archive);
        with_retention(&current, archive.retention, Some(self.failed_retention().to_string()))
    }

    /// The effective `retention.failed`.
    pub(crate) fn failed_retention(&self) -> Span {
        let finished = self.current().policy.retention;
        self.observed().archive.retention_of_failed(finished)
    }

    /// Updates the cached copy of the replicated settings, and returns the effective settings.
    pub(crate) fn refresh(&self, state: &State) -> Settings {
        self.observed().stored = state.settings();
        self.observed().archive = state.archive();
        self.observed().level = state.feature_level();
        self.current()
    }

    /// Records whether a majority of voters is configured like this queen. A voter that did not respond is `None`.
    pub(crate) fn observe_voters<'a>(&self, voters: impl Iterator<Item = Option<&'a Values>>) {
        let own = self.configured();
        let margin: i32 = voters.map(|theirs| if theirs == Some(&own) { 1 } else { -1 }).sum();
        self.observed().has_majority = margin > 0;
    }

    /// The settings that this queen should propose if it leads a cluster at feature level `level`.
    pub(crate) fn pending(&self, level: FeatureLevel) -> Option<Settings> {
        let Observed { stored, has_majority, .. } = *self.observed();
        let is_due = stored.is_none_or(|stored| stored != self.configured && has_majority);
        (Rule::ReplicatedSettings.applies_at(level) && is_due).then_some(self.configured)
    }

    /// Like [`pending`](Self::pending), for `retention.archive`. The first leader with a store sets it.
    pub(crate) fn pending_archive(&self, state: &State, level: FeatureLevel) -> Option<ArchiveCommand> {
        let differs = |stored| stored != self.archive && self.observed().has_majority;
        let is_due = state.archive().retention.map_or(self.can_archive, differs);
        (Rule::Files.applies_at(level) && is_due).then_some(ArchiveCommand::SetRetention(self.archive))
    }

    /// Like [`pending`](Self::pending), for `retention.failed`. `initial_level` is the level of a new cluster. Only such
    /// a cluster gets a default, so that an upgrade changes no retention.
    pub(crate) fn pending_failed(&self, state: &State, initial_level: Option<FeatureLevel>) -> Option<ArchiveCommand> {
        let (stored, is_new) = (state.archive(), initial_level.is_some());
        let is_due = is_new || (stored.failed_retention != self.failed && self.observed().has_majority);
        let default = if is_new { Some(DEFAULT_FAILED) } else { stored.default_failed_retention };
        (Rule::FailedRetention.applies_at(initial_level.unwrap_or(state.feature_level())) && is_due)
            .then_some(ArchiveCommand::SetFailedRetention { configured: self.failed, default })
    }

    /// Describes each value in this queen's configuration file that differs from the replicated value.
    pub(crate) fn differences(&self) -> Vec<String> {
        let Observed { stored: Some(stored), archive, level, .. } = *self.observed() else { return Vec::new() };
        let text = |failed: Option<Span>| failed.map_or_else(|| "unset".to_owned(), |failed| failed.to_string());
        let failed = Rule::FailedRetention.applies_at(level).then(|| text(archive.failed_retention));
        let own = with_retention(&self.configured, Some(self.archive), Some(text(self.failed)));
        differences(&own, &with_retention(&stored, archive.retention, failed))
    }

    fn observed(&self) -> MutexGuard<'_, Observed> {
        self.observed.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Describes each key whose value differs between `actual` and `expected`.
pub(crate) fn differences(actual: &Values, expected: &Values) -> Vec<String> {
    let phrase = |(key, value)| {
        expected.get(key).filter(|other| *other != value).map(|other| format!("{key} is {value} instead of {other}"))
    };
    actual.iter().filter_map(phrase).collect()
}

fn with_retention(settings: &Settings, archive: Option<Span>, failed: Option<String>) -> Values {
    let mut all = values(settings);
    all.extend(archive.map(|archive| (ARCHIVE_KEY.to_owned(), archive.to_string())));
    all.extend(failed.map(|failed| (FAILED_KEY.to_owned(), failed)));
    all
}

pub(crate) fn values(Settings { policy, limits, poison_limit, args_bytes, order, placement }: &Settings) -> Values {
    let order = match order {
        Order::Deadline => "deadline",
        Order::Fair => "fair",
    };
    let placement = match placement {
        Placement::RegistryOrder => "registry_order",
        Placement::LeastLoaded => "least_loaded",
        Placement::Spread => "spread",
    };
    let Policy { heartbeat, lease_ttl, drift_percent, retention, dedupe_window } = *policy;
    let Limits { graph_bytes, nodes, entry_bytes, result_bytes, frame_bytes } = *limits;
    let all = [
        ("lease.ttl", lease_ttl.to_string()),
        ("lease.heartbeat", heartbeat.to_string()),
        ("lease.drift_percent", drift_percent.to_string()),
        ("limits.graph_bytes", Size(graph_bytes).to_string()),
        ("limits.nodes", nodes.to_string()),
        ("limits.entry_bytes", Size(entry_bytes.into()).to_string()),
        ("limits.result_bytes", Size(result_bytes.into()).to_string()),
        ("limits.args_bytes", Size((*args_bytes).into()).to_string()),
        ("limits.frame_bytes", Size(frame_bytes.into()).to_string()),
        ("retention.finished", retention.to_string()),
        ("retention.dedupe_window", dedupe_window.to_string()),
        ("scheduler.order", order.to_owned()),
        ("scheduler.placement", placement.to_owned()),
        ("scheduler.poison_limit", poison_limit.to_string()),
    ];
    all.map(|(key, value)| (key.to_owned(), value)).into()
}
