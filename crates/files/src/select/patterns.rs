//! Matches patterns one name at a time, so that a walk enters only the directories that can contain a match.

use std::ffi::{OsStr, OsString};

use antfarm_model::FilePattern;
use globset::{GlobBuilder, GlobMatcher};

use super::SelectError;

/// Each pattern as the list of its names.
pub(super) struct Patterns<'p>(Vec<Vec<Name<'p>>>);

enum Name<'p> {
    Literal(&'p str),
    /// It also matches its own text, so that `[id].js` finds the file of that name.
    Glob(&'p str, GlobMatcher),
    /// `**`, which matches any number of names.
    Any,
}

/// How far a path has matched one pattern. With `**`, a path can have several positions in the same pattern.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Position {
    pub(super) pattern: usize,
    matched_names: usize,
}

impl<'p> Patterns<'p> {
    pub(super) fn new(patterns: &'p [FilePattern]) -> Result<Self, SelectError> {
        let compile = |pattern: &'p FilePattern| {
            let names = pattern.as_str().split('/').filter(|name| *name != ".").map(Name::new);
            let mut names =
                names.collect::<Result<Vec<_>, _>>().map_err(|error| SelectError::Glob(pattern.clone(), error))?;
            names.dedup_by(|a, b| matches!((a, b), (Name::Any, Name::Any)));
            Ok(names)
        };
        patterns.iter().map(compile).collect::<Result<_, _>>().map(Self)
    }

    /// The positions of the root.
    pub(super) fn start(&self) -> Vec<Position> {
        self.closure((0..self.0.len()).map(|pattern| Position { pattern, matched_names: 0 }))
    }

    /// The positions of the child `name` of a directory that has `positions`.
    pub(super) fn advance(&self, positions: &[Position], name: &OsStr) -> Vec<Position> {
        self.closure(positions.iter().filter_map(|at| match self.next_name(*at)? {
            Name::Literal(text) => (name == *text).then(|| at.next()),
            Name::Glob(text, glob) => (name == *text || glob.is_match(name)).then(|| at.next()),
            Name::Any => Some(*at),
        }))
    }

    /// The only names that can advance these positions, or `None` if one of them is before a glob.
    pub(super) fn literals(&self, positions: &[Position]) -> Option<Vec<OsString>> {
        let names = positions.iter().filter_map(|at| self.next_name(*at));
        names.map(|name| if let Name::Literal(text) = name { Some(text.into()) } else { None }).collect()
    }

    pub(super) fn is_match(&self, at: Position) -> bool {
        self.next_name(at).is_none()
    }

    /// Whether this is the end of a pattern that has no glob.
    pub(super) fn is_literal_match(&self, at: Position) -> bool {
        self.is_match(at) && self.0[at.pattern].iter().all(|name| matches!(name, Name::Literal(_)))
    }

    /// Whether the position is directly before or after `**`.
    pub(super) fn is_searching(&self, at: Position) -> bool {
        let around = self.0[at.pattern].iter().take(at.matched_names + 1).skip(at.matched_names.saturating_sub(1));
        around.into_iter().any(|name| matches!(name, Name::Any))
    }

    fn next_name(&self, at: Position) -> Option<&Name<'p>> {
        self.0[at.pattern].get(at.matched_names)
    }

    /// Adds the positions at which `**` matches no name.
    fn closure(&self, positions: impl Iterator<Item = Position>) -> Vec<Position> {
        let skipping = |at: Position| matches!(self.next_name(at), Some(Name::Any)).then(|| at.next());
        let mut all: Vec<Position> = positions.flat_map(|at| [Some(at), skipping(at)]).flatten().collect();
        all.sort_unstable();
        all.dedup();
        all
    }
}

impl<'p> Name<'p> {
    fn new(text: &'p str) -> Result<Self, globset::Error> {
        Ok(if text == "**" {
            Self::Any
        } else if text.contains(FilePattern::GLOB_CHARACTERS) {
            let glob = GlobBuilder::new(text).backslash_escape(false).empty_alternates(true).build()?;
            Self::Glob(text, glob.compile_matcher())
        } else {
            Self::Literal(text)
        })
    }
}

impl Position {
    fn next(self) -> Self {
        Self { matched_names: self.matched_names + 1, ..self }
    }
}
