//! The graph that the partition tests submit.

use serde_json::{Value, json};

/// A graph of `count` guarded `append` instances, each of which takes `ms` and writes to the ledger at `path`.
pub(crate) fn append(id: &str, count: usize, ms: u64, path: &str) -> Value {
    let args = json!({"path": path, "ms": ms});
    json!({"id": id, "nodes": {"each": {"tool": "append", "array": {"count": count}, "args": args}}})
}
