//! Packing is reproducible, keeps what a program needs, and respects its limit.

use std::fs::{self, File};
use std::process::Command;
use std::time::SystemTime;

use antfarm_files::{Bundle, bundle_digest};

use crate::{LIMIT, content, mode, pack, patterns, set_mode, tree, unpack};

/// Sources with an executable, an empty directory, a link, and a name and a target that exceed a tar header.
pub(crate) fn sources() -> tempfile::TempDir {
    let long = format!("lib/{}/{}", "é".repeat(40), "n".repeat(60));
    let root = tree(&["run.sh=echo", "empty/", "lib/a b.py=1", &format!("{long}=2"), &format!("link -> ./{long}")]);
    set_mode(root.path().join("run.sh"), 0o755);
    root
}

#[test]
fn the_digest_of_a_bundle_matches_its_golden_value() {
    let bundle = pack(sources().path());
    assert_eq!(bundle.digest().to_string(), "5a9092acc73c0815404858bf75cf5aa169bd9f54e7fec7b5c3054a4f65026917");
    assert_eq!((bundle.file_count(), bundle.digest()), (3, bundle_digest(bundle.archive())));
}

#[test]
fn the_digest_ignores_times_the_umask_and_how_the_files_are_named_in_patterns() {
    let root = sources();
    let before = pack(root.path());
    File::open(root.path().join("run.sh")).and_then(|file| file.set_modified(SystemTime::UNIX_EPOCH)).expect("a time");
    for (name, mode) in [("run.sh", 0o4700), ("lib", 0o700), ("empty", 0o2775), ("lib/a b.py", 0o600)] {
        set_mode(root.path().join(name), mode);
    }
    assert_eq!(pack(root.path()), before);
    let named = patterns(&["run.sh", "link", "lib/*/n*", "lib/*.py", "empty", "r*"]);
    assert_eq!(Bundle::pack(root.path(), &named, LIMIT).expect("it fits"), before);
}

#[test]
fn the_digest_covers_names_contents_targets_and_the_executable_bit() {
    let executable = tree(&["a=1"]);
    set_mode(executable.path().join("a"), 0o744);
    let trees = ["a=1", "a=2", "b=1", "a", "a/", "a -> 1", "a -> 2"].map(|entry| tree(&[entry]));
    let digests: std::collections::BTreeSet<_> =
        trees.iter().chain([&executable]).map(|root| pack(root.path()).digest()).collect();
    assert_eq!(digests.len(), trees.len() + 1);
}

#[test]
fn a_bundle_survives_reading_and_unpacking() {
    let bundle = pack(sources().path());
    let read = Bundle::read(bundle.archive(), LIMIT).expect("it is valid");
    assert_eq!(read, bundle);
    let root = unpack(&read);
    assert_eq!(["run.sh", "lib/a b.py", "empty"].map(|name| mode(root.path().join(name))), [0o755, 0o644, 0o755]);
    assert_eq!(content(root.path().join("link")), "2");
    assert_eq!(pack(root.path()), bundle);
}

#[test]
fn the_tar_program_extracts_a_bundle_and_its_archives_give_the_same_digest() {
    let (root, extracted) = (sources(), tree(&[]));
    fs::hard_link(root.path().join("run.sh"), root.path().join("again.sh")).expect("a hard link");
    let bundle = pack(root.path());
    let tar = |arguments: &[&str]| {
        let output = Command::new("tar").args(arguments).current_dir(root.path()).output().expect("tar is installed");
        assert!(output.status.success() && output.stderr.is_empty(), "{output:?}");
        output.stdout
    };
    for arguments in [&["-cf", "-", "."][..], &["-czf", "-", ".", "lib"], &["--format=pax", "-czf", "-", "."]] {
        assert_eq!(Bundle::read(&tar(arguments), LIMIT).expect("it is valid"), bundle, "{arguments:?}");
    }
    fs::write(root.path().join("bundle.tar"), bundle.archive()).expect("a file");
    tar(&["-xf", "bundle.tar", "-C", extracted.path().to_str().expect("UTF-8")]);
    assert_eq!(pack(extracted.path()), bundle);
}

#[test]
fn packing_and_reading_accept_exactly_the_same_size() {
    let root = sources();
    let archive = pack(root.path()).into_archive();
    let (all, bytes) = (patterns(&["."]), archive.len() as u64);
    assert!(Bundle::pack(root.path(), &all, bytes).is_ok() && Bundle::read(&archive, bytes).is_ok());
    assert!(Bundle::pack(root.path(), &all, bytes - 1).is_err_and(|error| error.is_too_large()));
    assert!(Bundle::read(&archive, bytes - 1).is_err_and(|error| error.is_too_large()));
}

#[test]
fn an_oversized_bundle_names_its_largest_files_without_reading_them() {
    let root = tree(&["a=1", "b=12", "c=123"]);
    File::create(root.path().join("huge")).and_then(|file| file.set_len(1 << 40)).expect("a sparse file");
    assert_eq!(
        Bundle::pack(root.path(), &patterns(&["."]), LIMIT).expect_err("it is too large").to_string(),
        "the bundle would have 1099511632384 bytes, more than the limit of 1048576; the largest of its 4 files are \
         \"huge\" (1099511627776 bytes), \"c\" (3 bytes), \"b\" (2 bytes)"
    );
}

#[test]
fn a_file_whose_content_differs_from_its_size_is_refused() {
    // Files in /proc have the size 0 and yet have content, like a file that grows.
    let error = Bundle::pack("/proc/self".as_ref(), &patterns(&["status"]), LIMIT).expect_err("it has grown");
    assert_eq!(error.to_string(), r#""status" changed while it was packed"#);
}
