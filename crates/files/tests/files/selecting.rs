//! Which entries a pattern selects, and which are refused.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::net::UnixListener;
use std::{fs, io};

use antfarm_files::{EntryKind, Filter, SelectError, check_entries, is_transient, open_file, select};
use antfarm_model::FilePattern;
use rustix::fs::{CWD, FileType, Mode};
use rustix::io::Errno;

use crate::{path, patterns, selected, set_mode, tree};

#[test]
fn patterns_select_files_whole_directories_and_globs() {
    let root = tree(&["a.py", "b.py", ".env", "[id].js", "lib/c.py", "lib/deep/d.py", "lib/e.txt", "lib-2", "empty/"]);
    let cases: [(&[&str], &str); 12] = [
        (&["a.py"], "a.py"),
        (&["lib/deep/d.py"], "lib/deep/d.py"),
        (&["lib/", "lib/c.py", "lib-2"], "lib lib-2 lib/c.py lib/deep lib/deep/d.py lib/e.txt"),
        (&["empty"], "empty"),
        (&["*.py"], "a.py b.py"),
        (&["*/*.py"], "lib/c.py"),
        (&["**/*.py"], "a.py b.py lib/c.py lib/deep/d.py"),
        (&["lib/**/**/d.py", "**/deep"], "lib/deep lib/deep/d.py"),
        (&["?.{py,rs}", "[!a]*.py"], "a.py b.py"),
        (&["lib{,-2}/e.txt"], "lib/e.txt"),
        (&["*env"], ".env"),
        (&["[id].js"], "[id].js"),
    ];
    for (texts, expected) in cases {
        assert_eq!(selected(root.path(), texts, Filter::Everything), expected, "{texts:?}");
    }
    assert_eq!(selected(&root.path().join("empty"), &["."], Filter::Everything), "");
    let all = select(root.path(), &patterns(&["."]), Filter::Everything, 11).expect("they fit");
    assert_eq!((all.len(), check_entries(&all)), (11, Ok(())));
}

#[test]
fn a_pattern_without_a_match_is_named() {
    let root = tree(&["a", "d/b"]);
    for (text, expected) in [
        ("b", r#""b" does not exist"#),
        ("a/b", r#""a/b" does not exist"#),
        ("d/*.csv", r#""d/*.csv" matches no file"#),
        ("\u{1b}[2J]", r#""\u{1b}[2J]" matches no file"#),
        ("[a", r#""[a" is not a valid glob: unclosed character class; missing ']'"#),
    ] {
        assert_eq!(selected(root.path(), &["a", text], Filter::Everything), expected);
    }
}

#[test]
fn all_patterns_without_a_match_are_named_or_counted() {
    let root = tree(&["a"]);
    let two = selected(root.path(), &["*.png", "a", "b"], Filter::Everything);
    assert_eq!(two, r#""*.png" matches no file; "b" does not exist"#);
    let ten = selected(root.path(), &["0", "1", "2", "3", "4", "5", "6", "7", "8", "9"], Filter::Everything);
    assert!(ten.ends_with(r#""7" does not exist; and 2 more"#), "{ten}");
}

#[test]
fn a_link_that_a_pattern_names_needs_its_target() {
    let root = tree(&["runs/7/model", "runs/70", "out/latest -> ../runs/7", "best -> out/latest/model"]);
    let select = |texts: &[&str]| select(root.path(), &patterns(texts), Filter::Everything, 9).map(|all| all.len());
    let error = select(&["out/latest", "runs/70"]).expect_err("the model would be lost").to_string();
    assert_eq!(error, r#""out/latest" is a symbolic link to "runs/7", which is not selected; list the target too"#);
    assert_eq!(select(&["best", "out/latest", "runs/7/model"]).ok(), Some(3));
    assert_eq!(select(&["out"]).ok(), Some(2));
}

#[test]
fn entries_have_their_sizes_targets_and_modes_without_setuid() {
    let root = tree(&["d/run=12345", "d/up -> ../d/run"]);
    set_mode(root.path().join("d"), 0o1750);
    set_mode(root.path().join("d/run"), 0o6710);
    let entries = select(root.path(), &patterns(&["d"]), Filter::Everything, 3).expect("they are safe");
    let expected = [
        EntryKind::Directory { mode: 0o750 },
        EntryKind::File { mode: 0o710, size: 5 },
        EntryKind::Link { target: "../d/run".to_owned() },
    ];
    assert_eq!(entries.into_iter().map(|entry| entry.kind).collect::<Vec<_>>(), expected);
}

#[test]
fn a_selected_link_must_stay_inside_the_directory() {
    for (link, reason) in [
        ("d/l -> /etc/hostname", "not absolute"),
        ("d/l -> ../../x", "leaves the directory"),
        ("d/l -> ./.././../x", "leaves the directory"),
        ("d/l -> top/..", "only at the start"),
    ] {
        let root = tree(&["a", "d/top -> ..", link]);
        let message = selected(root.path(), &["."], Filter::Everything);
        assert!(message.contains("\"d/l\"") && message.contains(reason), "{message}");
        assert_eq!(selected(root.path(), &["a"], Filter::Everything), "a");
    }
}

#[test]
fn no_link_is_followed() {
    let other = tree(&["secret.py"]);
    let root = tree(&["a.py", "loop -> .", &format!("out -> {}", other.path().display())]);
    assert_eq!(selected(root.path(), &["**/*.py"], Filter::Everything), "a.py");
    assert_eq!(selected(root.path(), &["**/*.rs"], Filter::Everything), r#""**/*.rs" matches no file"#);
    for text in ["out/secret.py", "out/*.py"] {
        assert!(selected(root.path(), &[text], Filter::Everything).contains(r#""out" is a symbolic link"#), "{text}");
    }
    for name in ["out/secret.py", "loop/a.py", "loop"] {
        assert!(!is_transient(&open_file(root.path(), &path(name)).expect_err(name)));
    }
    assert!(open_file(root.path(), &path("a.py")).is_ok());
}

#[test]
fn devices_pipes_and_sockets_are_refused_without_blocking() {
    let root = tree(&["d/"]);
    rustix::fs::mknodat(CWD, root.path().join("pipe"), FileType::Fifo, Mode::RWXU, 0).expect("a pipe");
    let _socket = UnixListener::bind(root.path().join("socket")).expect("a socket");
    assert!(selected(root.path(), &["."], Filter::Everything).starts_with(r#""pipe" is a named pipe"#));
    assert!(selected(root.path(), &["s*"], Filter::Everything).starts_with(r#""socket" is a socket"#));
    assert!(selected("/dev".as_ref(), &["null"], Filter::Everything).starts_with(r#""null" is a device"#));
    for name in ["pipe", "socket", "d"] {
        assert!(!is_transient(&open_file(root.path(), &path(name)).expect_err(name)));
    }
}

#[test]
fn a_name_that_is_not_utf8_is_refused_only_if_it_is_selected() {
    let root = tree(&["a.py"]);
    fs::write(root.path().join(OsStr::from_bytes(b"caf\xe9.txt")), "").expect("a file");
    assert_eq!(selected(root.path(), &["*.py"], Filter::Everything), "a.py");
    assert!(selected(root.path(), &["*.txt"], Filter::Everything).contains("must be UTF-8"));
}

#[test]
#[ignore = "needs an optimized build"]
fn the_number_depth_and_path_length_of_entries_are_limited() {
    let error = |entries: &[&str], max_entries| {
        let error = select(tree(entries).path(), &patterns(&["."]), Filter::Everything, max_entries);
        error.inspect_err(|error| assert!(!error.is_transient())).expect_err("it is over a limit")
    };
    assert!(matches!(error(&["a", "d/b"], 2), SelectError::TooMany(2)));
    assert!(matches!(error(&[&"d/".repeat(257)], 1_000), SelectError::TooDeep(_)));
    assert!(error(&[&format!("{}/", "d".repeat(250)).repeat(9)], 1_000).to_string().contains("longer than 2048 bytes"));
}

#[test]
fn only_errors_of_the_machine_are_transient() {
    for errno in [Errno::NOSPC, Errno::DQUOT, Errno::MFILE, Errno::IO] {
        assert!(is_transient(&errno.into()), "{errno}");
    }
    assert!(!is_transient(&Errno::ACCESS.into()) && !is_transient(&io::Error::other("bad content")));
}

#[test]
fn the_matcher_for_warnings_selects_the_same_files_as_the_walk() {
    let names = ["a", "b", "ab", "aab", "a-b", "a,b", ".a", "é", "[a]", "]", "-", "d/a", "d/é", "d/e/ab", "da/b"];
    let parts = [
        "", "a", "b", "d", "é", ",", "*", "?", "**", "/", "[a]", "[!a]", "[a-c]", "[]-]", "[^a-]", "[à-ü]", "{a,d}",
        "{,a*}", "{[,],?b}",
    ];
    let root = tree(&names);
    let texts = parts.iter().flat_map(|a| parts.iter().flat_map(move |b| parts.map(|c| format!("{a}{b}{c}"))));
    for pattern in texts.filter_map(|text| FilePattern::new(&text).ok()) {
        let entries = match select(root.path(), std::slice::from_ref(&pattern), Filter::Everything, 1_000) {
            Err(SelectError::Missing(_)) => Vec::new(),
            selected => selected.expect("the glob is valid"),
        };
        for name in names {
            let is_selected = entries.iter().any(|entry| entry.path.as_str() == name);
            assert_eq!(pattern.selects(&path(name)), is_selected, "{pattern:?} on {name:?}");
        }
    }
}
