//! Stores an end's details as JSON, in records that every release can read.
//!
//! Every failed program has details, so a new variant would prevent many rollbacks. The JSON is instead the result of an
//! attempt that cannot exist, and the next record confirms that attempt. For a release, the two records cancel out.

use antfarm_protocol::JsonText;
use antfarm_protocol::session::{AttemptEnd, Details, Ending};

use super::{AttemptV1, Record, from_stored, to_stored};

/// The attempt whose result holds the details.
pub(super) const CARRIER: AttemptV1 = (u64::MAX, 0, 0, 1);

/// Writes nothing for an end that has only a usage.
pub(super) fn encode(end: &AttemptEnd, batch: &mut Vec<u8>) {
    let Some(details) = end.details.as_deref().and_then(Details::json_without_usage) else { return };
    let attempt = serde_json::to_string(&to_stored(&end.attempt)).expect("numbers serialize");
    let result = JsonText::new(format!("[{attempt},{details}]")).expect("both parts are JSON");
    super::encode(&Record::Ended(vec![AttemptEnd::new(from_stored(CARRIER), Ending::success(result))]), batch);
    super::encode(&Record::Confirmed(vec![from_stored(CARRIER)]), batch);
}

/// Reads the end of [`CARRIER`], which is alone in its record.
pub(super) fn decode(ends: &[AttemptEnd]) -> Option<(AttemptV1, Details)> {
    let [AttemptEnd { ending: Ending::Succeeded { result, .. }, .. }] = ends else { return None };
    serde_json::from_str(result.as_str()).ok()
}
