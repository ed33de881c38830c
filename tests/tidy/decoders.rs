//! Checks that the table of decoders lists every file that parses external input, and that the listed fuzz targets
//! exist.
//!
//! Decoders are found by keyword, so a decoder that uses none of the keywords is missed.

use std::collections::BTreeSet;

use crate::repository::{File, assert_no_violations, file, files};
use crate::scanner::production_code;

const PAGE: &str = "crates/fuzzing/DESIGN.md";

/// Keywords that mark a file as a decoder.
const KEYWORDS: [&str; 10] = [
    "antfarm_binary::decode",
    "serde_json::from_",
    "serde_json::Deserializer::from_",
    "toml::from_str",
    "parse::<Table>",
    "from_le_bytes",
    "from_be_bytes",
    "str::from_utf8(",
    "FromStr for ",
    "Deserialize<'de> for ",
];

/// Test-only crates, which are not searched for decoders.
const NO_DECODERS: [&str; 2] = ["crates/testkit/", "crates/fuzzing/"];

/// The rows of the decoder table: a file, and its fuzz targets or the reason why it has none.
fn rows() -> Vec<(&'static str, &'static str)> {
    let rows = file(PAGE).text.lines().filter_map(|line| line.strip_prefix("| `crates/")).map(|line| {
        let mut cells = line.split(" | ");
        let path = cells.next().unwrap_or_default().trim_end_matches('`');
        (path, cells.nth(1).unwrap_or_default())
    });
    rows.collect()
}

/// The backquoted names in a table cell.
fn quoted(cell: &'static str) -> impl Iterator<Item = &'static str> {
    cell.split('`').skip(1).step_by(2)
}

/// The names of a file's parameterless functions, which include its fuzz targets.
fn targets(file: &File) -> impl Iterator<Item = &str> {
    let lines = file.text.lines().map(str::trim);
    lines.filter_map(|line| line.strip_prefix("fn ")?.split_once("() {")).map(|(name, _)| name)
}

fn is_fuzz(file: &File) -> bool {
    file.path.ends_with("/fuzz.rs") && !file.path.starts_with("chaos/")
}

/// Whether a file's production code decodes anything.
fn decodes(file: &File) -> bool {
    production_code(file).any(|(_, code)| KEYWORDS.iter().any(|word| code.contains(word)))
}

#[test]
fn every_decoder_is_listed_in_the_decoder_table() {
    let listed: BTreeSet<&str> = rows().into_iter().map(|(path, _)| path).collect();
    let decoders = files().iter().filter(|file| {
        let is_source = file.is_rust() && file.path.starts_with("crates/") && file.path.contains("/src/");
        let is_test = file.path.contains("tests") || is_fuzz(file) || file.path.contains("/fuzz/");
        is_source && !is_test && !NO_DECODERS.iter().any(|folder| file.path.starts_with(folder)) && decodes(file)
    });
    let missing = decoders.filter(|file| !listed.contains(file.path.trim_start_matches("crates/")));
    assert_no_violations(&format!("a decoder has no row in {PAGE}"), missing.map(|file| file.path.clone()));
}

#[test]
fn every_file_and_fuzz_target_in_the_decoder_table_exists() {
    let existing: BTreeSet<&str> = files().iter().filter(|file| is_fuzz(file)).flat_map(targets).collect();
    let mut violations = Vec::new();
    for (path, cell) in rows() {
        if !files().iter().any(|file| file.path.strip_prefix("crates/") == Some(path)) {
            violations.push(format!("{path} is not there"));
        }
        violations.extend(
            quoted(cell).filter(|name| !existing.contains(name)).map(|name| format!("{path}: no target {name}")),
        );
        if quoted(cell).next().is_none() && !cell.starts_with("none: ") {
            violations.push(format!("{path} has neither a target nor a reason"));
        }
    }
    assert_no_violations(&format!("a row of {PAGE} is not true"), violations);
}

#[test]
fn every_fuzz_target_is_listed_in_the_decoder_table() {
    let listed: BTreeSet<&str> = rows().into_iter().flat_map(|(_, cell)| quoted(cell)).collect();
    let defined = files().iter().filter(|file| is_fuzz(file)).flat_map(|file| {
        let tests = file.text.split("#[test]\nfn ").skip(1);
        tests.filter_map(|test| Some((file.path.as_str(), test.split_once("()")?.0)))
    });
    let missing = defined.filter(|(_, name)| !listed.contains(name));
    assert_no_violations(
        &format!("a target is missing in {PAGE}"),
        missing.map(|(path, name)| format!("{path}: {name}")),
    );
}
