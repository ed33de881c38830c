//! Everything that a forager needs to run an attempt.

use std::sync::Arc;

use antfarm_model::{
    ContentDigest, CostClass, EffectClass, Epoch, FilePattern, Incarnation, LaunchOptions, Name, Namespace, Resources,
};
use serde::{Deserialize, Serialize};

use super::{Command, UnknownFields, is_default};
use crate::attempt::AttemptRef;

/// Assigns an attempt. The leader may send it more than once, and the forager starts the attempt only once.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Assignment {
    pub epoch: Epoch,
    /// Any other incarnation of the forager ignores the assignment.
    pub incarnation: Incarnation,
    pub attempt: AttemptRef,
    /// The number of this attempt for its instance, starting at 1.
    pub attempt_number: u32,
    /// The time left until the deadline, if there is one.
    #[serde(default, skip_serializing_if = "is_default")]
    pub deadline_ms: Option<u64>,
    /// The idempotency key of a `for_each` instance, if it follows the item instead of the index.
    #[serde(default, skip_serializing_if = "is_default")]
    pub item_key: Option<Arc<str>>,
    pub task: Arc<Task>,
}

impl Assignment {
    /// The key that all attempts of an instance share, and that differs between instances and submissions.
    pub fn idempotency_key(&self) -> String {
        let Task { graph_id, node_id, array, .. } = &*self.task;
        let by_index = || self.attempt.idempotency_key(graph_id, node_id, *array);
        self.item_key.as_deref().map_or_else(by_index, str::to_owned)
    }
}

/// The part of an assignment that the instances of an array share.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Task {
    pub graph_id: Name,
    pub node_id: Name,
    /// Whether the node is an array, so that the tool receives the index.
    pub array: bool,
    pub tool: Name,
    pub effects: EffectClass,
    pub class: CostClass,
    pub command: Command,
    /// The leader enforces it by cancelling the attempt.
    pub timeout_ms: u64,
    pub options: Options,
}

/// What a node asks for beyond its command. A forager must obey every field that is set, or fail the attempt.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Options {
    /// How long a guarded attempt may outlive the lease.
    #[serde(skip_serializing_if = "is_default")]
    pub grace_ms: u64,
    #[serde(skip_serializing_if = "is_default")]
    pub accept: Acceptance,
    #[serde(skip_serializing_if = "is_default")]
    pub files: Option<Files>,
    /// At least one amount, and none that is zero.
    #[serde(skip_serializing_if = "is_default")]
    pub resources: Option<Resources>,
    #[serde(flatten)]
    pub launch: LaunchOptions,
    /// Whether the forager should keep the stored outputs in its cache. A released forager does without.
    #[serde(skip_serializing_if = "is_default")]
    pub cache_outputs: bool,
    /// Where attachments go, if the node has `attachments` and the cluster has a store. A released forager does without.
    #[serde(skip_serializing_if = "is_default")]
    pub attach_in: Option<Namespace>,
    /// Whether the command's arguments are `null`, and stand for those that the session has sent in parts. The decoder
    /// puts them in, and clears this.
    #[serde(skip_serializing_if = "is_default")]
    pub transferred_args: bool,
    /// What a newer leader asks for.
    #[serde(flatten)]
    pub unknown: UnknownFields,
}

/// When a forager may report that an attempt has started.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Acceptance {
    /// Also shortly before a slot is free.
    #[default]
    Early,
    /// Once the attempt has a slot.
    WithSlot,
    /// Once its program has started, because a rate limit counts from that report.
    OnceStarted,
}

/// The files that an attempt receives and stores.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Files {
    /// The graph's bundle, which the forager reads from a queen.
    pub bundle: Option<ContentDigest>,
    /// Whether the node has inputs or its arguments name attachments. The forager reads their list from the leader.
    pub has_inputs: bool,
    /// The files to store after the program has succeeded.
    pub outputs: Vec<FilePattern>,
    /// Where to store them. Set if `outputs` or the node's `keep_on_failure` is not empty.
    pub namespace: Option<Namespace>,
}

impl Files {
    /// Whether the attempt has inputs or may store files, which are exchanged through its private directory.
    pub fn needs_directory(&self) -> bool {
        self.has_inputs || self.namespace.is_some()
    }
}
