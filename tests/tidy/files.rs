//! Rules for every source file.

use crate::repository::{File, assert_no_violations, files};

/// The maximum number of lines in a source file.
const MAX_LINES: usize = 500;

/// Files that may exceed `MAX_LINES`, with their own limits. These limits may only be lowered.
const LINE_LIMIT_EXCEPTIONS: [(&str, usize); 0] = [];

/// Markers of unfinished work. Each is split with `concat!`, so that this file does not contain the marker.
const UNFINISHED: [&str; 5] = [
    concat!("TO", "DO"),
    concat!("FIX", "ME"),
    concat!("to", "do!("),
    concat!("unimple", "mented!("),
    concat!("db", "g!("),
];

/// Machine-specific path prefixes.
const MACHINE_PATHS: [&str; 3] = [concat!("/wo", "rk/"), concat!("/ro", "ot/"), concat!("/ho", "me/")];

#[test]
fn every_file_starts_with_a_module_comment() {
    let violations = files().iter().filter(|file| file.is_rust()).filter(|file| {
        let first = file.text.lines().next().unwrap_or_default();
        !first.starts_with("//! ") || first.len() < "//! A few words.".len()
    });
    assert_no_violations("a file begins with `//! ` and a sentence", violations.map(|file| file.path.clone()));
}

#[test]
fn no_module_file_is_named_mod_rs() {
    let violations = files().iter().filter(|file| file.path.ends_with("/mod.rs"));
    assert_no_violations("write name.rs beside name/", violations.map(|file| file.path.clone()));
}

#[test]
fn no_file_exceeds_the_line_limit() {
    let is_source =
        |file: &&File| file.is_rust() || (file.path.starts_with("dashboard/src/") && !file.path.ends_with(".d.ts"));
    let violations = files().iter().filter(is_source).filter_map(|file| {
        let lines = file.text.lines().count();
        let allowed =
            LINE_LIMIT_EXCEPTIONS.iter().find(|(path, _)| *path == file.path).map_or(MAX_LINES, |(_, lines)| *lines);
        (lines > allowed).then(|| format!("{} has {lines} lines, and {allowed} are allowed", file.path))
    });
    assert_no_violations("divide it: one concept, one file", violations);
}

#[test]
fn no_file_has_a_marker_of_unfinished_work() {
    let violations = files().iter().filter(|file| file.is_rust()).flat_map(|file| {
        let lines = file.text.lines().enumerate();
        lines.filter_map(|(number, line)| {
            let mark = UNFINISHED.iter().find(|mark| line.contains(**mark))?;
            Some(format!("{}:{}: {mark}", file.path, number + 1))
        })
    });
    assert_no_violations("finish it, or open an issue", violations);
}

#[test]
fn no_test_sleeps_or_returns_early_or_has_a_name_that_starts_with_test() {
    let mut violations = Vec::new();
    for file in files().iter().filter(|file| file.is_rust()) {
        let is_test_file = file.path.starts_with("tests/") || file.path.contains("/tests/");
        let mut in_test = false;
        for (number, code) in file.code() {
            let mut report = |what: &str| violations.push(format!("{}:{number}: {what}", file.path));
            in_test = code.contains("test]") || code.contains("#[tokio::test") || (in_test && code != "}");
            if in_test && code.starts_with("    let ") && code.ends_with("else { return };") {
                report("a test must not pass by returning early: fail, and mark it as ignored");
            }
            if is_ignored_without_reason(code) {
                report("the reason of an ignored test starts with `needs ` or `long: `");
            }
            if code.trim_start().starts_with(concat!("fn te", "st_")) {
                report("the name of a test is a sentence, without a prefix");
            }
            if is_test_file && code.contains(concat!("thread::sl", "eep(")) {
                report("wait on a condition");
            }
        }
    }
    assert_no_violations("a test is not as tests are here", violations);
}

fn is_ignored_without_reason(code: &str) -> bool {
    let rest = code.trim_start().strip_prefix("#[ignore");
    rest.is_some_and(|rest| !rest.starts_with(" = \"needs ") && !rest.starts_with(" = \"long: "))
}

#[test]
fn the_reason_for_ignoring_a_test_must_start_with_needs_or_long() {
    assert!(["#[ignore]", r#"    #[ignore = "flaky"]"#].into_iter().all(is_ignored_without_reason));
    assert!(![r#"#[ignore = "needs root"]"#, r#"#[ignore = "long: 1 h"]"#].into_iter().any(is_ignored_without_reason));
}

#[test]
fn no_file_has_a_machine_specific_path() {
    let violations = files().iter().flat_map(|file| {
        let lines = file.text.lines().enumerate();
        lines.filter_map(|(number, line)| {
            let place = MACHINE_PATHS.iter().find(|place| line.contains(**place))?;
            Some(format!("{}:{}: {place}", file.path, number + 1))
        })
    });
    assert_no_violations("name it relative to the repository", violations);
}
