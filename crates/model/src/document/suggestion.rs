//! Suggests a known word for a misspelled one.

/// The maximum length of a word for which a suggestion is computed.
const LONGEST_WORD: usize = 32;

/// The closest known word, if it is within one edit per three characters.
pub(super) fn nearest<'k>(word: &str, known: impl IntoIterator<Item = &'k str>) -> Option<&'k str> {
    if word.len() > LONGEST_WORD {
        return None;
    }
    let near = |candidate: &&str| candidate.len() <= LONGEST_WORD;
    let distances = known.into_iter().filter(near).map(|candidate| (distance(word, candidate), candidate));
    let (edits, nearest) = distances.min_by_key(|(edits, _)| *edits)?;
    (edits <= word.len().div_ceil(3).min(word.len() / 2)).then_some(nearest)
}

/// The suffix for a message about an unknown word: `; did you mean "x"?`, or empty if no known word is close.
pub fn did_you_mean<'k>(word: &str, known: impl IntoIterator<Item = &'k str>) -> String {
    nearest(word, known).map_or_else(String::new, |known| format!("; did you mean {known:?}?"))
}

/// Whether `word` is so close to `known` that it is probably a misspelling. This is stricter than [`nearest`], because
/// the word may also be right as it is.
pub(super) fn is_typo(word: &str, known: &str) -> bool {
    let edits = match word.len().max(known.len()) {
        0..=2 => 0,
        3..=9 => 1,
        10..=LONGEST_WORD => 2,
        _ => return false,
    };
    word.len().abs_diff(known.len()) <= edits && distance(word, known) <= edits
}

/// The optimal string alignment distance over bytes, ignoring case: the number of insertions, deletions, substitutions
/// and adjacent swaps that turn one word into the other.
fn distance(a: &str, b: &str) -> usize {
    let (a, b) = (a.to_ascii_lowercase().into_bytes(), b.to_ascii_lowercase().into_bytes());
    let mut before_last = vec![0; b.len() + 1];
    let mut last: Vec<usize> = (0..=b.len()).collect();
    for i in 1..=a.len() {
        let mut row = vec![i; b.len() + 1];
        for j in 1..=b.len() {
            let differs = usize::from(a[i - 1] != b[j - 1]);
            row[j] = (last[j] + 1).min(row[j - 1] + 1).min(last[j - 1] + differs);
            if i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1] {
                row[j] = row[j].min(before_last[j - 2] + 1);
            }
        }
        before_last = std::mem::replace(&mut last, row);
    }
    last[b.len()]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_typo_gets_a_suggestion_and_an_unrelated_word_does_not() {
        let known = ["tool", "args", "after", "deadline", "not_before"];
        for (word, meant) in [
            ("tol", Some("tool")),
            ("Tool", Some("tool")),
            ("agrs", Some("args")),
            ("dead_line", Some("deadline")),
            ("notbefore", Some("not_before")),
            ("priority", None),
            ("", None),
        ] {
            assert_eq!(nearest(word, known), meant, "{word}");
        }
        assert_eq!(nearest(&"a".repeat(1_000_000), known), None);
    }
}
