//! Finds the entries that a list of patterns names, in one walk of the directory.

mod gitignore;
mod patterns;

use std::ffi::{OsStr, OsString};
use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

use antfarm_model::{FilePath, FilePattern};
use rustix::fs::{AtFlags, Dir, FileType, Stat};
use rustix::io::Errno;

use crate::directory::{is_transient, open_directory, open_root};
use crate::entry::{Entry, EntryKind, PERMISSION_BITS, UnsafeEntry, link_of, path_of, shown};
use gitignore::Rules;
use patterns::{Patterns, Position};

/// The maximum number of nested directories. The walk holds one open descriptor for each.
const MAX_DEPTH: usize = 256;

/// The maximum number of candidates in one directory, unless the caller allows more entries than that.
const MAX_CANDIDATES: usize = 1 << 20;

/// The maximum number of patterns without a match that one error names.
const MAX_NAMED_PATTERNS: usize = 8;

/// What a selection leaves out.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Filter {
    /// Leaves out `.git` and what `.gitignore` excludes.
    Sources,
    /// Leaves out nothing.
    Everything,
}

/// Why files could not be selected.
#[derive(Debug, thiserror::Error)]
pub enum SelectError {
    /// The pattern matches nothing.
    #[error("{:?} {}", .0.as_str(), if .0.is_glob() { "matches no file" } else { "does not exist" })]
    Missing(FilePattern),
    /// The pattern matches nothing, and [`Filter::Sources`] left out a candidate.
    #[error("{:?} selects nothing, because {path:?} is excluded by {rule}", .pattern.as_str())]
    Excluded {
        /// The pattern.
        pattern: FilePattern,
        /// The candidate.
        path: String,
        /// The rule that excludes it.
        rule: String,
    },
    /// The pattern matches nothing, and would continue below the link at the path.
    #[error("{:?} selects nothing, because {:?} is a symbolic link, and links are not followed", .0.as_str(), .1)]
    BelowLink(FilePattern, String),
    /// Several patterns match nothing.
    #[error("{}", list(.0))]
    Several(Vec<SelectError>),
    /// A pattern names this link, but none selects its target, whose content would be lost.
    #[error("{:?} is a symbolic link to {:?}, which is not selected; list the target too", .0.as_str(), .1)]
    LinkWithoutTarget(FilePath, String),
    /// The pattern is not a valid glob.
    #[error("{:?} is not a valid glob: {}", .0.as_str(), .1.kind())]
    Glob(FilePattern, globset::Error),
    /// A selected entry is not allowed.
    #[error(transparent)]
    Unsafe(#[from] UnsafeEntry),
    /// The patterns select more entries than this limit.
    #[error("there are more than {0} files and directories")]
    TooMany(usize),
    /// The directory at the path is nested too deeply.
    #[error("{0:?} is more than {MAX_DEPTH} directories deep")]
    TooDeep(String),
    /// The file system returned an error.
    #[error("cannot read {path:?}: {cause}")]
    Io {
        /// The file or directory.
        path: String,
        /// The error.
        cause: io::Error,
    },
}

impl SelectError {
    /// Whether the cause is the machine, such as a lack of descriptors, so that another attempt may succeed.
    pub fn is_transient(&self) -> bool {
        matches!(self, Self::Io { cause, .. } if is_transient(cause))
    }

    pub(crate) fn io(path: &Path, cause: impl Into<io::Error>) -> Self {
        let path = if path.as_os_str().is_empty() { ".".to_owned() } else { text(path) };
        Self::Io { path, cause: cause.into() }
    }
}

/// Returns what the patterns match below `root`, and everything below the directories that they match.
///
/// The entries are sorted by path and pass [`check_entries`](crate::check_entries). They do not include `root`, or the
/// parents of a match. A link is returned as a link, and never followed. Every pattern must match something.
pub fn select(
    root: &Path,
    patterns: &[FilePattern],
    filter: Filter,
    max_entries: usize,
) -> Result<Vec<Entry>, SelectError> {
    let compiled = Patterns::new(patterns)?;
    let directory = open_root(root).map_err(|cause| SelectError::io(root, cause))?;
    let rules = (filter == Filter::Sources).then(|| Rules::above(root)).transpose()?;
    let outcomes = patterns.iter().map(|pattern| Err(SelectError::Missing(pattern.clone()))).collect();
    let mut walk = Walk { patterns: &compiled, rules, max_entries, entries: Vec::new(), outcomes };
    let positions = compiled.start();
    let is_selected = walk.record_matches(&positions);
    walk.directory(&directory, Path::new(""), &positions, is_selected)?;
    let mut unmatched: Vec<_> = walk.outcomes.into_iter().filter_map(Result::err).collect();
    match unmatched.len() {
        0 => {}
        1 => return Err(unmatched.remove(0)),
        _ => return Err(SelectError::Several(unmatched)),
    }
    walk.entries.sort_unstable_by(|a, b| a.path.cmp(&b.path));
    patterns.iter().try_for_each(|pattern| check_named_link(pattern, &walk.entries))?;
    Ok(walk.entries)
}

/// Fails if the pattern is the path of a link that leads to none of the sorted entries.
fn check_named_link(pattern: &FilePattern, entries: &[Entry]) -> Result<(), SelectError> {
    let named = entries.binary_search_by(|entry| entry.path.as_str().cmp(pattern.as_str())).map(|at| &entries[at]);
    let Ok(Entry { path, kind: EntryKind::Link { target } }) = named else { return Ok(()) };
    let mut resolved = PathBuf::from(path.as_str());
    resolved.pop();
    for name in target.split('/').filter(|name| !matches!(*name, "" | ".")) {
        if name == ".." {
            resolved.pop();
        } else {
            resolved.push(name);
        }
    }
    let is_reached = |entry: &Entry| {
        let (other, is_link) = (Path::new(entry.path.as_str()), matches!(entry.kind, EntryKind::Link { .. }));
        other.starts_with(&resolved) || (is_link && resolved.starts_with(other))
    };
    if entries.iter().any(is_reached) {
        Ok(())
    } else {
        Err(SelectError::LinkWithoutTarget(path.clone(), text(&resolved)))
    }
}

fn list(errors: &[SelectError]) -> String {
    let named = errors.iter().take(MAX_NAMED_PATTERNS).map(ToString::to_string);
    let rest = (errors.len() > MAX_NAMED_PATTERNS).then(|| format!("and {} more", errors.len() - MAX_NAMED_PATTERNS));
    named.chain(rest).collect::<Vec<_>>().join("; ")
}

struct Walk<'p> {
    patterns: &'p Patterns<'p>,
    rules: Option<Rules>,
    max_entries: usize,
    entries: Vec<Entry>,
    /// For each pattern, whether it has matched, or else the best explanation so far.
    outcomes: Vec<Result<(), SelectError>>,
}

impl Walk<'_> {
    /// Visits a directory's children. Returns whether it has candidates, but none of them was selected.
    fn directory(
        &mut self,
        directory: &OwnedFd,
        path: &Path,
        positions: &[Position],
        is_selected: bool,
    ) -> Result<bool, SelectError> {
        if path.iter().count() > MAX_DEPTH {
            return Err(SelectError::TooDeep(text(path)));
        }
        let names = self.candidates(directory, path, positions, is_selected)?;
        let before = self.entries.len();
        if let Some(rules) = &mut self.rules {
            rules.enter(directory, path)?;
        }
        for name in &names {
            self.child(directory, &path.join(name), &self.patterns.advance(positions, name), is_selected)?;
        }
        if let Some(rules) = &mut self.rules {
            rules.leave();
        }
        Ok(!names.is_empty() && self.entries.len() == before)
    }

    /// The sorted names that may be selected or lead to a match. Lists the directory only if it has to.
    fn candidates(
        &self,
        directory: &OwnedFd,
        path: &Path,
        positions: &[Position],
        is_selected: bool,
    ) -> Result<Vec<OsString>, SelectError> {
        let mut names = Vec::new();
        if let Some(literals) = self.patterns.literals(positions).filter(|_| !is_selected) {
            names = literals;
        } else {
            for child in Dir::read_from(directory).map_err(|errno| SelectError::io(path, errno))? {
                let child = child.map_err(|errno| SelectError::io(path, errno))?;
                let name = OsStr::from_bytes(child.file_name().to_bytes());
                if name != "." && name != ".." && (is_selected || !self.patterns.advance(positions, name).is_empty()) {
                    names.push(name.to_owned());
                }
                if names.len() > self.max_entries.max(MAX_CANDIDATES) {
                    return Err(SelectError::TooMany(self.max_entries));
                }
            }
        }
        names.sort_unstable();
        names.dedup();
        Ok(names)
    }

    fn child(
        &mut self,
        parent: &OwnedFd,
        path: &Path,
        positions: &[Position],
        is_parent_selected: bool,
    ) -> Result<(), SelectError> {
        let name = path.file_name().unwrap_or_default();
        let stat = match rustix::fs::statat(parent, name, AtFlags::SYMLINK_NOFOLLOW) {
            Err(Errno::NOENT) => return Ok(()),
            stat => stat.map_err(|errno| SelectError::io(path, errno))?,
        };
        let file_type = FileType::from_raw_mode(stat.st_mode);
        if let Some(rule) = self.rules.as_ref().and_then(|rules| rules.excluding(path, file_type.is_dir())) {
            let excluded = |pattern| SelectError::Excluded { pattern, path: text(path), rule: rule.clone() };
            self.explain(positions, file_type.is_dir(), excluded);
            return Ok(());
        }
        let is_selected = self.record_matches(positions) || is_parent_selected;
        if file_type.is_dir() {
            let directory = open_directory(parent, name).map_err(|errno| SelectError::io(path, errno))?;
            // A directory that holds only excluded files, such as a cache, must not change a bundle's digest.
            let is_emptied = self.directory(&directory, path, positions, is_selected)?;
            if is_emptied && !positions.iter().any(|at| self.patterns.is_literal_match(*at)) {
                return Ok(());
            }
        } else if file_type.is_symlink() {
            self.explain(positions, true, |pattern| SelectError::BelowLink(pattern, text(path)));
        }
        if is_selected {
            if self.entries.len() == self.max_entries {
                return Err(SelectError::TooMany(self.max_entries));
            }
            self.entries.push(entry(parent, path, &stat)?);
        }
        Ok(())
    }

    /// Marks the patterns that end at these positions as matched. Returns whether there is one.
    fn record_matches(&mut self, positions: &[Position]) -> bool {
        let mut has_match = false;
        for at in positions.iter().filter(|at| self.patterns.is_match(**at)) {
            self.outcomes[at.pattern] = Ok(());
            has_match = true;
        }
        has_match
    }

    /// Records why the walk stops here, for each unmatched pattern that names this entry or, if it may have children,
    /// something below it. A pattern that only passes by with `**` names neither.
    fn explain(&mut self, positions: &[Position], has_children: bool, error: impl Fn(FilePattern) -> SelectError) {
        for at in positions {
            let is_named = self.patterns.is_match(*at) || (has_children && !self.patterns.is_searching(*at));
            if is_named && let Err(SelectError::Missing(pattern)) = &self.outcomes[at.pattern] {
                self.outcomes[at.pattern] = Err(error(pattern.clone()));
            }
        }
    }
}

fn entry(parent: &OwnedFd, location: &Path, stat: &Stat) -> Result<Entry, SelectError> {
    let path = path_of(location.as_os_str().as_bytes())?;
    let mode = stat.st_mode & PERMISSION_BITS;
    let special = |kind| Err(UnsafeEntry::Special(path.clone(), kind));
    let kind = match FileType::from_raw_mode(stat.st_mode) {
        FileType::Directory => Ok(EntryKind::Directory { mode }),
        FileType::RegularFile => Ok(EntryKind::File { mode, size: stat.st_size.unsigned_abs() }),
        FileType::Symlink => {
            let target = rustix::fs::readlinkat(parent, location.file_name().unwrap_or_default(), Vec::new());
            link_of(&path, target.map_err(|errno| SelectError::io(location, errno))?.as_bytes())
        }
        FileType::Fifo => special("a named pipe"),
        FileType::Socket => special("a socket"),
        FileType::CharacterDevice | FileType::BlockDevice | FileType::Unknown => special("a device"),
    }?;
    Ok(Entry { path, kind })
}

fn text(path: &Path) -> String {
    shown(path.as_os_str().as_bytes())
}
