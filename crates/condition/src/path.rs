//! A variable followed by constant keys, such as `results.check.rows[0]`.

use cel::common::ast::LiteralValue;
use cel::common::value::{CowVal, Val};

use crate::tokens::Token;

#[derive(Debug)]
pub(crate) struct Path {
    pub(crate) variable: &'static str,
    pub(crate) keys: Vec<LiteralValue>,
    /// The path as written, without white space.
    pub(crate) text: String,
    /// The line and column of the variable.
    pub(crate) position: (u32, u32),
}

impl Path {
    /// Reads the longest path from the tokens after a variable.
    pub(crate) fn read(variable: &'static str, position: (u32, u32), mut rest: &[Token]) -> Self {
        let mut path = Self { variable, keys: Vec::new(), text: variable.into(), position };
        while let Some((key, length)) = leading_key(rest) {
            path.keys.push(key);
            path.text.extend(rest[..length].iter().map(|token| token.text));
            rest = &rest[length..];
        }
        path
    }

    /// The first key, which names a node or a parameter.
    pub(crate) fn name(&self) -> Option<&str> {
        if let LiteralValue::String(name) = self.keys.first()? { Some(name) } else { None }
    }

    /// The value at this path, given the value of its variable.
    pub(crate) fn select<'a>(&self, root: &'a dyn Val) -> Option<&'a dyn Val> {
        self.keys.iter().try_fold(root, |value, key| match value.as_indexer()?.get(&*key.to_val()).ok()? {
            CowVal::Borrowed(child) => Some(child),
            CowVal::Owned(_) => None,
        })
    }
}

/// The distinct names under a variable, in order of first use.
pub(crate) fn names_in(variable: &str, paths: &[Path]) -> Vec<String> {
    let mut names: Vec<String> = Vec::new();
    for name in paths.iter().filter(|path| path.variable == variable).filter_map(Path::name) {
        if !names.iter().any(|known| known == name) {
            names.push(name.into());
        }
    }
    names
}

/// A leading `.name`, `["name"]` or `[0]`, with its number of tokens.
fn leading_key(tokens: &[Token]) -> Option<(LiteralValue, usize)> {
    match tokens {
        [_, _, Token { text: "(", .. }, ..] => None,
        [Token { text: ".", .. }, field, ..] if field.is_word() => {
            Some((LiteralValue::String(field.text.to_owned().into()), 2))
        }
        [Token { text: "[", .. }, key, Token { text: "]", .. }, ..] => {
            Some((key.literal().filter(|key| matches!(key, LiteralValue::String(_) | LiteralValue::Int(_)))?, 3))
        }
        _ => None,
    }
}
