//! Checks that the table of incidents names only tests that exist, and that few of its rows lack a test.

use std::collections::BTreeSet;

use crate::repository::{assert_no_violations, file, files};

const PAGE: &str = "docs/incidents.md";

/// The maximum number of rows that may give a reason instead of a test.
const MAX_WITHOUT_A_TEST: usize = 10;

/// The first and last cell of each row in the table of incidents: the incident, and the tests that cover it.
fn rows() -> Vec<(&'static str, &'static str)> {
    let cells = file(PAGE).text.lines().filter(|line| line.starts_with("| [")).map(|line| {
        let mut cells = line.trim_matches('|').split(" | ");
        let incident = cells.next().unwrap_or_default().trim();
        (incident, cells.last().unwrap_or_default())
    });
    cells.collect()
}

/// Parses a table cell into the tests that it names, as pairs of a file and a function.
fn tests(cell: &'static str) -> Vec<(&'static str, &'static str)> {
    let quoted: Vec<&str> = cell.split('`').skip(1).step_by(2).collect();
    quoted.chunks(2).map(|pair| (pair[0], pair.get(1).copied().unwrap_or_default())).collect()
}

/// Whether the file at `path` has a test function called `name`.
fn has_test(path: &str, name: &str) -> bool {
    let Some(file) = files().iter().find(|file| file.path == path) else { return false };
    let mut lines = file.text.lines().map(str::trim).peekable();
    while let Some(line) = lines.next() {
        let is_test = line.starts_with("#[test]") || line.starts_with("#[tokio::test");
        while is_test && lines.peek().is_some_and(|next| next.starts_with("#[")) {
            lines.next();
        }
        if is_test && lines.peek().is_some_and(|next| next.contains(&format!("fn {name}("))) {
            return true;
        }
    }
    false
}

#[test]
fn every_test_in_the_table_of_incidents_exists() {
    let named = rows().into_iter().flat_map(|(row, cell)| tests(cell).into_iter().map(move |test| (row, test)));
    let missing = named.filter(|(_, (path, name))| !has_test(path, name));
    assert_no_violations("a test is missing", missing.map(|(row, (path, name))| format!("{row}: {path} {name}")));
}

#[test]
fn every_incident_has_a_test_or_a_stated_reason_for_having_none() {
    let rows = rows();
    let incidents: BTreeSet<&str> = rows.iter().map(|(incident, _)| *incident).collect();
    assert!(incidents.len() == rows.len() && rows.len() > 40, "{} rows, {} distinct", rows.len(), incidents.len());
    let without: Vec<_> = rows.iter().filter(|(_, cell)| tests(cell).is_empty()).collect();
    assert!(without.len() <= MAX_WITHOUT_A_TEST, "{without:?}");
    let unexplained = without.iter().filter(|(_, cell)| !cell.contains("no test: "));
    assert_no_violations(
        "a row has neither a test nor a reason",
        unexplained.map(|(incident, _)| (*incident).to_owned()),
    );
}
