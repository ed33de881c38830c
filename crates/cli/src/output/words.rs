//! Formats counts, sizes, states and labels for messages.

use antfarm_client::views::OutputsView;

/// The width of a progress bar, in characters.
const BAR_CELLS: usize = 24;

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

/// Formats an approximate size, as in `12 B` or `6.6 MiB`.
pub(crate) fn bytes(bytes: u64) -> String {
    let units = [("TiB", 40), ("GiB", 30), ("MiB", 20), ("KiB", 10)];
    let Some((unit, shift)) = units.into_iter().find(|(_, shift)| bytes >> shift > 0) else {
        return format!("{bytes} B");
    };
    let tenths = (u128::from(bytes) * 10 + (1 << (shift - 1))) >> shift;
    format!("{}.{} {unit}", tenths / 10, tenths % 10)
}

/// Formats the number and size of files, as in `2 files (6.6 MiB)`.
pub(crate) fn files(outputs: OutputsView) -> String {
    format!("{} ({})", count(outputs.files, "file"), bytes(outputs.bytes))
}

/// A progress bar, followed by a space.
pub(crate) fn bar(done: u64, total: u64) -> String {
    let cells = (u128::from(done.min(total)) * BAR_CELLS as u128).checked_div(total.into()).unwrap_or(0);
    let filled = usize::try_from(cells).unwrap_or(BAR_CELLS);
    format!("[{}{}] ", "#".repeat(filled), "-".repeat(BAR_CELLS - filled))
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
    fn a_size_is_rounded_to_a_tenth_of_its_largest_unit() {
        let sizes = [0, 1_023, 1_024, 6_888_896, u64::MAX].map(bytes);
        assert_eq!(sizes, ["0 B", "1023 B", "1.0 KiB", "6.6 MiB", "16777216.0 TiB"]);
    }

    #[test]
    fn graph_sizes_use_the_plural_unless_the_count_is_one() {
        assert_eq!(sizes(1, 1), "1 node");
        assert_eq!(sizes(4, 163), "4 nodes, 163 instances");
    }
}
