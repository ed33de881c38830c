//! The `.gitignore` rules that apply at one point of a walk.
//!
//! Only files that belong to the sources count, so that every checkout gives the same bundle. The user's global
//! excludes and `.git/info/exclude` do not.

use std::io::{self, Read};
use std::os::fd::OwnedFd;
use std::path::{Path, PathBuf};

use ignore::gitignore::{Gitignore, GitignoreBuilder};
use rustix::fs::{AtFlags, FileType};
use rustix::io::Errno;

use super::SelectError;
use crate::directory::{open_regular, open_root};

const FILE_NAME: &str = ".gitignore";

/// The maximum size of one `.gitignore`.
const MAX_FILE_BYTES: u64 = 1 << 20;

pub(super) struct Rules {
    /// The walk's root as an absolute path without links.
    root: PathBuf,
    /// Each directory from the outermost to the current one, with its rules if it has any.
    levels: Vec<(PathBuf, Option<Gitignore>)>,
}

impl Rules {
    /// Reads the rules between the top of the repository and `root`.
    ///
    /// There are none if `root` is not part of a repository, which includes a directory that the repository excludes.
    pub(super) fn above(root: &Path) -> Result<Self, SelectError> {
        let root = root.canonicalize().map_err(|cause| SelectError::io(root, cause))?;
        let top = root.ancestors().position(|directory| directory.join(".git").exists()).unwrap_or(0);
        let directories: Vec<&Path> = root.ancestors().take(top + 1).collect();
        let mut rules = Self { root: root.clone(), levels: Vec::new() };
        for (parent, child) in directories.iter().skip(1).zip(&directories).rev() {
            rules.enter(&open_root(parent).map_err(|cause| SelectError::io(parent, cause))?, parent)?;
            if rules.excluding(child, true).is_some() {
                rules.levels.clear();
                break;
            }
        }
        Ok(rules)
    }

    /// Adds the rules of a directory, whose path is absolute or relative to the root.
    pub(super) fn enter(&mut self, directory: &OwnedFd, path: &Path) -> Result<(), SelectError> {
        let rules = read(directory).map_err(|cause| SelectError::io(&path.join(FILE_NAME), cause))?;
        self.levels.push((self.root.join(path), rules));
        Ok(())
    }

    pub(super) fn leave(&mut self) {
        self.levels.pop();
    }

    /// Describes the rule that excludes a child of the current directory, if there is one. The innermost match decides.
    pub(super) fn excluding(&self, path: &Path, is_directory: bool) -> Option<String> {
        if path.ends_with(".git") {
            return Some("the rule that leaves out .git".to_owned());
        }
        let path = self.root.join(path);
        let (directory, rule) = self.levels.iter().rev().find_map(|(directory, rules)| {
            let found = rules.as_ref()?.matched(path.strip_prefix(directory).ok()?, is_directory);
            Some((directory, *found.inner()?))
        })?;
        let file = directory.strip_prefix(&self.root).unwrap_or(directory).join(FILE_NAME);
        (!rule.is_whitelist()).then(|| format!("the rule {:?} in {:?}", rule.original(), super::text(&file)))
    }
}

/// Reads a directory's `.gitignore`. Like Git, skips one that is a link, and lines that are not valid patterns.
fn read(directory: &OwnedFd) -> io::Result<Option<Gitignore>> {
    match rustix::fs::statat(directory, FILE_NAME, AtFlags::SYMLINK_NOFOLLOW) {
        Ok(stat) if FileType::from_raw_mode(stat.st_mode).is_file() => {}
        Ok(_) | Err(Errno::NOENT) => return Ok(None),
        Err(errno) => return Err(errno.into()),
    }
    let mut bytes = Vec::new();
    if open_regular(directory, FILE_NAME)?.take(MAX_FILE_BYTES + 1).read_to_end(&mut bytes)? as u64 > MAX_FILE_BYTES {
        return Err(io::Error::other(format!("it is larger than {MAX_FILE_BYTES} bytes")));
    }
    // Its rules would match nothing, and the files that they name would be sent.
    if bytes.starts_with(b"\xff\xfe") || bytes.starts_with(b"\xfe\xff") {
        return Err(io::Error::other("it is encoded as UTF-16; save it as UTF-8"));
    }
    let mut builder = GitignoreBuilder::new(".");
    for line in String::from_utf8_lossy(&bytes).trim_start_matches('\u{feff}').lines() {
        let _invalid_line = builder.add_line(None, &escape_braces(line));
    }
    builder.build().map(Some).map_err(io::Error::other)
}

/// Braces are ordinary characters for Git, but alternatives for the `ignore` crate.
fn escape_braces(line: &str) -> String {
    let (mut escaped, mut is_escaped) = (String::new(), false);
    for character in line.chars() {
        if matches!(character, '{' | '}') && !is_escaped {
            escaped.push('\\');
        }
        is_escaped = character == '\\' && !is_escaped;
        escaped.push(character);
    }
    escaped
}
