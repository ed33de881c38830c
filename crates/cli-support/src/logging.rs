//! Log settings shared by the daemons and the commands that start them.

/// The default for `RUST_LOG`. It hides openraft's records below `error`, because openraft is verbose and warns about
/// an absent peer at every heartbeat. The Raft transport logs each disconnect and reconnect once instead.
pub const LOG: &str = "info,openraft=error";

/// If this variable is set, each log line begins with `CLOCK_MONOTONIC` in microseconds, so that the logs of processes
/// on one machine can be correlated.
pub const LOG_MONOTONIC: &str = "ANTFARM_LOG_MONOTONIC";

/// The variable that selects the log format, `text` or `json`.
pub const LOG_FORMAT: &str = "ANTFARM_LOG_FORMAT";

/// If this variable is set, a forager logs the start and end of each attempt whatever `RUST_LOG` says. Tasks do not
/// inherit it.
#[doc(hidden)]
pub const LOG_STARTS: &str = "ANTFARM_LOG_STARTS";
