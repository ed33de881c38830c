//! The causes of the failure messages that programs, workers and the scheduler produce.

use proptest::proptest;

use super::*;

/// Checks the line that is chosen from a log, also after progress lines and before a clean-up.
#[track_caller]
fn check_log(log: &str, line: &str) {
    let progress = "loaded a batch, 0 failed, 0 errors\n".repeat(40);
    let noise = "removing the temporary files\nwarning: cannot remove /tmp/a\nbye";
    for log in [log.to_owned(), format!("{progress}{log}"), format!("{progress}{log}\n{noise}")] {
        assert_eq!(failure_cause(&format!("exit code 1: {log}")), format!("exit code 1: {line}"), "{log}");
    }
}

#[test]
fn the_cause_of_a_python_trace_is_its_last_exception() {
    let trace = |error| {
        format!("Traceback (most recent call last):\n  File \"a.py\", line 1\n    raise KeyError(day)\n{error}")
    };
    check_log(&trace("KeyError: 'day'"), "KeyError: 'day'");
    check_log(&trace("app.Overdrawn: by 5\nERROR: the job failed"), "app.Overdrawn: by 5");
    let chained = "During handling of the above exception, another exception occurred:";
    check_log(&format!("{}\n\n{chained}\n\n{}", trace("KeyError: 1"), trace("KeyboardInterrupt")), "KeyboardInterrupt");
    let group = "  + Exception Group Traceback (most recent call last):\n  | ExceptionGroup: all (1 sub-exception)\n    | OSError: full\n    +---";
    check_log(group, "| OSError: full");
}

#[test]
fn the_trace_of_a_shells_clean_up_is_not_the_cause() {
    assert_eq!(failure_cause("exit code 1: + unzip a\nnot an archive\n+ rm -f a"), "exit code 1: not an archive");
    let last = "tar: Exiting with failure status due to previous errors";
    check_log(&format!("+ tar xf a\n{last}\n+ rm -f a"), last);
}

#[test]
fn the_cause_of_a_rust_panic_has_its_message() {
    let trace = "\nthread 'main' panicked at src/main.rs:2:5:\nno rows\nstack backtrace:\n   0: main\nnote: run with `RUST_BACKTRACE=full`";
    check_log(trace, "thread 'main' panicked at src/main.rs:2:5: no rows");
    check_log("error[E0308]: mismatched types\n --> a.rs:1:1", "error[E0308]: mismatched types");
}

#[test]
fn the_cause_of_a_java_trace_is_its_innermost_exception() {
    let frames = "\n\tat App.onError(App.java:1)".repeat(30);
    let outer = format!("Exception in thread \"main\" java.lang.NullPointerException{frames}");
    check_log(&outer, "Exception in thread \"main\" java.lang.NullPointerException");
    let inner = "Caused by: java.io.IOException: disk full";
    check_log(&format!("{outer}\n{inner}{frames}\n\t... 3 more"), inner);
}

#[test]
fn the_cause_of_a_go_trace_is_its_panic() {
    let frames = "\nmain.(*Job).failed(0x1, {0x2, 0x3})\n\t/app/error.go:1 +0x1d".repeat(30);
    check_log(&format!("panic: nil map\n\ngoroutine 1 [running]:{frames}\nexit status 2"), "panic: nil map");
    check_log(&format!("fatal error: deadlock\n\ngoroutine 1 [select]:{frames}"), "fatal error: deadlock");
}

#[test]
fn the_cause_of_a_node_trace_is_its_error() {
    for error in ["TypeError: x is not a function", "Error [ERR_REQUIRE_ESM]: not supported"] {
        let frames = "    at main (/app/a.js:1:7) {\n  code: 'E'\n}";
        check_log(&format!("/app/a.js:1\nthrow new Error(x);\n^\n\n{error}\n{frames}\n\nNode.js v20.1.0"), error);
    }
}

#[test]
fn the_cause_of_a_plain_log_is_its_last_error_or_else_its_last_line() {
    check_log("ERROR: disk quota exceeded\nthe import failed", "ERROR: disk quota exceeded");
    check_log("\u{1b}[1;31m[ERROR]\u{1b}[0m 磁盘已满", "[ERROR] 磁盘已满");
    check_log("10%\r20%\rsh: 1: jq: not found\r", "sh: 1: jq: not found");
    let recovered = format!("ERROR: retrying\n{}cp: cannot stat 'a'", "copied\n".repeat(20));
    check_log(&recovered, "cp: cannot stat 'a'");
    assert_eq!(failure_cause("exit code 2: loading\ntable missing\n  see the manual"), "exit code 2: table missing");
    assert_eq!(failure_cause("exit code 2:   one\n  two"), "exit code 2: two");
}

#[test]
fn a_programs_own_diagnostic_wins_over_a_trap_that_prints() {
    let of_tools = ["gzip: stdin: not in gzip format", "mkdir: out: File exists", "./load.sh: invalid option -- 'x'"];
    let of_shells = ["bash: line 1: DAY: unbound variable", "/bin/sh: 2: DAY: must be set"];
    for error in of_tools.into_iter().chain(of_shells) {
        check_log(&format!("rows: 100\n{error}\ncleaning up\nnote: no files were left"), error);
    }
}

#[test]
fn an_error_from_which_the_program_recovered_is_not_the_cause() {
    let cause = |log: &str| failure_cause(&format!("exit code 1: {log}"));
    assert_eq!(cause("ERROR: connection reset, retrying\nconnected\nrow 7 is odd"), "exit code 1: row 7 is odd");
    // Nothing tells these two apart, so both lines are shown.
    let progress = "copied\n".repeat(20);
    assert_eq!(cause(&format!("ERROR: reset\n{progress}row 7 is odd")), "exit code 1: ERROR: reset … row 7 is odd");
    assert_eq!(cause(&format!("ERROR: row 7 is odd\n{progress}")), "exit code 1: ERROR: row 7 is odd … copied");
}

#[test]
fn an_exception_keeps_the_later_lines_of_its_message() {
    let trace = "Traceback (most recent call last):\n  File \"a.py\", line 1";
    check_log(
        &format!("{trace}\nValidationError: 2 errors\nname\n  is required\nage\n  is negative"),
        "ValidationError: 2 errors name is required age is negative",
    );
    check_log(
        &format!("{trace}\ndb.UniqueViolation: duplicate key\nDETAIL: Key (id)=(1)"),
        "db.UniqueViolation: duplicate key DETAIL: Key (id)=(1)",
    );
    let worker = format!("ValueError: two problems: {trace}\nValueError: two problems\nfirst\nsecond");
    assert_eq!(failure_cause(&worker), "ValueError: two problems first second");
}

#[test]
fn a_summary_is_kept_whole_and_gets_a_log_line_only_if_it_names_no_cause() {
    let memory = "out of memory: killed at its limit of 1GiB (resources.memory), with a peak of 1025MiB";
    let output =
        r#"the program succeeded, but its standard output "a: \"b: " is not UTF-8; set `output: log` to log it"#;
    for summary in [memory, output] {
        assert_eq!(failure_cause(&format!("{summary}: one\nERROR: two")), summary);
    }
    for summary in [
        "exit code 75 (temporary)",
        "ended by signal 9 (SIGKILL: by somebody)",
        "the worker exited with status 9 without a reply",
        "each.3.load failed: permanent failure: exit code 3",
    ] {
        assert_eq!(failure_cause(summary), summary);
        assert_eq!(failure_cause(&format!("{summary}: one\ntwo")), format!("{summary}: two"));
    }
    let noted = "permanent failure: exit code 3: one\ntwo\n(feature level 1 retries even this failure)";
    assert_eq!(failure_cause(noted), "permanent failure: exit code 3: two");
}

#[test]
fn the_cause_of_any_other_failure_is_its_first_line() {
    let worker = "KeyError: 'day': loading\nTraceback (most recent call last):\n  File \"a.py\"\nKeyError: 'day'";
    assert_eq!(failure_cause(worker), "KeyError: 'day'");
    assert_eq!(failure_cause("rejected by ada: not today\nERROR"), "rejected by ada: not today");
    assert_eq!(failure_cause(""), "");
}

#[test]
fn a_huge_line_keeps_its_start_and_its_end() {
    let cause = failure_cause(&format!("exit code 1: {} is full", "é".repeat(4_000)));
    assert!(cause.starts_with("exit code 1: éé") && cause.ends_with("éé is full"), "{cause}");
    assert_eq!(cause.chars().count(), MAX_CAUSE_CHARS);
}

proptest! {
    #[test]
    fn every_message_has_a_cause_of_one_bounded_line(
        message in "(exit code |the program succeeded, but |a failed: )?(: |\\PC|[\n\r\t \"\\\\(:]|\u{1b}\\[|error|İ){0,700}",
    ) {
        let cause = failure_cause(&message);
        assert!(cause.chars().count() <= MAX_CAUSE_CHARS && !cause.contains(['\n', '\r']), "{cause:?}");
    }
}
