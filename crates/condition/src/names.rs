//! Checks the names in a condition. This works on tokens, because the parser's tree has no positions.

use cel::common::ast::LiteralValue;
use cel::parser::pratt_parser::TokenKind;

use crate::error::{excerpt, position};
use crate::path::Path;
use crate::pattern::Patterns;
use crate::tokens::Token;
use crate::{ITEM, PARAMS, RESULTS, SyntaxError};

/// Functions, which all take one argument.
const FUNCTIONS: [&str; 7] = ["has", "size", "int", "double", "string", "bool", "type"];

/// Methods, each with its number of arguments.
const METHODS: [(&str, usize); 8] = [
    ("size", 0),
    ("contains", 1),
    ("startsWith", 1),
    ("endsWith", 1),
    ("matches", 1),
    ("lowerAscii", 0),
    ("upperAscii", 0),
    ("trim", 0),
];

/// Methods whose first argument declares a variable.
const MACROS: [&str; 5] = ["all", "exists", "exists_one", "filter", "map"];

/// The values of `type(x)`.
const TYPES: [&str; 8] = ["bool", "int", "uint", "double", "string", "list", "map", "null_type"];

/// Returns the distinct paths, in order of first use, and the compiled patterns.
pub(crate) fn check(text: &str, tokens: &[Token]) -> Result<(Vec<Path>, Patterns), SyntaxError> {
    let mut names = Names { text, paths: Vec::new(), patterns: Patterns::default() };
    // For each open bracket, the variable that it declares.
    let mut scopes: Vec<Option<&str>> = Vec::new();
    let mut declared = None;
    for (index, &token) in tokens.iter().enumerate() {
        let rest = &tokens[index + 1..];
        let is_member = index > 0 && tokens[index - 1].text == ".";
        if token.opens() {
            scopes.push(declared.take());
        } else if token.closes() {
            scopes.pop();
        } else if token.is_word() && rest.first().is_some_and(|next| next.text == "(") {
            declared = names.call(token, is_member, &rest[1..])?;
        } else if token.is_word() && !is_member && !scopes.contains(&Some(token.text)) {
            // Without a call of `type`, a type's name is more likely a string that lacks its quotes.
            let calls_type = || tokens.windows(2).any(|pair| pair[0].text == "type" && pair[1].text == "(");
            if !(TYPES.contains(&token.text) && calls_type()) {
                names.variable(token, rest)?;
            }
        }
    }
    Ok((names.paths, names.patterns))
}

struct Names<'a> {
    text: &'a str,
    paths: Vec<Path>,
    patterns: Patterns,
}

impl<'a> Names<'a> {
    fn variable(&mut self, token: Token, rest: &[Token]) -> Result<(), SyntaxError> {
        let Some(variable) = [RESULTS, PARAMS, ITEM].into_iter().find(|name| *name == token.text) else {
            let advice = if self.text[..token.offset].ends_with('-') {
                r#"write a field with a hyphen as `["a-b"]`"#
            } else {
                "use `results.NODE`, `params.NAME` or `item`, and put strings in quotes"
            };
            return Err(self.error(token, format!("unknown variable `{}`; {advice}", excerpt(token.text))));
        };
        let path = Path::read(variable, position(self.text, token.offset), rest);
        if variable != ITEM {
            let after_dot = self.text[token.offset + variable.len()..].strip_prefix('.').unwrap_or_default();
            let name = after_dot.split(|c: char| !c.is_ascii_alphanumeric() && c != '_' && c != '-').next();
            if let Some(name) = name.filter(|name| name.trim_end_matches('-').contains('-')).map(excerpt) {
                let message = format!(r#"write `{variable}["{name}"]`, or put spaces around `-` to subtract"#);
                return Err(self.error(token, message));
            } else if path.name().is_none() {
                let message =
                    format!(r#"`{variable}` needs a constant name: `{variable}.NAME` or `{variable}["NAME"]`"#);
                return Err(self.error(token, message));
            }
        }
        if !self.paths.iter().any(|known| known.variable == variable && known.keys == path.keys) {
            self.paths.push(path);
        }
        Ok(())
    }

    /// Checks a call, given the tokens after its parenthesis. Returns the variable that it declares.
    fn call(&mut self, token: Token, is_member: bool, rest: &[Token<'a>]) -> Result<Option<&'a str>, SyntaxError> {
        let (name, count) = (token.text, argument_count(rest));
        let is_listed =
            if is_member { METHODS.contains(&(name, count)) } else { FUNCTIONS.contains(&name) && count == 1 };
        let usage = if MACROS.contains(&name) {
            if let [variable, Token { text: ",", .. }, ..] = rest
                && is_member
                && variable.is_word()
                && (count == 2 || (name, count) == ("map", 3))
            {
                return Ok(Some(variable.text));
            }
            format!("LIST.{name}(x, EXPRESSION)")
        } else if is_member && name == "matches" {
            return self.pattern(token, rest).map(|()| None);
        } else if is_listed {
            return Ok(None);
        } else if FUNCTIONS.contains(&name) {
            format!("{name}(VALUE)")
        } else if let Some((_, count)) = METHODS.iter().find(|(method, _)| *method == name) {
            format!("TEXT.{name}({})", "TEXT".repeat(*count))
        } else {
            let methods = METHODS.iter().map(|(name, _)| *name).filter(|name| !FUNCTIONS.contains(name));
            let known = FUNCTIONS.into_iter().chain(methods).chain(MACROS).collect::<Vec<_>>().join(", ");
            return Err(self.error(token, format!("unknown function `{}`; the functions are {known}", excerpt(name))));
        };
        Err(self.error(token, format!("call `{name}` as `{usage}`")))
    }

    fn pattern(&mut self, call: Token, rest: &[Token]) -> Result<(), SyntaxError> {
        let [token @ Token { kind: TokenKind::TokString, .. }, Token { text: ")", .. }, ..] = rest else {
            return Err(self.error(call, "`matches` takes one pattern in quotes".into()));
        };
        // The parser reports an invalid string.
        let Some(LiteralValue::String(pattern)) = token.literal() else { return Ok(()) };
        self.patterns.add(&pattern).map_err(|error| self.error(*token, error.to_string()))
    }

    fn error(&self, token: Token, message: String) -> SyntaxError {
        SyntaxError::at(self.text, token.offset, message)
    }
}

/// Counts a call's arguments, given the tokens after its parenthesis.
fn argument_count(rest: &[Token]) -> usize {
    let (mut nesting, mut count) = (0, 0);
    for token in rest {
        if nesting == 0 && token.closes() {
            break;
        }
        count = count.max(1) + usize::from(nesting == 0 && token.text == ",");
        nesting += i32::from(token.opens()) - i32::from(token.closes());
    }
    count
}
