//! Relative paths and glob patterns that cannot leave their directory.

use std::fmt;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

/// A relative path in normal form: names separated by single slashes, none of which is `.` or `..`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "String")]
pub struct FilePath(Arc<str>);

/// An item of `files` or `outputs`: a [`FilePath`] that may contain glob characters, or `.` for the whole directory.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "String")]
pub struct FilePattern(Arc<str>);

/// Why text is not a [`FilePath`] or a [`FilePattern`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum InvalidPath {
    /// The path names no file.
    #[error("the path is empty")]
    Empty,
    /// The path starts with a slash.
    #[error("the path must be relative, not absolute")]
    Absolute,
    /// The path has the component `..`.
    #[error("the path must not contain `..`")]
    Parent,
    /// The path contains a NUL character.
    #[error("the path must not contain a NUL character")]
    Nul,
    /// The path or one of its names is too long.
    #[error("the path is longer than {} bytes, or has a name longer than 255 bytes", FilePath::MAX_BYTES)]
    TooLong,
}

impl FilePath {
    /// The maximum length of a path. It leaves room for the directory within the 4,096 bytes that Linux allows.
    pub const MAX_BYTES: usize = 2_048;

    /// Checks a path, and removes `.` components and redundant slashes.
    pub fn new(text: &str) -> Result<Self, InvalidPath> {
        let normal = normalize(text)?;
        if normal.is_empty() { Err(InvalidPath::Empty) } else { Ok(Self(normal.into())) }
    }

    /// The path's text.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Appends a relative path.
    pub fn join(&self, rest: &str) -> Result<Self, InvalidPath> {
        Self::new(&format!("{self}/{rest}"))
    }

    /// The part of this path below `ancestor`, which is empty if they are equal. `None` if it is not below `ancestor`.
    pub fn below(&self, ancestor: &Self) -> Option<&str> {
        let rest = self.0.strip_prefix(ancestor.as_str())?;
        if rest.is_empty() { Some(rest) } else { rest.strip_prefix('/') }
    }
}

impl FilePattern {
    /// The characters that make a pattern, or one of its names, a glob.
    pub const GLOB_CHARACTERS: [char; 4] = ['*', '?', '[', '{'];

    /// Checks a pattern, and removes `.` components and redundant slashes.
    pub fn new(text: &str) -> Result<Self, InvalidPath> {
        let normal = normalize(text)?;
        Ok(Self(if normal.is_empty() { ".".into() } else { normal.into() }))
    }

    /// The pattern's text.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Whether the pattern contains `*`, `?`, `[` or `{`.
    pub fn is_glob(&self) -> bool {
        self.0.contains(Self::GLOB_CHARACTERS)
    }
}

fn normalize(text: &str) -> Result<String, InvalidPath> {
    let names = || text.split('/').filter(|name| !matches!(*name, "" | "."));
    if text.is_empty() {
        Err(InvalidPath::Empty)
    } else if text.len() > FilePath::MAX_BYTES || names().any(|name| name.len() > 255) {
        Err(InvalidPath::TooLong)
    } else if text.starts_with('/') {
        Err(InvalidPath::Absolute)
    } else if text.contains('\0') {
        Err(InvalidPath::Nul)
    } else if names().any(|name| name == "..") {
        Err(InvalidPath::Parent)
    } else {
        Ok(names().collect::<Vec<_>>().join("/"))
    }
}

impl TryFrom<String> for FilePath {
    type Error = InvalidPath;

    fn try_from(text: String) -> Result<Self, InvalidPath> {
        Self::new(&text)
    }
}

impl TryFrom<String> for FilePattern {
    type Error = InvalidPath;

    fn try_from(text: String) -> Result<Self, InvalidPath> {
        Self::new(&text)
    }
}

impl fmt::Display for FilePath {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.0)
    }
}

impl fmt::Display for FilePattern {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_are_normalized() {
        for (text, normal) in [("a", "a"), ("./lib/", "lib"), ("a//b/./c", "a/b/c"), ("..a/b..", "..a/b..")] {
            assert_eq!(FilePath::new(text).expect(text).as_str(), normal);
        }
        assert_eq!(FilePattern::new("./").expect("the whole directory").as_str(), ".");
    }

    #[test]
    fn a_path_that_could_leave_its_directory_is_refused() {
        use InvalidPath::{Absolute, Empty, Nul, Parent, TooLong};
        let (long_name, long_path) = ("n".repeat(256), "d/".repeat(1_025));
        let cases = [("", Empty), (".", Empty), ("/etc", Absolute), ("a/../b", Parent), ("..", Parent), ("a\0", Nul)];
        for (text, error) in cases.into_iter().chain([(&*long_name, TooLong), (&*long_path, TooLong)]) {
            assert_eq!(FilePath::new(text), Err(error), "{text}");
        }
    }

    #[test]
    fn a_path_is_below_another_only_by_whole_names() {
        let path = |text| FilePath::new(text).expect(text);
        assert_eq!(path("out/a/b").below(&path("out")), Some("a/b"));
        assert_eq!(path("out").below(&path("out")), Some(""));
        assert_eq!(path("output").below(&path("out")), None);
    }
}
