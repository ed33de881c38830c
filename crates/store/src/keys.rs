//! The keys of all objects, relative to the store's URL.

use std::str::FromStr;

use antfarm_model::{Fence, GraphNo, Namespace, NodeNo, ObjectKey, StoreMarker};

/// The prefix of all clusters' archives. It is outside their namespaces, so that a prune leaves it.
pub(crate) const ARCHIVE: &str = "archive";

pub(crate) fn markers(namespace: Namespace) -> String {
    format!("{namespace}/markers")
}

pub(crate) fn marker(marker: StoreMarker) -> String {
    format!("{}/{}", markers(marker.namespace), marker.id)
}

pub(crate) fn heartbeat(namespace: Namespace) -> String {
    format!("{namespace}/heartbeat")
}

pub(crate) fn backups(namespace: Namespace) -> String {
    format!("{namespace}/backups")
}

pub(crate) fn graphs(namespace: Namespace) -> String {
    format!("{namespace}/graphs")
}

pub(crate) fn graph(namespace: Namespace, graph: GraphNo) -> String {
    format!("{namespace}/graphs/{}", graph.0)
}

pub(crate) fn attempts(namespace: Namespace, number: GraphNo) -> String {
    format!("{}/files", graph(namespace, number))
}

pub(crate) fn attempt(key: ObjectKey) -> String {
    format!("{}/{}", attempts(key.namespace, key.graph), attempt_name(key))
}

pub(crate) fn block(key: ObjectKey, number: u64) -> String {
    format!("{}/{number}", attempt(key))
}

pub(crate) fn listing(key: ObjectKey) -> String {
    format!("{}/listing", attempt(key))
}

pub(crate) fn logs(namespace: Namespace, number: GraphNo) -> String {
    format!("{}/logs", graph(namespace, number))
}

pub(crate) fn log(key: ObjectKey) -> String {
    format!("{}/{}", logs(key.namespace, key.graph), attempt_name(key))
}

pub(crate) fn log_checkpoint(key: ObjectKey) -> String {
    format!("{}.checkpoint", log(key))
}

pub(crate) fn child(prefix: &str, name: &str) -> String {
    if prefix.is_empty() { name.to_owned() } else { format!("{prefix}/{name}") }
}

fn is_marker(key: &str) -> bool {
    key.split('/').nth(1) == Some("markers")
}

pub(crate) fn is_backup(key: &str) -> bool {
    key.split('/').nth(1) == Some("backups")
}

/// Whether the replicated state can refer to the object, which must therefore survive a power failure.
pub(crate) fn must_be_durable(key: &str) -> bool {
    key.starts_with(ARCHIVE) || is_marker(key) || is_backup(key) || key.split('/').nth(3) == Some("files")
}

fn attempt_name(key: ObjectKey) -> String {
    format!("{}-{}-{}", key.node.0, key.index, key.fence.0)
}

/// Reads a name below [`graphs`]. `None` for a name that Antfarm does not write.
pub(crate) fn parse_graph(name: &str) -> Option<GraphNo> {
    number(name).map(GraphNo)
}

/// Reads a name below [`attempts`]. `None` for a name that Antfarm does not write.
pub(crate) fn parse_attempt(namespace: Namespace, graph: GraphNo, name: &str) -> Option<ObjectKey> {
    let (node, rest) = name.split_once('-')?;
    let (index, fence) = rest.split_once('-')?;
    Some(ObjectKey {
        namespace,
        graph,
        node: NodeNo(number(node)?),
        index: number(index)?,
        fence: Fence(number(fence)?),
    })
}

pub(crate) fn number<T: FromStr + ToString>(text: &str) -> Option<T> {
    text.parse().ok().filter(|number: &T| number.to_string() == text)
}
