//! Records of the lifecycle of attempts, and of the outcomes of hostile messages.

use std::str::FromStr;

use serde::{Deserialize, Serialize};

/// Identifies an attempt by graph, node, instance and fence.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct AttemptName {
    pub(crate) graph: String,
    pub(crate) node: String,
    /// The index of the instance within its node.
    pub(crate) instance: u32,
    pub(crate) fence: u64,
}

/// Parses the format of log lines, which have numbers in place of names: `g1/n2[0]#3`.
impl FromStr for AttemptName {
    type Err = ();

    fn from_str(text: &str) -> Result<Self, ()> {
        let parts = || {
            let (graph, rest) = text.split_once('/')?;
            let (node, rest) = rest.split_once('[')?;
            let (instance, fence) = rest.split_once("]#")?;
            let (graph, node) = (graph.to_owned(), node.to_owned());
            Some(Self { graph, node, instance: instance.parse().ok()?, fence: fence.parse().ok()? })
        };
        parts().ok_or(())
    }
}

/// A step in the lifecycle of an attempt on a forager.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum AttemptStep {
    /// The forager starts the attempt for a leader of this epoch.
    Starts { epoch: u64 },
    /// The attempt stops running.
    Ends,
    /// The leader has confirmed that the attempt's result is committed or discarded.
    Confirmed,
    /// The forager has dropped all its state for the attempt.
    Forgotten,
}

/// An attempt that is open in the replicated state, and the mechanism that will close it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct OpenAttempt {
    #[serde(flatten)]
    pub(crate) attempt: AttemptName,
    pub(crate) forager: String,
    /// The mechanism that will close the attempt; `None` if it would stay open forever.
    pub(crate) closer: Option<ClosedBy>,
}

/// The mechanism that will close an open attempt.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum ClosedBy {
    /// The forager's process, which is running the attempt or holds its result.
    Process,
    /// A timer on the leader, which resends or cancels the attempt.
    Timer,
    /// The expiry of the forager's lease.
    Lease,
}

/// How a process handled a hostile message.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum HostileEnd {
    /// The process responded with an error.
    Refused,
    /// The process closed the connection or ignored the message.
    Ignored,
    /// The process accepted the message as valid.
    Accepted,
}
