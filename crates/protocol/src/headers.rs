//! Headers of the WebSocket handshake that identify a queen's cluster. Antfarm 0.1.0 neither sends nor reads them.

/// Request: the forager binds itself to the cluster's unique id. If the cluster gets that id during the session, the
/// queen closes the session, so that the next handshake delivers the id.
pub const BINDS: &str = "antfarm-binds";

/// Response: the cluster's name.
pub const CLUSTER_NAME: &str = "antfarm-cluster-name";

/// Response: the cluster's unique id, if the queen knows one.
pub const CLUSTER_UID: &str = "antfarm-cluster-uid";

/// Response: present unless the cluster accepted writes before it had a unique id, as happens in an upgraded cluster.
pub const UID_FROM_BOOTSTRAP: &str = "antfarm-uid-from-bootstrap";

/// Response: present if the cluster was restored. All its epochs and fences lie above this decimal number.
pub const RESTORE_BASE: &str = "antfarm-restore-base";

/// A forager offers its highest protocol level, and the queen returns the level of the session.
pub const LEVEL: &str = "antfarm-level";
