//! `task.assign`: assigns an attempt to a forager.

use std::sync::Arc;

use antfarm_model::{CostClass, EffectClass, Epoch, Incarnation, Name};
use serde::{Deserialize, Serialize};

use crate::attempt::AttemptRef;
use crate::json_text::JsonText;

/// Assigns an attempt. The leader may send it more than once, and the forager starts the attempt only once.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(into = "Flat", from = "Flat")]
pub struct Assign {
    /// The leader's epoch.
    pub epoch: Epoch,
    /// The forager incarnation that this is addressed to. Any other incarnation ignores the message.
    pub incarnation: Incarnation,
    /// The attempt to run.
    pub attempt: AttemptRef,
    /// The number of this attempt for its instance, starting at 1.
    pub attempt_number: u32,
    /// The time left until the deadline, if there is one.
    pub deadline_ms: Option<u64>,
    /// The tool call to make.
    pub work: Arc<Work>,
}

/// The tool call of a node, which all its instances share.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Work {
    /// The graph's name.
    pub graph_id: Name,
    /// The node's name.
    pub node_id: Name,
    /// Whether the node is an array, so that the tool receives the index.
    pub array: bool,
    /// The name of the tool to run.
    pub tool: Name,
    /// The effect class, which states whether the tool is safe to repeat.
    pub effects: EffectClass,
    /// The cost class, which selects the slot limit that applies.
    pub class: CostClass,
    /// The tool's arguments, with references replaced by results.
    pub args: JsonText,
    /// The attempt's timeout. The leader enforces it by cancelling the attempt.
    pub timeout_ms: u64,
}

impl Assign {
    /// The default idempotency key, `graph@submission-index/node[/index]`. It is the same for all attempts of an
    /// instance, and differs between instances and submissions. An [`AttemptKey`](crate::AttemptKey) replaces it.
    pub fn idempotency_key(&self) -> String {
        self.attempt.idempotency_key(&self.work.graph_id, &self.work.node_id, self.work.array)
    }

    /// Whether `next` is for the next instance of the same node, and is otherwise identical.
    pub(crate) fn is_followed_by(&self, next: &Self) -> bool {
        self.attempt.is_followed_by(&next.attempt)
            && (self.epoch, self.incarnation) == (next.epoch, next.incarnation)
            && (self.attempt_number, self.deadline_ms) == (next.attempt_number, next.deadline_ms)
            && (Arc::ptr_eq(&self.work, &next.work) || self.work == next.work)
    }
}

/// The JSON form, with the fields of `Work` inlined.
#[derive(Serialize, Deserialize)]
struct Flat {
    epoch: Epoch,
    incarnation: Incarnation,
    attempt: AttemptRef,
    graph_id: Name,
    node_id: Name,
    #[serde(default)]
    array: bool,
    tool: Name,
    effects: EffectClass,
    class: CostClass,
    args: JsonText,
    attempt_number: u32,
    #[serde(skip_deserializing)]
    idempotency_key: String,
    timeout_ms: u64,
    #[serde(default)]
    deadline_ms: Option<u64>,
}

impl From<Assign> for Flat {
    fn from(assign: Assign) -> Self {
        let idempotency_key = assign.idempotency_key();
        let Assign { epoch, incarnation, attempt, attempt_number, deadline_ms, work } = assign;
        let Work { graph_id, node_id, array, tool, effects, class, args, timeout_ms } = Arc::unwrap_or_clone(work);
        Self {
            epoch,
            incarnation,
            attempt,
            graph_id,
            node_id,
            array,
            tool,
            effects,
            class,
            args,
            attempt_number,
            idempotency_key,
            timeout_ms,
            deadline_ms,
        }
    }
}

impl From<Flat> for Assign {
    fn from(flat: Flat) -> Self {
        let Flat { epoch, incarnation, attempt, graph_id, node_id, array, tool, effects, class, .. } = flat;
        let Flat { args, attempt_number, timeout_ms, deadline_ms, .. } = flat;
        let work = Arc::new(Work { graph_id, node_id, array, tool, effects, class, args, timeout_ms });
        Self { epoch, incarnation, attempt, attempt_number, deadline_ms, work }
    }
}
