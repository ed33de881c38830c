//! The stored forms of the outbox and its commands.

use std::sync::Arc;

use antfarm_model::Name;

use super::schedule::ReportedV4;
use crate::command::NotifyCommand;
use crate::state::{Cursor, Notice, NoticeKind, Outbox};
use crate::storage::codec::frozen::{Frozen, frozen};

frozen! {
    enum NotifyCommandV4 for NotifyCommand {
        SetReceivers(names: Vec<Name>),
        Advance { receiver: Name, cursor: CursorV4 },
        SetAlarms(alarms: Vec<(Arc<str>, Arc<str>)>),
        ReportSchedule { id: Name, reported: ReportedV4, detail: Arc<str> },
    }
}

frozen! {
    struct OutboxV4 for Outbox {
        receivers: Vec<(Name, CursorV4)>,
        notices: Vec<Box<NoticeV4>>,
        next: u64,
        alarms: Vec<Arc<str>>,
    }
}

frozen! { struct CursorV4 for Cursor { delivered: u64, sending: u64 } }

frozen! {
    struct NoticeV4 for Notice {
        kind: NoticeKindV4,
        at: u64,
        graph: Option<Name>,
        schedule: Option<Name>,
        subject: Option<Arc<str>>,
        detail: Arc<str>,
    }
}

frozen! {
    enum NoticeKindV4 for NoticeKind {
        GraphFailed,
        ScheduleFailing,
        ScheduleLate,
        ScheduleRecovered,
        ApprovalWaiting,
        DecisionWaiting,
        AlarmRaised,
        DrillFailed,
    }
}
