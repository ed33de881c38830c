//! Shortens a failure message, which ends with the program's log, to the lines that most likely name the cause.

use crate::output::hints;

/// A failure message with at most this many lines is shown in full.
const MAX_LINES: usize = 5;

/// The number of unindented lines to show from the end of the message. Indented lines are skipped, because they are
/// usually stack frames.
const LAST_LINES: usize = 3;

const MAX_LINE_CHARS: usize = 500;

/// The last unindented line that contains one of these words is always shown.
const KEYWORDS: [&str; 4] = ["error", "exception", "fatal", "panic"];

/// Returns a few lines of `failure`. If anything is omitted, appends the command that prints the full log.
pub(crate) fn of_failure(failure: &str, graph: &str, node: &str) -> String {
    let all: Vec<&str> = failure.trim_end().split('\n').collect();
    let shown = if all.len() <= MAX_LINES { all.clone() } else { select(&all) };
    let is_whole = shown.len() == all.len() && shown.iter().all(|line| line.chars().count() <= MAX_LINE_CHARS);
    if is_whole {
        return all.join("\n");
    }
    let lines = shown.iter().map(|line| without_middle(line.trim_end()));
    let hint = format!("(shortened; see antfarm node logs {})", hints::path(graph, node));
    lines.chain([hint]).collect::<Vec<_>>().join("\n")
}

/// Cuts the middle out of a long line. Keeps the start, which names the failure, and the end, which the program wrote
/// last.
fn without_middle(line: &str) -> String {
    let chars: Vec<char> = line.chars().collect();
    if chars.len() <= MAX_LINE_CHARS {
        return line.to_owned();
    }
    let half = MAX_LINE_CHARS / 2;
    chars[..half].iter().chain(&['…']).chain(&chars[chars.len() - half..]).collect()
}

fn select<'a>(all: &[&'a str]) -> Vec<&'a str> {
    let from_end = || (1..all.len()).rev().filter(|at| all[*at].starts_with(|first: char| !first.is_whitespace()));
    let has_keyword = |at: &usize| KEYWORDS.iter().any(|word| all[*at].to_lowercase().contains(word));
    let mut chosen: Vec<usize> = from_end().take(LAST_LINES).chain(from_end().find(has_keyword)).collect();
    if chosen.is_empty() {
        chosen.push(all.len() - 1);
    }
    chosen.push(0);
    chosen.sort_unstable();
    chosen.dedup();
    chosen.into_iter().map(|at| all[at]).collect()
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;

    #[test]
    fn shortening_a_stack_trace_keeps_the_line_with_the_cause() {
        let python = format!("Traceback:\n{}KeyError: 'day'", "  File \"a.py\"\n    f()\n".repeat(9));
        let java = format!("loading\nNullPointerException{}", "\n\tat A.f(A.java:1)".repeat(9));
        let go = format!("loading\npanic: nil map\n{}", "\nmain.f()\n\ta.go:1".repeat(9));
        let short = "two\n  lines\n".to_owned();
        let shown = [python, java, go, short].map(|log| of_failure(&format!("exit code 1: {log}"), "g", "n[3]"));
        expect![[r"
            exit code 1: Traceback:
            KeyError: 'day'
            (shortened; see antfarm node logs 'g/n[3]')
            exit code 1: loading
            NullPointerException
            (shortened; see antfarm node logs 'g/n[3]')
            exit code 1: loading
            panic: nil map
            main.f()
            main.f()
            main.f()
            (shortened; see antfarm node logs 'g/n[3]')
            exit code 1: two
              lines"]]
        .assert_eq(&shown.join("\n"));
        assert!(of_failure(&"x".repeat(4_000), "g", "n").len() < 2 * MAX_LINE_CHARS);
    }
}
