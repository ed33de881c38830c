//! Placing entries never writes outside the directory, whatever it already contains.

use std::fs;
use std::io::Write;

use antfarm_files::{Entry, EntryKind, Filter, PlaceError, Placer, UnsafeEntry, check_entries};

use crate::{content, mode, path, selected, tree};

#[test]
fn entries_get_their_parents_and_their_modes_without_setuid() {
    let root = tree(&[]);
    let mut placer = Placer::new(root.path()).expect("it exists");
    placer.directory(&path("read-only"), 0o1555).expect("a directory");
    for name in ["read-only/a", "x/y/b", "c", "x/d"] {
        placer.file(&path(name), 0o4477).expect("a file").write_all(name.as_bytes()).expect("it is open for writing");
        assert_eq!((mode(root.path().join(name)), content(root.path().join(name)).as_str()), (0o477, name));
    }
    placer.link(&path("x/y/l"), "../../c").expect("a link");
    assert_eq!(content(root.path().join("x/y/l")), "c");
    assert_eq!(mode(root.path().join("read-only")), 0o755);
}

#[test]
fn a_file_or_link_replaces_another_without_writing_through_it() {
    let other = tree(&["kept=old"]);
    let kept = other.path().join("kept");
    let root = tree(&["file=old", &format!("soft -> {}", kept.display()), &format!("dangling -> {}2", kept.display())]);
    fs::hard_link(&kept, root.path().join("hard")).expect("a hard link");
    let mut placer = Placer::new(root.path()).expect("it exists");
    for name in ["soft", "hard", "dangling"] {
        placer.file(&path(name), 0o600).expect("it is replaced").write_all(b"new").expect("it is open for writing");
    }
    placer.link(&path("file"), "soft").expect("it is replaced");
    assert_eq!([content(root.path().join("file")), content(kept)], ["new", "old"]);
    assert_eq!(selected(other.path(), &["."], Filter::Everything), "kept");
}

#[test]
fn nothing_is_placed_through_a_link_or_in_place_of_a_directory() {
    let other = tree(&[]);
    let root = tree(&["d/file", "d/inside -> .", &format!("d/outside -> {}", other.path().display())]);
    let (mut placer, before) = (Placer::new(root.path()).expect("it exists"), mode(other.path()));
    for parent in ["d/file", "d/inside", "d/outside"] {
        let below = path(&format!("{parent}/x"));
        for result in
            [placer.directory(&path(parent), 0o777), placer.link(&below, "a"), placer.file(&below, 0o644).map(drop)]
        {
            assert!(matches!(&result, Err(PlaceError::NotDirectory(found)) if found == parent), "{result:?}");
            assert!(result.is_err_and(|error| !error.is_transient()));
        }
    }
    for result in [placer.link(&path("d"), "a"), placer.file(&path("d"), 0o644).map(drop)] {
        assert!(matches!(result, Err(PlaceError::IsDirectory(_))), "{result:?}");
    }
    assert_eq!((selected(other.path(), &["."], Filter::Everything).as_str(), mode(other.path())), ("", before));
}

#[test]
fn a_link_that_leaves_the_directory_is_not_created() {
    let root = tree(&[]);
    let mut placer = Placer::new(root.path()).expect("it exists");
    for (name, target) in [("l", ".."), ("d/l", "../../x"), ("d/l", "/"), ("d/l", "a/../b"), ("l", ""), ("l", "a\0")] {
        assert!(matches!(placer.link(&path(name), target), Err(PlaceError::Unsafe(_))), "{target}");
    }
    assert_eq!(selected(root.path(), &["."], Filter::Everything), "");
}

#[test]
fn a_list_of_entries_is_checked_in_any_order() {
    let file = |name| Entry { path: path(name), kind: EntryKind::File { mode: 0o644, size: 0 } };
    let directory = |name| Entry { path: path(name), kind: EntryKind::Directory { mode: 0o755 } };
    let link = |name, target: &str| Entry { path: path(name), kind: EntryKind::Link { target: target.to_owned() } };
    assert_eq!(check_entries(&[file("a/b/c"), file("a.txt"), directory("a"), file("ab"), link("a/l", "..")]), Ok(()));
    assert_eq!(check_entries(&[file("a"), file("b"), directory("a")]), Err(UnsafeEntry::Duplicate(path("a"))));
    assert_eq!(
        check_entries(&[file("a/b/c"), file("a.txt"), link("a", ".")]),
        Err(UnsafeEntry::BelowNonDirectory(path("a/b/c"), path("a")))
    );
    assert!(matches!(check_entries(&[link("l", "..")]), Err(UnsafeEntry::Link { .. })));
}
