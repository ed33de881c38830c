//! The `if` of a node: a subset of CEL with bounded cost, described in `docs/conditions.md`.
//!
//! ```text
//! text ─▶ tokens ─▶ names ─▶ cel's parser ─▶ instrument ─▶ Condition ─▶ Bound ─▶ cel's interpreter
//!         (limits)  (uses)                   (adds hooks)               (JSON)   (hooks count steps)
//! ```
//!
//! The `cel` crate limits neither the depth of an expression nor the size of the values that it copies, and it iterates
//! over maps in random order. This crate closes those gaps. `cel` is pinned exactly, because the hooks must cover every
//! operation of its interpreter whose cost depends on a value. Check that again when you upgrade it.

mod bound;
mod error;
mod hooks;
mod instrument;
mod json;
mod meter;
mod names;
mod path;
mod pattern;
mod review;
#[cfg(test)]
mod tests;
mod tokens;

use std::sync::Arc;

use cel::IdedExpr;
use cel::parser::PrattParser;

pub use bound::Bound;
pub use error::{EvaluationError, SyntaxError};
use path::Path;
use pattern::Patterns;
pub use review::{Comparison, Review, Type};
use tokens::Token;

/// The maximum length of a condition's text.
pub const MAX_CONDITION_BYTES: usize = 4096;

/// The maximum number of steps in one evaluation.
pub const MAX_COST: u64 = 1_000_000;

/// The maximum total size of the results and parameters that a condition names, and the maximum size of an item.
pub const MAX_INPUT_BYTES: usize = 1 << 20;

const RESULTS: &str = "results";
const PARAMS: &str = "params";
const ITEM: &str = "item";

/// A parsed condition.
#[derive(Debug)]
pub struct Condition {
    expression: IdedExpr,
    /// The cost that does not depend on values.
    fixed_steps: u64,
    paths: Vec<Path>,
    patterns: Arc<Patterns>,
    results: Vec<String>,
    params: Vec<String>,
}

impl Condition {
    /// Parses `text` and checks its variables, functions and patterns. Types are checked during evaluation.
    pub fn parse(text: &str) -> Result<Self, SyntaxError> {
        Self::parse_and(text, |_, _| ()).map(|(condition, ())| condition)
    }

    /// Like [`Self::parse`], but also finds what may be wrong with a valid condition.
    #[doc(hidden)]
    pub fn parse_with_review(text: &str) -> Result<(Self, Review), SyntaxError> {
        Self::parse_and(text, |tokens, expression| Review::of(text, tokens, expression))
    }

    /// `inspect` sees the expression before it has hooks.
    fn parse_and<T>(text: &str, inspect: impl FnOnce(&[Token], &IdedExpr) -> T) -> Result<(Self, T), SyntaxError> {
        let tokens = tokens::scan(text)?;
        let (paths, patterns) = names::check(text, &tokens)?;
        let mut expression = PrattParser::new().parse(text).map_err(|errors| SyntaxError::of_parser(text, &errors))?;
        let found = inspect(&tokens, &expression);
        let fixed_steps = instrument::add_hooks(&mut expression)?;
        let (results, params) = (path::names_in(RESULTS, &paths), path::names_in(PARAMS, &paths));
        Ok((Self { expression, fixed_steps, paths, patterns: Arc::new(patterns), results, params }, found))
    }

    /// The distinct nodes whose results it reads, in order of first use.
    pub fn results(&self) -> &[String] {
        &self.results
    }

    /// The distinct parameters that it reads, in order of first use.
    pub fn params(&self) -> &[String] {
        &self.params
    }

    /// Whether it reads the item of a `for_each`.
    pub fn uses_item(&self) -> bool {
        self.paths.iter().any(|path| path.variable == ITEM)
    }

    /// The line and column of the first use of `variable.name`, or `(1, 1)` if there is none. `item` ignores `name`.
    pub fn position_of(&self, variable: &str, name: &str) -> (u32, u32) {
        let is_use = |path: &&Path| path.variable == variable && (variable == ITEM || path.name() == Some(name));
        self.paths.iter().find(is_use).map_or((1, 1), |path| path.position)
    }

    /// Converts results and parameters, given as names with JSON text, for any number of evaluations.
    ///
    /// Entries that the condition does not name are ignored. The time is linear in the size of the others.
    pub fn bind(&self, results: &[(&str, &str)], params: &[(&str, &str)]) -> Result<Bound<'_>, EvaluationError> {
        Bound::new(self, results, params)
    }
}
