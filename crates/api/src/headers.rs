//! Headers that clients and queens exchange.

/// On every response: a log index that the response reflects. Later changes are in the event stream.
pub const INDEX: &str = "antfarm-index";

/// On forwarded responses: the leader's HTTP address.
pub const LEADER: &str = "antfarm-leader";

/// On requests for the event stream: the log index after which to resume.
pub const LAST_EVENT_ID: &str = "last-event-id";
