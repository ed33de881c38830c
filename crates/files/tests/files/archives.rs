//! Reading archives from other programs: what is converted, and what is refused.

use std::os::unix::fs::MetadataExt;

use antfarm_files::Bundle;
use tar::EntryType::{self, Block, Char, Directory, Fifo, GNULongName, Link, Regular, Symlink, XGlobalHeader, XHeader};

use crate::{LIMIT, RawEntry, archive, content, gzip, header, mode, pack, tree, unpack};

#[track_caller]
fn assert_refused(bytes: &[u8], cause: &str) {
    let message = Bundle::read(bytes, LIMIT).expect_err(cause).to_string();
    assert!(message.contains(cause), "{message}");
    assert!(message.len() < 1_000 && !message.contains(char::is_control), "{message:?}");
}

#[test]
fn unsafe_entries_are_refused_by_name_with_or_without_compression() {
    let cases: [(&[RawEntry<'_>], &str); 21] = [
        (&[(Regular, "/etc/x", "")], r#""/etc/x": the path must be relative"#),
        (&[(Directory, "/", "")], r#""/": the path must be relative"#),
        (&[(Regular, "../x", "")], r#""../x": the path must not contain `..`"#),
        (&[(Directory, "a/../../x/", "")], "must not contain `..`"),
        (&[(GNULongName, "././@LongLink", "../x"), (Regular, "a", "")], "must not contain `..`"),
        (&[(GNULongName, "././@LongLink", "a\0b"), (Regular, "a", "")], "NUL"),
        (&[(XHeader, "x", "13 path=../x\n"), (Regular, "a", "")], "must not contain `..`"),
        (&[(XHeader, "x", "15 linkpath=/x\n"), (Symlink, "l", "a")], "not absolute"),
        (&[(Regular, ".", "")], "the path is empty"),
        (&[(Symlink, "l", "/etc")], "not absolute"),
        (&[(Symlink, "l", "")], "its target is empty"),
        (&[(Symlink, "d/l", "../..")], r#"the link "d/l" to "../.." is refused: it leaves the directory"#),
        (&[(Symlink, "here", "."), (Symlink, "up", "here/..")], "only at the start"),
        (&[(Symlink, "d", "."), (Regular, "d.txt", ""), (Symlink, "d/up", "..")], r#""d/up" is below "d""#),
        (&[(Regular, "a/b", ""), (Regular, "a", "")], r#""a/b" is below "a""#),
        (&[(Regular, "a", "1"), (Regular, "./a", "2")], r#""a" appears twice"#),
        (&[(Char, "null", "")], r#""null" is a device"#),
        (&[(Block, "disk\u{1b}", "")], r#""disk\u{1b}" is a device"#),
        (&[(Fifo, "pipe", "")], r#""pipe" is a named pipe"#),
        (&[(EntryType::new(b'M'), "part", "")], r#""part" is of an unknown type"#),
        (&[(XHeader, "x", "22 GNU.sparse.major=1\n"), (Regular, "a", "")], "sparse"),
    ];
    for (entries, cause) in cases {
        assert_refused(&archive(entries), cause);
        assert_refused(&gzip(&archive(entries)), cause);
    }
}

#[test]
fn a_hard_link_to_an_earlier_file_becomes_a_copy_and_any_other_is_refused() {
    let bundle = Bundle::read(&archive(&[(Regular, "a", "1"), (Link, "b", "./a")]), LIMIT).expect("it is safe");
    let copy = unpack(&bundle);
    let links = copy.path().join("b").metadata().expect("it exists").nlink();
    assert_eq!((content(copy.path().join("b")).as_str(), links), ("1", 1));
    for target in ["/etc/hostname", "../a", "later", "d", "d/up", "d/up/a"] {
        let before = [(Regular, "a", "1"), (Directory, "d", ""), (Symlink, "d/up", "..")];
        let entries = [&before[..], &[(Link, "hard", target), (Regular, "later", "")]].concat();
        assert_refused(&archive(&entries), r#"the hard link "hard""#);
    }
}

#[test]
fn setuid_is_dropped() {
    let mut setuid = header(Regular, "run", "", 0);
    setuid.set_mode(0o6777);
    setuid.set_cksum();
    let bundle = Bundle::read(&[setuid.as_bytes(), &[0; 1024][..]].concat(), LIMIT).expect("it is valid");
    assert_eq!(mode(unpack(&bundle).path().join("run")), 0o755);
}

#[test]
fn the_habits_of_other_programs_do_not_change_the_digest() {
    let expected = pack(tree(&["d/a=1", "e/"]).path());
    let entries = [(Regular, "d/a", "1"), (Directory, "e", "")];
    let plain = archive(&entries);
    let after = |first: RawEntry<'_>| archive(&[&[first], &entries[..]].concat());
    let archives = [
        after((XGlobalHeader, "pax_global_header", "13 comment=x\n")),
        after((Directory, "./", "")),
        after((Regular, "d/", "")),
        after((XHeader, "x", "27 LIBARCHIVE.xattr.a=Cg==\n20 SCHILY.xattr.a=\n\n")),
        archive(&[(Directory, "e/", ""), (Regular, "./d//a", "1"), (Link, "d/a", "d/a")]),
        [plain.clone(), vec![0; 10_240]].concat(),
        [gzip(&plain), vec![0; 10_240]].concat(),
        [gzip(&plain[..700]), gzip(&[]), gzip(&plain[700..])].concat(),
    ];
    for (number, bytes) in archives.iter().enumerate() {
        assert_eq!(Bundle::read(bytes, LIMIT).expect("it is valid"), expected, "archive {number}");
    }
}

#[test]
fn an_archive_that_expands_past_the_limit_is_refused() {
    // The start is followed by 64 times the limit in zeros.
    let endless = |start: &[u8]| [gzip(start), gzip(&vec![0; 16 << 20]).repeat(4)].concat();
    let large = "x".repeat(100_000);
    let names: Vec<String> = (0..3_000).map(|number| number.to_string()).collect();
    let many = |entry_type, text| names.iter().map(|name| (entry_type, name.as_str(), text)).collect::<Vec<_>>();
    let archives = [
        endless(header(Regular, "a", "", 1 << 40).as_bytes()),
        endless(header(Regular, "a", "", u64::MAX >> 1).as_bytes()),
        endless(&archive(&[])),
        archive(&[&[(Regular, "a", large.as_str())], &many(Link, "a")[..20]].concat()),
        archive(&many(Regular, "")),
        archive(&many(Directory, "")),
        archive(&many(Symlink, "a")),
        gzip(&archive(&[(XGlobalHeader, "x", large.as_str()); 50])),
    ];
    for (number, bytes) in archives.iter().enumerate() {
        let error = Bundle::read(bytes, LIMIT).expect_err("it expands");
        assert!(error.is_too_large(), "archive {number}: {error}");
    }
    for entry_type in [GNULongName, XHeader, XGlobalHeader, Directory] {
        assert_refused(&endless(header(entry_type, "a", "", 1 << 40).as_bytes()), "the headers of an entry");
    }
    assert_refused(&archive(&[(GNULongName, "a", &large), (Regular, "a", "")]), "longer than 2048 bytes");
    assert_refused(&gzip(&[]).repeat(20_000), "gzip members");
}

#[test]
fn every_truncation_that_could_lose_a_file_is_refused() {
    let whole = archive(&[(Regular, "a", "1"), (Regular, "b", "2")]);
    for length in 512..whole.len() - 512 {
        assert_refused(&whole[..length], "truncated");
    }
    let compressed = gzip(&whole);
    for length in 0..compressed.len() {
        assert!(Bundle::read(&compressed[..length], LIMIT).is_err(), "{length}");
    }
}

#[test]
fn damaged_input_and_other_formats_are_refused_with_their_cause() {
    let valid = archive(&[(Regular, "a", "1"), (Regular, "b\u{1b}", "2")]);
    let flipped = |mut bytes: Vec<u8>, at: usize| {
        bytes[at] ^= 0x40;
        bytes
    };
    assert_refused(&flipped(valid.clone(), 1024 + 148), "damaged");
    assert_refused(&flipped(gzip(&valid), gzip(&valid).len() - 8), "damaged");
    assert_refused(&archive(&[(XHeader, "x", "12 path=a\nb\n"), (Regular, "a", "")]), "damaged");
    assert_refused(&valid.repeat(2), "after its end marker");
    for text in [&b""[..], b"id: g", &b"id: g\n".repeat(200), &gzip(b"print(1)")] {
        assert_refused(text, "it is not a tar or tar.gz archive");
    }
    assert_refused(&b"PK\x03\x04".repeat(200), "it is a zip file");
}
