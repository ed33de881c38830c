//! Turns a program's exit status and output into the outcome of its attempt.

use antfarm_model::{MAX_CAUSE_CHARS, OutputFormat, Resource, error_line};
use antfarm_protocol::session::{Ending, Failure};
use antfarm_protocol::{FailureKind, JsonText, LARGEST_LOG_BYTES};
use serde_json::Value;

use crate::attempt::{End, Ended, Exit, ExitRules, Log, Measurement, SIGKILL, WorkerEnd, stack_trace};
use crate::config::OnMasked;

/// `EX_TEMPFAIL`: the exit status by which a program reports a temporary failure that is worth a retry.
const EXIT_TEMPORARY: i32 = 75;

/// The exit status by which a program reports that the external system it writes to rejected the fencing token.
const EXIT_FENCED: i32 = 76;

/// The status with which a shell reports that its child was killed by SIGKILL.
const EXIT_CHILD_KILLED: i32 = 128 + SIGKILL;

/// The status with which a shell reports that its child got SIGPIPE.
const EXIT_BROKEN_PIPE: i32 = 141;

/// The statuses with which a shell reports that its child crashed or was killed: 128 plus SIGILL, SIGABRT, SIGBUS, SIGFPE,
/// SIGKILL, SIGSEGV or SIGTERM. Programs use others in this range for ordinary errors, as git does with 129.
const EXITS_CHILD_SIGNALLED: [i32; 7] = [132, 134, 135, 136, EXIT_CHILD_KILLED, 139, 143];

const EXTERNAL_KILL: &str =
    "not sent by Antfarm; the usual cause is that the machine or its control group ran out of memory";

const MASKED_RESULT: &str = "the program succeeded, but masking replaced a secret in its result and the tool sets \
    `on_masked = \"fail\"`; do not print the secret, or use one that does not occur in ordinary output";

/// How much of the end of the log a failure message includes.
const MESSAGE_BYTES: usize = 4 << 10;

/// How much of an unusable output a failure message quotes.
const EXCERPT_CHARACTERS: usize = 80;

/// Separates standard error from standard output in the log of a failed program.
const STDOUT_HEADING: &str = "--- standard output ---\n";

/// Returns how an attempt ended, and its log. If the program did not succeed, the log ends with its standard output.
pub(crate) fn interpret_exit(mut ended: Ended, rules: &ExitRules, result_bytes: usize) -> (End, Log) {
    let own = outcome(&ended, rules, result_bytes);
    if !own.is_success() {
        append_output(&mut ended.log, &ended.output);
    }
    let end = match ended.stopped {
        Some(cause) => End::Stopped { cause, own: ended.exit.status().map(|_| own) },
        None if ended.exit == Exit::NoSlot => End::NoSlot,
        None => End::Finished(own),
    };
    (end, ended.log)
}

/// Builds a failure, and shortens its message to fit the protocol's limit with room for a note from the leader.
pub(crate) fn failure(kind: FailureKind, mut message: String) -> Failure {
    message.truncate(message.floor_char_boundary(2 * MESSAGE_BYTES - 256));
    Failure { kind, message: message.into(), permanent: false }
}

/// The beginning of an unusable output.
pub(crate) fn excerpt(output: &[u8]) -> String {
    String::from_utf8_lossy(output).chars().take(EXCERPT_CHARACTERS).collect()
}

fn outcome(ended: &Ended, rules: &ExitRules, result_bytes: usize) -> Ending {
    let is_external = ended.stopped.is_none();
    // The shell around a `run` command must not hide that the command's effect is unknown.
    let hides_signal =
        rules.is_shell && matches!(&ended.exit, Exit::Code(code) if EXITS_CHILD_SIGNALLED.contains(code));
    let status_kind = if hides_signal { FailureKind::Signal } else { FailureKind::Exit };
    let (kind, summary) = match &ended.exit {
        Exit::Code(0) | Exit::Worker(WorkerEnd::Result) => match result(ended, rules, result_bytes) {
            Ok(_) if ended.masked == Some(OnMasked::Fail) => {
                return Ending::Failed(failure(FailureKind::BadResult, MASKED_RESULT.to_owned()));
            }
            Ok(result) => return Ending::Succeeded { result, masked: ended.masked.is_some(), outputs: None },
            Err((kind, summary)) => return Ending::Failed(failure(kind, with_tail(summary, &ended.log.end()))),
        },
        Exit::Code(EXIT_TEMPORARY) => (FailureKind::Temporary, "exit code 75 (temporary)".to_owned()),
        Exit::Code(EXIT_FENCED) => (FailureKind::Fenced, "exit code 76 (refused by the target's fence)".to_owned()),
        Exit::Code(EXIT_CHILD_KILLED) if is_external => {
            (status_kind, format!("exit code 137 (a child process got SIGKILL, {EXTERNAL_KILL})"))
        }
        Exit::Code(EXIT_BROKEN_PIPE) if rules.is_shell => {
            (status_kind, "exit code 141 (SIGPIPE, because a command such as `head` stopped reading a pipe)".to_owned())
        }
        Exit::Code(code) => (status_kind, format!("exit code {code}")),
        Exit::Signal(SIGKILL) => (FailureKind::Signal, describe_kill(ended.measurement)),
        Exit::Signal(signal) => (FailureKind::Signal, format!("ended by signal {signal}")),
        Exit::Worker(WorkerEnd::Error { message, status: EXIT_TEMPORARY, .. }) => {
            (FailureKind::Temporary, message.clone())
        }
        Exit::Worker(WorkerEnd::Error { message, status: EXIT_FENCED, .. }) => (FailureKind::Fenced, message.clone()),
        Exit::Worker(WorkerEnd::Error { message, .. }) => (FailureKind::Exit, message.clone()),
        // As after a signal, it is unknown whether the attempt had its effect.
        Exit::Worker(WorkerEnd::Unanswered(why)) => (FailureKind::Signal, why.clone()),
        Exit::Shortage(shortage) => (FailureKind::Signal, shortage.to_string()),
        Exit::NotStarted(why) => (FailureKind::NotStarted, why.clone()),
        Exit::Unknown | Exit::NoSlot => return Ending::Interrupted,
    };
    let forbids_retry = matches!(ended.exit, Exit::Worker(WorkerEnd::Error { retry: false, .. }));
    let permanent = forbids_retry || ended.exit.status().is_some_and(|code| rules.no_retry_exit_codes.contains(&code));
    let log = ended.log.end();
    let printed = if log.trim_ascii().is_empty() { &ended.output } else { &log };
    Ending::Failed(Failure { permanent, ..failure(kind, with_tail(summary, printed)) })
}

fn describe_kill(measurement: Option<Measurement>) -> String {
    let Some(Measurement { killed_at_bytes: Some(limit), peak_memory_bytes, .. }) = measurement else {
        return format!("ended by signal 9 (SIGKILL, {EXTERNAL_KILL})");
    };
    let (limit, peak) = (Resource::Memory.format(limit), peak_memory_bytes.div_ceil(1 << 20));
    format!("out of memory: killed at its limit of {limit} (resources.memory), with a peak of {peak}MiB")
}

/// The result of a program that exited with status 0.
fn result(ended: &Ended, rules: &ExitRules, limit: usize) -> Result<JsonText, (FailureKind, String)> {
    let set = |value| if rules.is_shell { format!("`output: {value}`") } else { format!("`output = \"{value}\"`") };
    let too_large = || {
        let remedy = if matches!(ended.exit, Exit::Worker(_)) {
            "write it to an output file".to_owned()
        } else {
            format!(
                "set {} if the output is not needed as a result, store it elsewhere and print its location",
                set("log")
            )
        };
        let message = format!(
            "the program succeeded, but its result is larger than {limit} bytes; {remedy}, or raise limits.result_bytes"
        );
        (FailureKind::ResultTooLarge, message)
    };
    let unusable = |problem: &str, remedy: &str| {
        let excerpt = excerpt(&ended.output);
        let message = format!("the program succeeded, but its standard output {excerpt:?} {problem}; set {remedy}");
        (FailureKind::BadResult, message)
    };
    if rules.output == OutputFormat::Log {
        return Ok(JsonText::null());
    }
    if ended.too_large {
        return Err(too_large());
    }
    let text = std::str::from_utf8(&ended.output);
    let text = text.map_err(|_| unusable("is not UTF-8", &format!("{} to treat it as a log", set("log"))))?;
    let text = text.strip_prefix('\u{feff}').unwrap_or(text);
    let json = if rules.output == OutputFormat::Text {
        let line = text.strip_suffix('\n').map(|line| line.strip_suffix('\r').unwrap_or(line));
        Value::from(line.unwrap_or(text)).to_string()
    } else if rules.output == OutputFormat::Lines {
        text.lines().collect::<Value>().to_string()
    } else {
        Some(text.trim()).filter(|text| !text.is_empty()).unwrap_or("null").to_owned()
    };
    if json.len() > limit && rules.output != OutputFormat::Json {
        return Err(too_large());
    }
    JsonText::new(json).map_err(|error| {
        let remedy =
            format!("{} for a string, {} for a list or {} for no result", set("text"), set("lines"), set("log"));
        let error = error.to_string();
        let cause = error.split_once(": ").map_or(&*error, |(_, cause)| cause);
        unusable(&format!("is not one JSON value ({cause})"), &remedy)
    })
}

/// Adds the end of the log, with `…` where it was cut. A line that names the error is kept even if it comes before.
fn with_tail(summary: String, printed: &[u8]) -> String {
    let collapsed = (printed.len() > MESSAGE_BYTES).then(|| stack_trace::collapse(last(printed, LARGEST_LOG_BYTES)));
    let whole = collapsed.as_deref().unwrap_or(printed);
    let tail = String::from_utf8_lossy(last(whole, MESSAGE_BYTES));
    let tail = tail.trim_end();
    if whole.len() <= MESSAGE_BYTES {
        return if tail.is_empty() { summary } else { format!("{summary}: {tail}") };
    }
    let whole = String::from_utf8_lossy(whole);
    let error = error_line(&whole).filter(|line| !tail.contains(line));
    let error = error.map_or_default(|line| format!("{line:.MAX_CAUSE_CHARS$}\n"));
    format!("{summary}: {error}…{tail}")
}

/// Appends the end of standard output to the log, after standard error. A queen of version 0.1.0 shows only the log's
/// last 64 KiB, so the output is cut to leave up to half of that space for standard error.
fn append_output(log: &mut Log, output: &[u8]) {
    if output.is_empty() {
        return;
    }
    let (errors, mut room) = (log.end(), LARGEST_LOG_BYTES);
    if !errors.is_empty() {
        let heading = format!("{}{STDOUT_HEADING}", if errors.ends_with(b"\n") { "" } else { "\n" });
        log.push(heading.as_bytes());
        room -= errors.len().min(LARGEST_LOG_BYTES / 2) + heading.len();
    }
    log.push(last(output, room));
}

fn last(bytes: &[u8], count: usize) -> &[u8] {
    &bytes[bytes.len().saturating_sub(count)..]
}

#[cfg(test)]
mod tests {
    use antfarm_model::failure_cause;

    use super::*;

    fn message(code: i32, log: &str) -> String {
        let mut ended = Ended::without_output(Exit::Code(code), None);
        ended.log.push(log.as_bytes());
        let rules = ExitRules { output: OutputFormat::Log, no_retry_exit_codes: Vec::new(), is_shell: true };
        let Ending::Failed(failure) = outcome(&ended, &rules, 100) else { panic!("it has failed") };
        failure.message.to_string()
    }

    #[test]
    fn a_message_keeps_an_error_that_buffered_output_has_pushed_out_of_the_tail() {
        let progress = "loaded a row\n".repeat(600);
        let cut = message(1, &format!("error: row 7 is odd\n{progress}"));
        assert!(cut.starts_with("exit code 1: error: row 7 is odd\n…"), "{cut}");
        assert_eq!(failure_cause(&cut), "exit code 1: error: row 7 is odd … loaded a row");
        let cut = message(1, &format!("{progress}error: row 7 is odd"));
        assert!(cut.starts_with("exit code 1: …") && cut.matches("odd").count() == 1, "{cut}");
    }

    #[test]
    fn a_broken_pipe_is_named() {
        assert!(failure_cause(&message(141, "")).contains("SIGPIPE"));
    }
}
