//! Finds the cause of a failure in its stored message.
//!
//! Every release stores a program's failure as `SUMMARY: END OF THE LOG`. The result of this module is only shown.
//! `apply` never uses it, so the rules may improve without a new feature level.

use crate::PERMANENT_FAILURE;

/// The maximum number of characters of a cause.
pub const MAX_CAUSE_CHARS: usize = 500;

/// The beginnings of summaries that say only how the program ended, so that the cause is in the log.
const EXIT_SUMMARIES: [&str; 3] = ["exit code ", "ended by signal ", "the worker "];

/// The beginnings of summaries that are the cause themselves.
const COMPLETE_SUMMARIES: [&str; 2] = ["out of memory: killed ", "the program succeeded, but "];

/// Begins the line that a leader appends to a permanent failure at feature level 1.
const LEADER_NOTE: &str = "(feature level 1 ";

/// Lowercase phrases that suggest an error.
const ERROR_PHRASES: [&str; 13] = [
    "error",
    "failed",
    "failure",
    "cannot",
    "can't",
    "could not",
    "unable to",
    "no such",
    "not found",
    "denied",
    "refused",
    "timed out",
    "killed",
];

/// Lowercase phrases that suggest an error only in a message of the form `program: text`.
const DIAGNOSTIC_PHRASES: [&str; 11] =
    ["not", "no", "invalid", "unexpected", "unknown", "unrecognized", "missing", "bad", "illegal", "corrupt", "exists"];

/// Lowercase phrases with which a program says that it goes on after an error.
const RECOVERY_PHRASES: [&str; 6] = ["retrying", "will retry", "ignored", "ignoring", "continuing", "falling back"];

/// If at least this many lines follow the error, the cause also has the last one. Either can be the real cause: the
/// program may have recovered, or its buffered standard output may have reached the log late.
const DISTANT_LINES: usize = 12;

/// A line loses to one of the next lower rank that comes at least this many lines later, because the program has
/// probably recovered from the earlier error.
const LINES_PER_RANK: usize = 6;

/// How clearly a line of a log names an error.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Rank {
    Ordinary,
    /// It has a phrase such as `not found`.
    Phrase,
    /// It has a label such as `error:` or `FATAL`.
    Label,
    /// It is the headline of an exception or a panic.
    Exception,
}

/// The cause of a failure as one line of at most [`MAX_CAUSE_CHARS`] characters, such as
/// `exit code 1: KeyError: 'day'`.
///
/// For a program that failed, this is how it ended, and the line of its log that most likely names the error. That is
/// the last exception, panic or error message, or else the last line. For any other failure, it is the first line.
pub fn failure_cause(message: &str) -> String {
    let message = without_colors(message);
    let mut lines = message.split(['\n', '\r']).map(str::trim_end).filter(|line| !line.is_empty());
    let first = lines.next().unwrap_or_default();
    let own = without_prefixes(first);
    let (prefixes, mut log) = (&first[..first.len() - own.len()], lines.collect::<Vec<_>>());
    log.pop_if(|last| last.starts_with(LEADER_NOTE));
    let cause = if let Some((summary, start)) = split_summary(own, &EXIT_SUMMARIES) {
        log.splice(..0, Some(start).filter(|start| !start.is_empty()));
        error_text(&log).map_or_else(|| summary.to_owned(), |line| format!("{summary}: {line}"))
    } else if let Some((summary, _)) = split_summary(own, &COMPLETE_SUMMARIES) {
        summary.to_owned()
    } else {
        // A worker's own error has no fixed form. If its log repeats it, that shows where it ends.
        let is_repeat = |line: &&str| own.strip_prefix(line).is_some_and(|rest| rest.starts_with(": "));
        match log.iter().rposition(is_repeat) {
            // The Python worker's log ends with the exception, whose message can have more lines.
            Some(at) if log[..at].iter().chain([&own]).any(|line| begins_traceback(line)) => joined(&log[at..]),
            Some(at) => log[at].to_owned(),
            None => own.to_owned(),
        }
    };
    without_middle(format!("{prefixes}{cause}"))
}

/// Removes the escape sequences that color a terminal or move its cursor.
fn without_colors(text: &str) -> String {
    let mut parts = text.split("\u{1b}[");
    let first = parts.next().unwrap_or_default();
    let rest = parts.map(|part| part.trim_start_matches(|it| ('0'..='?').contains(&it)));
    let rest = rest.map(|part| part.strip_prefix(|it: char| it.is_ascii_alphabetic()).unwrap_or(part));
    std::iter::once(first).chain(rest).collect()
}

/// Skips `NODE failed: `, with which a parent quotes a node of its sub-graph, and the mark of a permanent failure.
fn without_prefixes(line: &str) -> &str {
    let inner = line.split_once(" failed: ").filter(|(node, _)| !node.contains(' ')).map_or(line, |(_, rest)| rest);
    inner.strip_prefix(PERMANENT_FAILURE).unwrap_or(inner)
}

/// Splits a line with one of these beginnings into the summary and the start of the log. A colon in parentheses or
/// quotes belongs to the summary.
fn split_summary<'a>(line: &'a str, beginnings: &[&str]) -> Option<(&'a str, &'a str)> {
    let start = beginnings.iter().find(|beginning| line.starts_with(*beginning))?.len();
    let (mut closer, mut bytes) = (None, line.bytes().enumerate().skip(start));
    while let Some((at, byte)) = bytes.next() {
        match (closer, byte) {
            (None, b':') if matches!(line.as_bytes().get(at + 1), None | Some(b' ')) => {
                return Some((&line[..at], line.get(at + 2..).unwrap_or_default()));
            }
            (None, b'(') => closer = Some(b')'),
            (None, b'"' | b'`') => closer = Some(byte),
            (Some(b'"'), b'\\') => _ = bytes.next(),
            _ if closer == Some(byte) => closer = None,
            _ => {}
        }
    }
    Some((line, ""))
}

/// The line of a log that most likely names an error, if any line suggests one.
pub fn error_line(log: &str) -> Option<&str> {
    let lines: Vec<&str> = log.split(['\n', '\r']).map(str::trim_end).filter(|line| !line.is_empty()).collect();
    best_line(&lines).filter(|best| best.rank > Rank::Ordinary).map(|best| lines[best.at])
}

/// The error's line with those that continue its message, and the last line if that comes much later.
fn error_text(log: &[&str]) -> Option<String> {
    let Line { at, .. } = best_line(log)?;
    let is_detail = |at: usize| {
        let is_labelled = |line: &&str| ["DETAIL:", "HINT:", "LINE ", "- "].iter().any(|label| line.starts_with(label));
        is_indented(log, at) || log.get(at).is_some_and(is_labelled)
    };
    // A line that ends with a colon, as that of a Rust panic does, announces the message.
    let mut end = log.len().min(at + 1 + usize::from(log[at].ends_with(':')));
    // Python alone prints the frames first, so what is indented after the exception is part of its message.
    let before_frames = log[..at].iter().rfind(|line| !line.starts_with(char::is_whitespace));
    if before_frames.is_some_and(|line| begins_traceback(line)) && !is_indented(log, at) {
        while is_detail(end) || (is_detail(end + 1) && !begins_traceback(log[end])) {
            end += 1;
        }
    }
    let later: Vec<usize> = (end..log.len()).filter(|at| !is_frame(log, *at)).collect();
    let last = later.last().filter(|_| later.len() >= DISTANT_LINES);
    Some(joined(&log[at..end]) + &last.map_or_default(|at| format!(" … {}", log[*at])))
}

fn joined(lines: &[&str]) -> String {
    lines.iter().map(|line| line.trim()).collect::<Vec<_>>().join(" ")
}

/// A line of a log.
#[derive(Clone, Copy)]
struct Line {
    at: usize,
    rank: Rank,
}

/// The line that most likely names the error, or else the last one that is no frame.
fn best_line(log: &[&str]) -> Option<Line> {
    let (mut position, mut in_traceback) = (0, false);
    let scored = log.iter().enumerate().map(|(at, line)| {
        let is_frame = is_frame(log, at);
        let rank = match rank(line) {
            // Indented errors occur in test reports and in Python's exception groups.
            Rank::Label | Rank::Exception if is_frame => Rank::Phrase,
            _ if is_frame => Rank::Ordinary,
            _ if std::mem::replace(&mut in_traceback, begins_traceback(line)) => Rank::Exception,
            rank @ (Rank::Ordinary | Rank::Phrase | Rank::Label | Rank::Exception) => rank,
        };
        position += usize::from(!is_frame);
        let is_error = rank > Rank::Ordinary;
        ((is_error, is_error || !is_frame, position + rank as usize * LINES_PER_RANK), Line { at, rank })
    });
    scored.max_by_key(|(score, _)| *score).map(|(_, line)| line)
}

fn begins_traceback(line: &str) -> bool {
    line.ends_with("(most recent call last):")
}

fn is_indented(log: &[&str], at: usize) -> bool {
    log.get(at).is_some_and(|line| line.starts_with(char::is_whitespace))
}

/// Go prints each frame as an unindented call with an indented position. A trace of `set -x` is no message either.
fn is_frame(log: &[&str], at: usize) -> bool {
    is_indented(log, at) || log[at].starts_with("+ ") || (is_indented(log, at + 1) && is_call(log[at]))
}

fn is_call(line: &str) -> bool {
    line.ends_with(')') && line.split_once('(').is_some_and(|(name, _)| !name.contains([' ', ':']))
}

fn rank(line: &str) -> Rank {
    // A name counts only before a colon, a code or the end of the line, so that `0 errors` or `onError(…)` does not.
    let words = line.split_whitespace().zip(line.split_whitespace().skip(1).map(Some).chain([None]));
    let ranks = words.map(|(word, next)| {
        let name = word.split(['[', ':']).find(|part| !part.is_empty()).unwrap_or_default().trim_end_matches(']');
        let is_headline = word.ends_with(':') || next.is_none_or(|next| next.starts_with('['));
        match name {
            "panicked" if next == Some("at") => Rank::Exception,
            "panic" if word.ends_with(':') => Rank::Exception,
            _ if is_headline && (name.ends_with("Error") || name.ends_with("Exception")) => Rank::Exception,
            "error" | "fatal" | "Fatal" if word.ends_with(':') => Rank::Label,
            "ERROR" | "FATAL" | "CRITICAL" => Rank::Label,
            _ => Rank::Ordinary,
        }
    });
    let lowercase = line.to_lowercase();
    let has_any = |phrases: &[&str]| phrases.iter().any(|phrase| has_phrase(&lowercase, phrase));
    let is_error =
        has_any(&ERROR_PHRASES) || (is_diagnostic(line) && (has_any(&DIAGNOSTIC_PHRASES) || is_from_shell(line)));
    let rank = ranks.chain((is_error && !lowercase.contains("warn")).then_some(Rank::Phrase)).max();
    rank.filter(|rank| *rank == Rank::Exception || !has_any(&RECOVERY_PHRASES)).unwrap_or(Rank::Ordinary)
}

/// Whether a line begins with the name of a program, as in `gzip: stdin: not in gzip format`.
fn is_diagnostic(line: &str) -> bool {
    let is_program =
        |name: &str| name.bytes().all(|it| matches!(it, b'a'..=b'z' | b'0'..=b'9' | b'_' | b'-' | b'.' | b'/'));
    let name = line.split_once(": ").map(|(name, _)| name);
    name.is_some_and(|name| is_program(name) && !["note", "info", "hint", "debug", "help"].contains(&name))
}

/// Whether a shell reports a line of its script, as in `bash: line 3: DAY: unbound variable`.
fn is_from_shell(line: &str) -> bool {
    let place = line.split_once(": ").filter(|(name, _)| name.ends_with("sh")).and_then(|it| it.1.split_once(": "));
    place.is_some_and(|(place, _)| place.trim_start_matches("line ").parse::<u32>().is_ok())
}

/// Whether a line has a phrase as whole words, and not as a counter such as `0 failed` or `failed=0`.
fn has_phrase(line: &str, phrase: &str) -> bool {
    line.match_indices(phrase).any(|(at, _)| {
        let (before, after) = (&line[..at], &line[at + phrase.len()..]);
        let is_zero = before.split_whitespace().next_back() == Some("0") || after.starts_with("=0");
        !is_zero && !before.ends_with(char::is_alphanumeric) && !after.starts_with(char::is_alphanumeric)
    })
}

/// Shortens a long line. Keeps its start, which names the failure, and its end, which the program wrote last.
fn without_middle(line: String) -> String {
    let count = line.chars().count();
    if count <= MAX_CAUSE_CHARS {
        return line;
    }
    let half = MAX_CAUSE_CHARS / 2;
    line.chars().take(half - 1).chain(['…']).chain(line.chars().skip(count - half)).collect()
}

#[cfg(test)]
mod tests;
