//! Log settings shared by the daemons and the commands that start them.

/// What the log has where `RUST_LOG` does not say otherwise. openraft tells much at `info` that only its authors need, and
/// warns of a peer that is away at every heartbeat; that the connection is lost, and is there again, is told once by us.
pub const LOG: &str = "info,openraft=error";

/// With this variable in the environment, each line of the log begins with the microseconds of `CLOCK_MONOTONIC`, so that the
/// logs of several processes of a machine can be held against each other.
pub const LOG_MONOTONIC: &str = "ANTFARM_LOG_MONOTONIC";

/// The variable that selects the log format, `text` or `json`.
pub const LOG_FORMAT: &str = "ANTFARM_LOG_FORMAT";
