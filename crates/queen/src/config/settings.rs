//! Every key of a queen's configuration, with its bounds and description.

/// The definition of one configuration key.
pub(super) struct Setting {
    /// The path in the file, such as `raft.heartbeat`.
    pub(super) key: &'static str,
    pub(super) bounds: Bounds,
    /// The description that is printed above the key.
    pub(super) description: &'static str,
    /// Whether the key belongs to `QueenOptions` instead of `QueenConfig`.
    pub(super) is_option: bool,
}

/// The inclusive minimum and maximum, written as in a configuration file.
pub(super) enum Bounds {
    Unbounded,
    Span(&'static str, &'static str),
    Size(&'static str, &'static str),
    Number(u64, u64),
}

use Bounds::{Number, Size, Span, Unbounded};

const fn setting(key: &'static str, bounds: Bounds, description: &'static str) -> Setting {
    Setting { key, bounds, description, is_option: false }
}

const fn option(key: &'static str, bounds: Bounds, description: &'static str) -> Setting {
    Setting { key, bounds, description, is_option: true }
}

/// All keys in print order: top-level keys first, then section by section.
pub(super) const SETTINGS: &[Setting] = &[
    setting("id", Number(1, u64::MAX), "Member id of this queen. Never reuse an id within a cluster."),
    setting("cluster_id", Unbounded, "Name of the cluster that this queen belongs to."),
    setting(
        "data_dir",
        Unbounded,
        "Directory for the Raft log, snapshots and member identity. A relative path starts at the working directory.",
    ),
    setting(
        "http",
        Unbounded,
        "Listen address (host:port) for clients and foragers. Defaults to this queen's entry in initial_members.",
    ),
    setting(
        "advertise_http",
        Unbounded,
        "Address that clients and foragers connect to. Defaults to this queen's entry in initial_members.",
    ),
    setting(
        "advertise_raft",
        Unbounded,
        "Address that other queens connect to. Defaults to this queen's entry in initial_members.",
    ),
    setting("insecure", Unbounded, "Allow listening on non-loopback addresses without enforcing TLS and tokens."),
    option(
        "allowed_hosts",
        Unbounded,
        "List of names accepted in the Host header, besides IP addresses. Unset accepts any.",
    ),
    setting("initial_members", Unbounded, "Members of a new cluster. Use the same list on all of them."),
    setting(
        "join",
        Unbounded,
        "Raft addresses (host:port) of queens in an existing cluster to join. Use instead of initial_members.",
    ),
    setting("scheduler.tick", Span("10ms", "10s"), "Interval between checks for deadlines, backoff and lost foragers."),
    setting(
        "scheduler.assign_timeout",
        Span("100ms", "1h"),
        "Time after which an unacknowledged assignment is resent as the same attempt.",
    ),
    option(
        "scheduler.order",
        Unbounded,
        "Which ready node gets the next slot: deadline (the default), or fair to share slots between graphs.",
    ),
    option(
        "scheduler.placement",
        Unbounded,
        "Policy for choosing among eligible foragers: registry_order, least_loaded or spread.",
    ),
    setting(
        "scheduler.poison_limit",
        Number(1, 100),
        "An instance fails as poison after this many foragers in a row are lost while holding it.",
    ),
    setting(
        "lease.ttl",
        Span("300ms", "1h"),
        "Lease duration: how long a forager may run guarded attempts without a renewal from the leader.",
    ),
    setting("lease.heartbeat", Span("20ms", "1m"), "Interval between forager heartbeats."),
    setting("lease.drift_percent", Number(0, 50), "Maximum clock drift between two machines, in percent."),
    setting(
        "raft.address",
        Unbounded,
        "Listen address (host:port) for Raft traffic. Defaults to this queen's entry in initial_members. Short form: raft = \"host:port\".",
    ),
    setting(
        "raft.heartbeat",
        Span("5ms", "10s"),
        "Interval between leader heartbeats. Remove this key and the next two for adaptive timeouts.",
    ),
    setting(
        "raft.election_timeout_min",
        Span("15ms", "1m"),
        "Minimum time without a leader heartbeat before a follower starts an election.",
    ),
    setting("raft.election_timeout_max", Span("20ms", "2m"), "Upper bound of the randomized election timeout."),
    setting(
        "storage.engine",
        Unbounded,
        "Log engine: segments or sled. It cannot be changed for an existing data directory.",
    ),
    setting("storage.snapshot_floor", Size("1KiB", "1GiB"), "Minimum amount of log written between two snapshots."),
    setting(
        "storage.entries_kept",
        Number(16, 1_000_000),
        "Log entries retained after a snapshot, so that lagging followers can catch up without it.",
    ),
    option(
        "storage.min_free",
        Size("1MiB", "65536GiB"),
        "Free space to keep besides room for a snapshot. Defaults to an eighth of the disk, at most 256MiB.",
    ),
    option(
        "limits.state_bytes",
        Size("1MiB", "65536GiB"),
        "State size above which submissions are refused. Defaults to about a quarter of this process's memory.",
    ),
    setting("limits.graph_bytes", Size("1KiB", "128MiB"), "Maximum size of a graph document."),
    setting(
        "limits.nodes",
        Number(1, 10_000_000),
        "Maximum number of nodes in a graph. A graph may have ten times as many instances.",
    ),
    setting("limits.entry_bytes", Size("64KiB", "64MiB"), "Maximum size of a Raft log entry."),
    setting(
        "limits.result_bytes",
        Size("64B", "16MiB"),
        "Maximum size of a result, as JSON. Values above 1MiB act as 1MiB.",
    ),
    option(
        "limits.args_bytes",
        Size("1MiB", "64MiB"),
        "Maximum size of a node's arguments after references are resolved. Defaults to 16MiB.",
    ),
    option(
        "limits.dataset_bytes",
        Size("1KiB", "1024GiB"),
        "Maximum size of one local file, directory or Python value that goes to the store. Defaults to 64GiB.",
    ),
    option(
        "limits.bundle_bytes",
        Size("1KiB", "256MiB"),
        "Maximum size of a graph's `files`, as an uncompressed archive. Defaults to 16MiB.",
    ),
    setting("limits.frame_bytes", Size("128KiB", "128MiB"), "Maximum size of a frame between queen and forager."),
    setting("limits.connections", Number(64, 65_536), "Maximum number of concurrent client and forager connections."),
    setting("retention.finished", Span("0ms", "3650d"), "How long a finished graph is kept."),
    option(
        "retention.failed",
        Span("0ms", "3650d"),
        "How long a failed or expired graph is kept. New clusters default to 7d, unless `finished` is under 1d.",
    ),
    setting("retention.dedupe_window", Span("0ms", "3650d"), "How long the id of a removed graph stays reserved."),
    option(
        "retention.archive",
        Span("0ms", "3650d"),
        "With a store, how long removed graphs stay in the archive; 0s turns it off. Defaults to 90d.",
    ),
    option(
        "store.url",
        Unbounded,
        "Object store for outputs and logs: s3://BUCKET/PREFIX, or file:///PATH on a shared file system.",
    ),
    option("store.endpoint", Unbounded, "URL of the S3 server, if it is not AWS."),
    option("store.region", Unbounded, "Region of the S3 bucket."),
    option("store.credentials_file", Unbounded, "File with the S3 access key. Defaults to the usual AWS credentials."),
    option("store.ca", Unbounded, "PEM file of the CA certificates to trust for the S3 server."),
    option("store.virtual_hosted", Unbounded, "Whether the bucket's name is part of the S3 server's host name."),
    option("store.kms_key_id", Unbounded, "KMS key with which the S3 server encrypts new objects."),
    option("store.proxy", Unbounded, "URL of an HTTP proxy through which to reach the S3 server."),
    option("backup.every", Span("1s", "30d"), "Interval between automatic backups. Unset takes none."),
    option("backup.keep", Number(1, 1_000), "Number of automatic backups to keep. Defaults to 24."),
    option(
        "backup.url",
        Unbounded,
        "Where backups and archives are kept, written like store.url, which is the default.",
    ),
    option("backup.endpoint", Unbounded, "URL of the S3 server for backups. Defaults to store.endpoint."),
    option(
        "backup.region",
        Unbounded,
        "Region of the bucket for backups. On the store's server, defaults to store.region.",
    ),
    option(
        "backup.credentials_file",
        Unbounded,
        "File with the S3 access key for backups. On the store's server, defaults to store.credentials_file.",
    ),
    option(
        "backup.ca",
        Unbounded,
        "PEM file of the CAs to trust for backups. On the store's server, defaults to store.ca.",
    ),
    option(
        "backup.virtual_hosted",
        Unbounded,
        "Like store.virtual_hosted, which is the default on the store's server.",
    ),
    option("backup.kms_key_id", Unbounded, "Like store.kms_key_id, which is the default on the store's server."),
    option("backup.proxy", Unbounded, "Like store.proxy, which is the default on the store's server."),
    option("tls.ca", Unbounded, "PEM file of the trusted CA certificates. Set ca, cert and key to turn TLS on."),
    option("tls.cert", Unbounded, "PEM file of this queen's certificate, followed by any intermediate certificates."),
    option("tls.key", Unbounded, "PEM file of this queen's private key."),
    option("tls.allow_plaintext", Unbounded, "Also allow plaintext, while a cluster moves to TLS. Defaults to false."),
    option("auth.enabled", Unbounded, "Whether API requests need a token. Defaults to false."),
    option(
        "auth.bootstrap_token_sha256",
        Unbounded,
        "SHA-256 hash of an operate token that is valid until it is revoked.",
    ),
    option(
        "repair.enabled",
        Unbounded,
        "Whether a queen that has lost its disk replaces itself. Set it on all queens. Defaults to false.",
    ),
    option("repair.interval", Span("1s", "1d"), "Minimum time between the starts of two repairs. Defaults to 5s."),
    option(
        "repair.spare_after",
        Span("2s", "30d"),
        "How long a voter must be dead before a spare takes its place. Defaults to 10m.",
    ),
    option(
        "drills.enabled",
        Unbounded,
        "Whether `antfarm drill` may kill, pause or isolate this queen. Defaults to false.",
    ),
];
