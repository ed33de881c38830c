//! The messages of each direction, at all protocol levels.

use antfarm_model::{Epoch, Incarnation, Labels, SecretNames};
use serde::{Deserialize, Serialize};

use super::{Assignment, AttemptEnd, is_default};
use crate::{
    Accept, BundleChunk, BundleRead, Cancel, ClusterLimits, ClusterStore, Confirmed, DiskReport, ForagerResources,
    ForagerStore, Goodbye, Heartbeat, HeartbeatAck, Hello, HistoryChunk, HistoryRead, InputsPage, InputsRead, Log,
    LogBytes, LogRead, LogRequest, LongestLease, Prefetch, Recall, Refused, StoreRequests, Transfers, Welcome,
    WorkerReport,
};

/// Defines an enum whose variants each hold one message, with the conversion from each message.
macro_rules! messages {
    ($(#[$comment:meta])* $name:ident { $($variant:ident($message:ty),)* }) => {
        $(#[$comment])*
        #[derive(Debug, Clone, PartialEq, Eq)]
        pub enum $name {
            $($variant($message),)*
        }

        $(impl From<$message> for $name {
            fn from(message: $message) -> Self {
                Self::$variant(message)
            }
        })*
    };
}

messages! {
    /// A message from a queen. The encoder drops one that the session's level lacks.
    ToForager {
        Welcome(Welcome),
        HeartbeatAck(HeartbeatAck),
        Refused(Refused),
        Limits(ClusterLimits),
        Store(ClusterStore),
        Assign(Assignment),
        Cancel(Cancel),
        Recall(Recall),
        Confirmed(Confirmed),
        ReadLog(LogRead),
        ReadLogTail(LogRequest),
        ReadHistory(HistoryRead),
        BundleChunk(BundleChunk),
        InputsPage(InputsPage),
    }
}

messages! {
    /// A message from a forager. The encoder drops one that the session's level lacks.
    ToQueen {
        Profile(Box<Profile>),
        Hello(Box<Hello>),
        Heartbeat(Heartbeat),
        Goodbye(Goodbye),
        LongestLease(LongestLease),
        Prefetch(Prefetch),
        Accept(Accept),
        Ended(AttemptEnd),
        Log(LogBytes),
        LogTail(Log),
        History(HistoryChunk),
        Store(ForagerStore),
        ReadBundle(BundleRead),
        ReadInputs(InputsRead),
        Transfers(Transfers),
        Workers(WorkerReport),
        Disk(DiskReport),
        StoreRequests(StoreRequests),
    }
}

impl ToForager {
    /// The epoch of a message that makes a forager follow its sender, or changes what it runs.
    pub fn epoch(&self) -> Option<Epoch> {
        self.fence().0
    }

    /// The forager incarnation that the message is for. A confirmation is valid for every incarnation, and a welcome
    /// assigns the incarnation, so neither has one.
    pub fn addressee(&self) -> Option<Incarnation> {
        self.fence().1
    }

    fn fence(&self) -> (Option<Epoch>, Option<Incarnation>) {
        match *self {
            Self::Welcome(Welcome { epoch, .. }) => (epoch, None),
            Self::HeartbeatAck(HeartbeatAck { epoch, incarnation, .. }) => (epoch, incarnation),
            Self::Assign(Assignment { epoch, incarnation, .. })
            | Self::Cancel(Cancel { epoch, incarnation, .. })
            | Self::Recall(Recall { epoch, incarnation, .. }) => (Some(epoch), Some(incarnation)),
            Self::Confirmed(Confirmed { epoch, .. }) => (Some(epoch), None),
            Self::Refused(_)
            | Self::Limits(_)
            | Self::Store(_)
            | Self::ReadLog(_)
            | Self::ReadLogTail(_)
            | Self::ReadHistory(_)
            | Self::BundleChunk(_)
            | Self::InputsPage(_) => (None, None),
        }
    }
}

/// What a forager offers for placement. It precedes the first hello of a session. A leader ignores unknown fields.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Profile {
    #[serde(skip_serializing_if = "is_default")]
    pub labels: Labels,
    /// A forager without it is assigned no attempt with a request.
    #[serde(skip_serializing_if = "is_default")]
    pub resources: Option<ForagerResources>,
    #[serde(skip_serializing_if = "is_default")]
    pub secrets: SecretNames,
}
