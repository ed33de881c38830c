//! Headers that clients and queens exchange.

/// On every response: a log index that the response reflects. Later changes are in the event stream.
pub const INDEX: &str = "antfarm-index";

/// On forwarded responses: the leader's HTTP address.
pub const LEADER: &str = "antfarm-leader";

/// On requests for the event stream: the log index after which to resume.
pub const LAST_EVENT_ID: &str = "last-event-id";

/// On write requests: a [`RequestKey`](crate::RequestKey).
pub const IDEMPOTENCY_KEY: &str = "idempotency-key";

/// On the leader's responses, from feature level 3: the current log position, from which a client builds a new
/// [`RequestKey`](crate::RequestKey).
pub const POSITION: &str = "antfarm-position";

/// On responses to a duplicate request, which replay the stored response to the original.
pub const REPEATED: &str = "antfarm-repeated";

/// On a submission: how long the response may wait for the graph to finish, such as `200ms`. Older queens ignore it.
pub const WAIT: &str = "antfarm-wait";
