//! The stored forms of request commands and of the requests kept for deduplication.

use std::sync::Arc;

use crate::command::RequestCommand;
use crate::state::{Remembered, Reply, Request, RequestAnswer, RequestError, RequestId, RequestsRecord};
use crate::storage::codec::frozen::{Frozen, frozen};
use crate::storage::codec::v2::schedule::RunV2;

frozen! {
    enum RequestCommandV3 for RequestCommand {
        Guard { request: RequestV3, commands: u8 },
        Start(request: RequestV3),
        Finish { request: RequestV3, error: Option<Box<RequestErrorV3>> },
    }
}

frozen! {
    enum RequestsRecordV3 for RequestsRecord {
        Header { floor: u64, last_started: Option<RequestIdV3> },
        Remembered(batch: Vec<(RequestIdV3, RememberedV3)>),
    }
}

frozen! {
    enum RequestAnswerV3 for RequestAnswer {
        Started(epoch: u64),
        Succeeded(reply: ReplyV3),
        Failed(error: Box<RequestErrorV3>),
    }
}

frozen! {
    enum ReplyV3 for Reply {
        Done,
        Submitted { graph: u64, new: bool },
        Registered { forager: u32, incarnation: u64 },
        Decided { new: bool },
        Retried { new: bool },
        SchedulePut { created: bool, changed: bool },
        Triggered { run: RunV2, new: bool },
        Backfilled { queued: u64, existing: u64 },
        BatchSubmitted { created: u64 },
    }
}

frozen! { struct RequestIdV3 for RequestId { position: Option<u64>, key: [u8; 16] } }
frozen! { struct RequestV3 for Request { id: RequestIdV3, fingerprint: [u8; 16] } }
frozen! { struct RequestErrorV3 for RequestError { kind: Arc<str>, detail: Arc<str> } }
frozen! { struct RememberedV3 for Remembered { fingerprint: [u8; 16], until: u64, answer: RequestAnswerV3 } }

impl Frozen<usize> for u64 {
    fn freeze(live: &usize) -> Self {
        *live as Self
    }

    fn thaw(self) -> usize {
        usize::try_from(self).unwrap_or(usize::MAX)
    }
}
