//! Headers of the WebSocket handshake, which identify a queen's cluster and negotiate the protocol level. Antfarm 0.1.0
//! neither sends nor reads them.

/// Request header: the forager stores the cluster's unique id and refuses other clusters. If the cluster gets its id
/// during the session, the queen closes the session, so that the next handshake delivers the id.
pub const BINDS: &str = "antfarm-binds";

/// Request header: the unique id of the last cluster that the forager refused although its own has the same name.
pub const REFUSES: &str = "antfarm-refuses";

/// In the request: the session runs in a tunnel through another queen, because the forager does not reach this one.
pub const RELAYED: &str = "antfarm-relayed";

/// In the request: any text, which the response repeats. It makes both larger than a packet, to reveal a wrong MTU.
pub const PADDING: &str = "antfarm-padding";

/// Response header: the cluster's name.
pub const CLUSTER_NAME: &str = "antfarm-cluster-name";

/// Response header: the cluster's unique id, if the queen knows it.
pub const CLUSTER_UID: &str = "antfarm-cluster-uid";

/// Response header: present if the cluster has had a unique id since bootstrap. Absent if it accepted writes without an
/// id, as a cluster upgraded from an older version did.
pub const UID_FROM_BOOTSTRAP: &str = "antfarm-uid-from-bootstrap";

/// Response header: present if the cluster was restored from a backup. All its epochs and fencing tokens lie above this
/// decimal number.
pub const RESTORE_BASE: &str = "antfarm-restore-base";

/// Request and response header: the forager offers its highest protocol level, and the queen returns the level of the
/// session.
pub const LEVEL: &str = "antfarm-level";

/// Request header: the forager's version, which is only shown to operators. It has at most 64 letters, digits and
/// characters of `.+-_/`; any other value is ignored.
pub const VERSION: &str = "antfarm-version";

/// Response header of a tunnel: the `host:port` of the queen at its end, whose certificate is valid for that host.
pub const TUNNEL_END: &str = "antfarm-tunnel-end";
