//! Formats counts, states and labels for messages.

/// Formats a count with its noun, as in `1 node` or `2 nodes`.
pub(crate) fn count(number: u64, what: &str) -> String {
    let plural = if number == 1 { "" } else { "s" };
    format!("{number} {what}{plural}")
}

/// Formats a graph's size as `4 nodes`, or as `4 nodes, 163 instances` if the counts differ.
pub(crate) fn sizes(nodes: u64, instances: u64) -> String {
    let nodes_text = count(nodes, "node");
    if instances == nodes { nodes_text } else { format!("{nodes_text}, {}", count(instances, "instance")) }
}

/// Formats the state of a graph or node as a verb phrase, such as `is ready`, `has failed` or `needs a decision`.
pub(crate) fn state_phrase(state: &str) -> String {
    match state {
        "succeeded" | "failed" | "expired" => format!("has {state}"),
        "cancelled" | "skipped" => format!("was {state}"),
        "needs_decision" => "needs a decision".to_owned(),
        other => format!("is {other}"),
    }
}

/// Formats labels as in `gpu=a100, zone=b`. Returns `None` if there are no labels.
pub(crate) fn labels(labels: &std::collections::BTreeMap<String, String>) -> Option<String> {
    let pairs: Vec<String> = labels.iter().map(|(name, value)| format!("{name}={value}")).collect();
    (!pairs.is_empty()).then(|| crate::escape::line(&pairs.join(", ")))
}

/// Lists the names in `first` and counts the rest of `total`, as in `a, b and 3 more`.
pub(crate) fn listed(first: &[String], total: usize) -> String {
    let more = total.saturating_sub(first.len());
    if more > 0 { format!("{} and {more} more", first.join(", ")) } else { first.join(", ") }
}

/// The value as text, or `-` if there is none.
pub(crate) fn or_dash(value: Option<impl ToString>) -> String {
    value.map_or_else(|| "-".to_owned(), |value| value.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_state_is_formatted_as_a_verb_phrase() {
        let states = ["ready", "succeeded", "skipped", "needs_decision"].map(state_phrase);
        assert_eq!(states, ["is ready", "has succeeded", "was skipped", "needs a decision"]);
    }

    #[test]
    fn graph_sizes_use_the_plural_unless_the_count_is_one() {
        assert_eq!(sizes(1, 1), "1 node");
        assert_eq!(sizes(4, 163), "4 nodes, 163 instances");
    }
}
