//! Removes free text from events, because it can quote a graph's arguments.

use serde_json::Value;

/// The text fields that hold only a name, a time or a fixed word. Listing what stays keeps the fields of newer queens
/// out too.
const KEPT: [&str; 16] = [
    "action",
    "by",
    "drill",
    "forager",
    "from",
    "graph",
    "kind",
    "last_time",
    "node",
    "outcome",
    "schedule",
    "state",
    "time",
    "token",
    "tool",
    "type",
];

pub(super) fn event(mut event: Value) -> Value {
    let has_fixed_reason = event["type"] == "rejected" || event["outcome"] == "skipped";
    for (field, value) in event.as_object_mut().into_iter().flatten() {
        let is_kept = KEPT.contains(&field.as_str()) || (field == "reason" && has_fixed_reason);
        if !(is_kept || value.is_number() || value.is_boolean()) {
            *value = "***".into();
        }
    }
    event
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn free_text_and_unknown_fields_are_redacted_but_names_and_fixed_reasons_stay() {
        let run =
            |outcome, reason| json!({"type": "schedule_run", "schedule": "s", "outcome": outcome, "reason": reason});
        assert_eq!(event(run("refused", "invalid argument hunter2")), run("refused", "***"));
        assert_eq!(event(run("skipped", "overlap")), run("skipped", "overlap"));
        assert_eq!(event(json!({"index": 7, "newer": {"args": 1}})), json!({"index": 7, "newer": "***"}));
    }
}
