//! The glob syntax of `files` and `outputs`, as far as it can be checked without the files.
//!
//! Each name between slashes is matched separately, and may use `*`, `?`, `[a-z]` and `{a,b}`. The name `**` matches
//! any number of directories. A backslash is an ordinary character; `[*]` matches a star.

use super::{FilePath, FilePattern};

/// Why a [`FilePattern`] is not a valid glob.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum InvalidGlob {
    #[error("`[` has no `]` in the same name; write `[[]` for the character itself")]
    UnclosedClass,
    #[error("the range {0:?} to {1:?} is in the wrong order")]
    Range(char, char),
    #[error("`{{` has no `}}` in the same name; list alternatives that contain `/` separately")]
    UnclosedBrace,
    #[error("`}}` has no `{{` before it")]
    UnopenedBrace,
    #[error("braces cannot be nested; if this is a parameter, declare it under params")]
    NestedBraces,
}

impl FilePattern {
    /// Checks the pattern's glob syntax.
    pub(crate) fn check_glob(&self) -> Result<(), InvalidGlob> {
        self.as_str().split('/').filter(|name| name.contains(Self::GLOB_CHARACTERS)).try_for_each(check_name)
    }

    /// Whether the pattern may select `path`, or something below it. `false` means that it certainly does not.
    pub(crate) fn may_select(&self, path: &FilePath) -> bool {
        let names = self.as_str().split('/').take_while(|name| !matches!(*name, "." | "**"));
        names.zip(path.as_str().split('/')).all(|(glob, name)| may_match(glob, name))
    }

    /// Whether the pattern matches `path` or a directory above it. It is meant for warnings: a name with braces matches
    /// nothing, and the text between two wildcards matches anything.
    #[doc(hidden)]
    pub fn selects(&self, path: &FilePath) -> bool {
        selects(self.as_str(), path.as_str())
    }
}

/// Like [`FilePattern::selects`], for text that is not validated.
pub(crate) fn selects(pattern: &str, path: &str) -> bool {
    let is_name = |name: &&str| !matches!(*name, "" | ".");
    let names: Vec<&str> = path.split('/').filter(is_name).collect();
    // For each number of leading names, whether the pattern so far matches exactly those.
    let mut matched: Vec<bool> = (0..=names.len()).map(|count| count == 0).collect();
    for glob in pattern.split('/').filter(is_name) {
        if glob == "**" {
            (1..matched.len()).for_each(|count| matched[count] |= matched[count - 1]);
        } else {
            let next = names.iter().zip(&matched).map(|(name, is)| *is && !glob.contains('{') && may_match(glob, name));
            matched = [false].into_iter().chain(next).collect();
        }
    }
    matched.contains(&true)
}

/// Compares only the text before the first wildcard and after the last.
fn may_match(glob: &str, name: &str) -> bool {
    let Some(first) = glob.find(FilePattern::GLOB_CHARACTERS) else { return glob == name };
    let last = glob.rfind(['*', '?', '[', ']', '{', '}']).unwrap_or(first);
    name.strip_prefix(&glob[..first]).is_some_and(|rest| rest.ends_with(&glob[last + 1..]))
}

fn check_name(mut rest: &str) -> Result<(), InvalidGlob> {
    let mut in_braces = false;
    while let Some(at) = rest.find(['[', '{', '}']) {
        let character = rest.as_bytes()[at];
        rest = &rest[at + 1..];
        match (character, in_braces) {
            (b'[', _) => rest = after_class(rest)?,
            (b'{', true) => return Err(InvalidGlob::NestedBraces),
            (b'}', false) => return Err(InvalidGlob::UnopenedBrace),
            _ => in_braces = !in_braces,
        }
    }
    if in_braces { Err(InvalidGlob::UnclosedBrace) } else { Ok(()) }
}

/// Checks the class whose `[` precedes `text`, and returns the text after its `]`.
fn after_class(text: &str) -> Result<&str, InvalidGlob> {
    let mut characters = text.strip_prefix(['!', '^']).unwrap_or(text).chars();
    // The first character is a member even if it is `]` or `-`.
    let mut start = characters.next().ok_or(InvalidGlob::UnclosedClass)?;
    let mut in_range = false;
    loop {
        match characters.next().ok_or(InvalidGlob::UnclosedClass)? {
            ']' => return Ok(characters.as_str()),
            end if in_range && end < start => return Err(InvalidGlob::Range(start, end)),
            _ if in_range => in_range = false,
            '-' => in_range = true,
            member => start = member,
        }
    }
}
