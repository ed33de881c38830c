//! Tests of selecting, packing, reading and placing files, on real directories.

mod archives;
mod fuzz;
mod gitignore;
mod packing;
mod placing;
mod selecting;

use std::fs::{self, Permissions};
use std::io::Write;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::Path;

use antfarm_files::{Bundle, Filter, Placer, select};
use antfarm_model::{FilePath, FilePattern};
use flate2::Compression;
use flate2::write::GzEncoder;
use tar::{EntryType, Header};
use tempfile::TempDir;

const LIMIT: u64 = 1 << 20;

/// Creates a directory from lines such as `a/file`, `a/file=content`, `a/directory/` and `link -> target`.
fn tree(entries: &[&str]) -> TempDir {
    let root = tempfile::tempdir().expect("a directory");
    for entry in entries {
        let (name, content) = entry.split_once(" -> ").or_else(|| entry.split_once('=')).unwrap_or((entry, ""));
        let path = root.path().join(name);
        fs::create_dir_all(path.parent().expect("it is below the root")).expect("its parents");
        if entry.contains(" -> ") {
            symlink(content, path).expect("a link");
        } else if name.ends_with('/') {
            fs::create_dir(path).expect("a directory");
        } else {
            fs::write(path, content).expect("a file");
        }
    }
    root
}

fn path(text: &str) -> FilePath {
    FilePath::new(text).expect("a valid path")
}

fn patterns(texts: &[&str]) -> Vec<FilePattern> {
    texts.iter().map(|text| FilePattern::new(text).expect("a valid pattern")).collect()
}

/// The selected paths, separated by spaces, or the error's message.
fn selected(root: &Path, texts: &[&str], filter: Filter) -> String {
    match select(root, &patterns(texts), filter, 1_000) {
        Ok(entries) => entries.iter().map(|entry| entry.path.as_str()).collect::<Vec<_>>().join(" "),
        Err(error) => error.to_string(),
    }
}

fn pack(root: &Path) -> Bundle {
    Bundle::pack(root, &patterns(&["."]), LIMIT).expect("it can be packed")
}

fn unpack(bundle: &Bundle) -> TempDir {
    let root = tree(&[]);
    bundle.unpack(&mut Placer::new(root.path()).expect("it exists")).expect("it can be unpacked");
    root
}

fn mode(path: impl AsRef<Path>) -> u32 {
    fs::symlink_metadata(path).expect("it exists").permissions().mode() & 0o7777
}

fn set_mode(path: impl AsRef<Path>, mode: u32) {
    fs::set_permissions(path, Permissions::from_mode(mode)).expect("it exists");
}

fn content(path: impl AsRef<Path>) -> String {
    fs::read_to_string(path).expect("it is a file")
}

/// A header with unchecked names.
fn header(entry_type: EntryType, name: &str, target: &str, size: u64) -> Header {
    let mut header = Header::new_gnu();
    header.as_old_mut().name[..name.len()].copy_from_slice(name.as_bytes());
    header.as_old_mut().linkname[..target.len()].copy_from_slice(target.as_bytes());
    header.set_entry_type(entry_type);
    header.set_mode(0o644);
    header.set_size(size);
    header.set_cksum();
    header
}

/// A type, an unchecked name, and a link's target or else the content.
type RawEntry<'a> = (EntryType, &'a str, &'a str);

fn archive(entries: &[RawEntry<'_>]) -> Vec<u8> {
    let mut builder = tar::Builder::new(Vec::new());
    for (entry_type, name, text) in entries {
        let (target, content) =
            if entry_type.is_symlink() || entry_type.is_hard_link() { (*text, "") } else { ("", *text) };
        let header = header(*entry_type, name, target, content.len() as u64);
        builder.append(&header, content.as_bytes()).expect("it is in memory");
    }
    builder.into_inner().expect("it is in memory")
}

fn gzip(bytes: &[u8]) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
    encoder.write_all(bytes).expect("it is in memory");
    encoder.finish().expect("it is in memory")
}
