//! Messages from a queen to a forager.

mod assign;

use std::sync::Arc;

use antfarm_model::{Epoch, Incarnation, MemberId};
use serde::{Deserialize, Serialize};

use crate::attempt::AttemptRef;
use crate::bounds::{LARGEST_TEXT_BYTES, MAX_ATTEMPTS, MAX_NAMES};
use crate::error::Bounded;

pub use assign::{Assign, Work};

/// A message from a queen. Only a leader's messages carry an epoch, and only those change what a forager runs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(tag = "type")]
pub enum QueenMessage {
    /// Announces whether the queen is the leader.
    #[serde(rename = "queen.welcome")]
    Welcome(Welcome),
    /// Acknowledges a heartbeat.
    #[serde(rename = "queen.heartbeat_ack")]
    HeartbeatAck(HeartbeatAck),
    /// Assigns an attempt.
    #[serde(rename = "task.assign")]
    Assign(Assign),
    /// Cancels an attempt.
    #[serde(rename = "task.cancel")]
    Cancel(Cancel),
    /// Acknowledges the final reports of attempts, so the forager can discard them.
    #[serde(rename = "task.confirmed")]
    Confirmed(Confirmed),
    /// Requests the end of an attempt's log.
    #[serde(rename = "task.log_request")]
    LogRequest(LogRequest),
    /// Rejects the forager.
    #[serde(rename = "queen.refused")]
    Refused(Refused),
    /// Asks the forager to return unstarted attempts.
    #[serde(rename = "task.recall")]
    Recall(Recall),
}

/// Announces which queen is the leader. Sent in reply to a hello, and whenever the leader changes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Welcome {
    /// This queen's id, by which a forager detects two addresses of the same queen.
    pub member: MemberId,
    /// The leader's epoch. `None` from a follower.
    #[serde(default)]
    pub epoch: Option<Epoch>,
    /// Whether this queen is the leader.
    pub leading: bool,
    /// The leader, as far as this queen knows.
    #[serde(default)]
    pub leader: Option<MemberId>,
    /// The members of the cluster; a forager keeps a session with each.
    #[serde(default)]
    pub members: Vec<MemberAddress>,
    /// The forager's incarnation, set only by a leader that has registered the forager. Assignments may then follow.
    #[serde(default)]
    pub incarnation: Option<Incarnation>,
    /// The length of a lease for guarded attempts. The lease starts when the forager sent its oldest unanswered hello
    /// on this session; only a welcome with an incarnation counts as an answer.
    #[serde(default)]
    pub lease_ms: Option<u64>,
    /// The interval at which the forager must send heartbeats.
    pub heartbeat_ms: u64,
}

/// The HTTP address of a cluster member.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberAddress {
    /// The queen's member id.
    pub id: MemberId,
    /// The member's HTTP address, as `host:port`.
    pub http: Arc<str>,
}

/// Acknowledges a heartbeat, and may grant a lease.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct HeartbeatAck {
    /// The leader's epoch. `None` from a follower.
    #[serde(default)]
    pub epoch: Option<Epoch>,
    /// The incarnation that the lease is granted to. `None` without a lease.
    #[serde(default)]
    pub incarnation: Option<Incarnation>,
    /// The sequence number of the acknowledged heartbeat.
    pub sequence: u64,
    /// The length of a lease for guarded attempts, counted from when the heartbeat was sent. Only a leader sets it.
    #[serde(default)]
    pub lease_ms: Option<u64>,
}

/// Stops an attempt, or prevents its start.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cancel {
    /// The leader's epoch.
    pub epoch: Epoch,
    /// The forager incarnation that this is addressed to. Any other incarnation ignores the message.
    pub incarnation: Incarnation,
    /// The attempt to cancel.
    pub attempt: AttemptRef,
    /// The reason for the cancellation.
    pub reason: CancelReason,
}

/// Why an attempt is cancelled.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum CancelReason {
    /// The attempt's graph was cancelled or failed.
    GraphStopped,
    /// The node's deadline passed.
    Deadline,
    /// The attempt exceeded its timeout.
    Timeout,
    /// Another attempt of the same instance finished first.
    Superseded,
    /// The leader does not know the attempt.
    Unknown,
}

/// Acknowledges the final reports of these attempts (results, cancellations, rejections or returns), so the forager can
/// discard them. The leader has committed the reports, or dropped them because the attempts are unknown.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Confirmed {
    /// The leader's epoch.
    pub epoch: Epoch,
    /// The confirmed attempts.
    pub attempts: Vec<AttemptRef>,
}

/// Asks the forager to return unstarted attempts, because another forager could start them. Attempts that have already
/// started keep running.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Recall {
    /// The leader's epoch.
    pub epoch: Epoch,
    /// The forager incarnation that this is addressed to. Any other incarnation ignores the message.
    pub incarnation: Incarnation,
    /// The attempts to return.
    pub attempts: Vec<AttemptRef>,
}

/// Requests the end of an attempt's log.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogRequest {
    /// The request id, repeated in the reply.
    pub request: u64,
    /// The attempt whose log is requested.
    pub attempt: AttemptRef,
}

/// Rejects the forager. The queen then closes the session.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Refused {
    /// A human-readable reason.
    pub reason: Arc<str>,
    /// Whether the same hello may be accepted later.
    pub retry: bool,
}

impl QueenMessage {
    /// The value of the JSON `type` field.
    pub const fn type_name(&self) -> &'static str {
        match self {
            Self::Welcome(_) => "queen.welcome",
            Self::HeartbeatAck(_) => "queen.heartbeat_ack",
            Self::Assign(_) => "task.assign",
            Self::Cancel(_) => "task.cancel",
            Self::Confirmed(_) => "task.confirmed",
            Self::LogRequest(_) => "task.log_request",
            Self::Refused(_) => "queen.refused",
            Self::Recall(_) => "task.recall",
        }
    }

    /// The message's epoch. Only messages from a leader have one.
    pub const fn epoch(&self) -> Option<Epoch> {
        match self {
            Self::Welcome(Welcome { epoch, .. }) | Self::HeartbeatAck(HeartbeatAck { epoch, .. }) => *epoch,
            Self::Assign(Assign { epoch, .. })
            | Self::Cancel(Cancel { epoch, .. })
            | Self::Confirmed(Confirmed { epoch, .. })
            | Self::Recall(Recall { epoch, .. }) => Some(*epoch),
            Self::LogRequest(_) | Self::Refused(_) => None,
        }
    }

    /// The forager incarnation that the message is addressed to, if any. A confirmation is valid for every incarnation,
    /// and a welcome assigns the incarnation, so neither has an addressee.
    pub const fn addressee(&self) -> Option<Incarnation> {
        match self {
            Self::HeartbeatAck(HeartbeatAck { incarnation, .. }) => *incarnation,
            Self::Assign(Assign { incarnation, .. })
            | Self::Cancel(Cancel { incarnation, .. })
            | Self::Recall(Recall { incarnation, .. }) => Some(*incarnation),
            Self::Welcome(_) | Self::Confirmed(_) | Self::LogRequest(_) | Self::Refused(_) => None,
        }
    }

    pub(crate) fn check(&self) -> Result<(), Bounded> {
        match self {
            Self::Welcome(welcome) => {
                Bounded::check("members of a welcome", welcome.members.len(), MAX_NAMES)?;
                welcome
                    .members
                    .iter()
                    .try_for_each(|member| Bounded::check("bytes of an address", member.http.len(), LARGEST_TEXT_BYTES))
            }
            Self::Confirmed(Confirmed { attempts, .. }) | Self::Recall(Recall { attempts, .. }) => {
                Bounded::check("attempts", attempts.len(), MAX_ATTEMPTS)
            }
            Self::Refused(refused) => Bounded::check("bytes of a reason", refused.reason.len(), LARGEST_TEXT_BYTES),
            Self::HeartbeatAck(_) | Self::Assign(_) | Self::Cancel(_) | Self::LogRequest(_) => Ok(()),
        }
    }
}
