//! Fuzz targets for the archive's objects. The digest is added to every input, so that mutations reach the contents.

use antfarm_fuzzing::Target;

use super::table::{self, Row};
use super::tests::{CURSOR, GRAPH, PAGE};
use super::{ArchivedGraph, Cursor, Page};
use crate::seal::seal;

#[test]
fn fuzzed_archive_pages_are_refused_or_round_trip() {
    let dense = |count| format!("\u{1}[[{}],null,[]]", vec!["[0,null,null,0]"; count].join(",")).into_bytes();
    // An entry of 16 bytes takes 112 in a growing list.
    Target::new(env!("CARGO_MANIFEST_DIR"), "archive_pages").sample(PAGE).takes(32).dense(dense).run(
        |body| Page::decode(&seal(body.to_vec())),
        |_, page| assert_eq!(Page::decode(&page.encode()).map(|again| again.encode()), Some(page.encode())),
    );
}

#[test]
fn fuzzed_archived_graphs_are_refused_or_round_trip() {
    Target::new(env!("CARGO_MANIFEST_DIR"), "archived_graphs").sample(GRAPH).takes(16).run(
        |body| ArchivedGraph::decode(&seal(body.to_vec()), 61),
        |_, (graph, records)| {
            let bytes: Vec<u8> = graph.pieces(records.iter().cloned()).flatten().collect();
            let (again, read) = ArchivedGraph::decode(&bytes, bytes.len()).expect("it was just encoded");
            assert!(again.foragers == graph.foragers && again.logs == graph.logs && read[..] == records[..]);
        },
    );
}

#[test]
fn fuzzed_archive_tables_yield_only_rows_that_were_written() {
    let page = Cursor::parse(CURSOR).expect("it is valid").page;
    let written = [Row::new("a", 1, page), Row::new("b", 2, page)];
    let target =
        Target::new(env!("CARGO_MANIFEST_DIR"), "archive_tables").sample(table::encode(written.into(), page).1);
    target.run(table::decode, move |_, rows| assert!(rows.iter().all(|row| written.contains(row))));
}

#[test]
fn fuzzed_cursors_are_refused_or_round_trip() {
    Target::new(env!("CARGO_MANIFEST_DIR"), "archive_cursors").sample(CURSOR).run(
        |bytes| Cursor::parse(str::from_utf8(bytes).ok()?),
        |_, cursor| assert_eq!(Cursor::parse(&cursor.to_string()), Some(cursor)),
    );
}
