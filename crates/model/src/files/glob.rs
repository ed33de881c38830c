//! Checks and matches the globs of `files` and `outputs`, without reading a directory.
//!
//! Each name between slashes is matched separately, and may use `*`, `?`, `[a-z]` and `{a,b}`. The name `**` matches
//! any number of directories. A backslash is an ordinary character; `[*]` matches a star.

use std::ops::RangeInclusive;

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

    /// Whether the pattern matches `path` or a directory above it. The `files` crate selects the same paths on disk,
    /// and its tests compare the two.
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
            let next = names.iter().zip(&matched).map(|(name, is)| *is && matches(glob, name));
            matched = [false].into_iter().chain(next).collect();
        }
    }
    matched.contains(&true)
}

/// Whether a name is the glob's own text or matches it. As in `globset`, `?` and a class stand for one byte.
fn matches(glob: &str, name: &str) -> bool {
    glob == name || (may_match(glob, name) && match_ends(glob, name.as_bytes()).is_some_and(|ends| ends[name.len()]))
}

/// For each length, whether the glob matches that many leading bytes of `name`. `None` if the glob is invalid.
fn match_ends(mut glob: &str, name: &[u8]) -> Option<Vec<bool>> {
    let mut ends: Vec<bool> = (0..=name.len()).map(|length| length == 0).collect();
    let take_byte = |ends: &mut [bool], is_member: &dyn Fn(u8) -> bool| {
        (0..name.len()).rev().for_each(|at| ends[at + 1] = ends[at] && is_member(name[at]));
        ends[0] = false;
    };
    // Inside braces: the ends before them, and those of the alternatives so far.
    let mut braces: Option<(Vec<bool>, Vec<bool>)> = None;
    while let Some(character) = glob.chars().next() {
        let text;
        (text, glob) = glob.split_at(character.len_utf8());
        match (character, &mut braces) {
            ('*', _) => (1..ends.len()).for_each(|at| ends[at] |= ends[at - 1]),
            ('?', _) => take_byte(&mut ends, &|_| true),
            ('[', _) => {
                let (is_negated, mut members) = (glob.starts_with(['!', '^']), Vec::new());
                glob = after_class(glob, &mut |range| members.push(range)).ok()?;
                take_byte(&mut ends, &|byte| members.iter().any(|range| has_byte(range, byte)) != is_negated);
            }
            ('{', None) => braces = Some((ends.clone(), vec![false; ends.len()])),
            ('{', Some(_)) | ('}', None) => return None,
            (',' | '}', Some((before, all))) => {
                all.iter_mut().zip(&ends).for_each(|(all, one)| *all |= one);
                ends.clone_from(if character == ',' { before } else { all });
                braces.take_if(|_| character == '}');
            }
            _ => text.bytes().for_each(|own| take_byte(&mut ends, &|byte| byte == own)),
        }
    }
    braces.is_none().then_some(ends)
}

/// Like `globset`, reads a range as the bytes of its two ends, with the `-` between the two that it separates.
fn has_byte(range: &RangeInclusive<char>, byte: u8) -> bool {
    let (mut first, mut last) = ([0; 4], [0; 4]);
    let (first, last) =
        (range.start().encode_utf8(&mut first).as_bytes(), range.end().encode_utf8(&mut last).as_bytes());
    let is_between = range.start() != range.end() && (first[first.len() - 1]..=last[0]).contains(&byte);
    is_between || first.contains(&byte) || last.contains(&byte)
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
            (b'[', _) => rest = after_class(rest, &mut |_| ())?,
            (b'{', true) => return Err(InvalidGlob::NestedBraces),
            (b'}', false) => return Err(InvalidGlob::UnopenedBrace),
            _ => in_braces = !in_braces,
        }
    }
    if in_braces { Err(InvalidGlob::UnclosedBrace) } else { Ok(()) }
}

/// Checks the class whose `[` precedes `text`, visits its members, and returns the text after its `]`.
fn after_class<'t>(text: &'t str, visit: &mut dyn FnMut(RangeInclusive<char>)) -> Result<&'t str, InvalidGlob> {
    let mut characters = text.strip_prefix(['!', '^']).unwrap_or(text).chars();
    // The first character is a member even if it is `]` or `-`.
    let mut start = characters.next().ok_or(InvalidGlob::UnclosedClass)?;
    visit(start..=start);
    let mut in_range = false;
    loop {
        match characters.next().ok_or(InvalidGlob::UnclosedClass)? {
            ']' => {
                if in_range {
                    visit('-'..='-');
                }
                return Ok(characters.as_str());
            }
            end if in_range && end < start => return Err(InvalidGlob::Range(start, end)),
            end if in_range => {
                visit(start..=end);
                in_range = false;
            }
            '-' => in_range = true,
            member => {
                visit(member..=member);
                start = member;
            }
        }
    }
}
