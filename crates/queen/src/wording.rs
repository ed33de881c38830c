//! Rewords stored failure reasons for display.
//!
//! `apply` writes these reasons into the replicated state, so their stored text must stay identical to that of 0.1.0.

/// Each stored phrase and its replacement.
const PHRASES: [(&str, &str); 4] = [
    ("it ran longer than its time-out of", "it ran longer than its timeout of"),
    ("its forager handed it back after it had said that it ran", "its forager returned it after reporting its start"),
    ("look at that result, and mend the reference", "check that result, and correct the reference"),
    (
        "the arguments have more than 1048576 bytes: refer to smaller parts of them",
        "the arguments have more than 1048576 bytes: refer to smaller parts of them, or run `antfarm cluster upgrade`, \
         after which limits.args_bytes applies (16 MiB by default)",
    ),
];

pub(crate) fn for_display(reason: &str) -> String {
    let found = PHRASES.iter().find(|(stored, _)| reason.contains(stored));
    found.map_or_else(|| reason.to_owned(), |(stored, shown)| reason.replacen(stored, shown, 1))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stored_scheduler_messages_are_reworded_for_display_but_program_output_is_not() {
        let stored = "after 1 attempt: it ran longer than its time-out of 5s and was cancelled";
        assert_eq!(for_display(stored), "after 1 attempt: it ran longer than its timeout of 5s and was cancelled");
        assert_eq!(for_display("exit code 1: time-out"), "exit code 1: time-out");
    }
}
