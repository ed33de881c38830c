//! Splits a condition into tokens, refusing text that the recursive parser must not see.

use cel::common::ast::{Expr, LiteralValue};
use cel::parser::PrattParser;
use cel::parser::pratt_parser::{Lexer, TokenKind, get_binary_op_info};

use crate::error::excerpt;
use crate::{MAX_CONDITION_BYTES, SyntaxError};

/// The maximum nesting of brackets.
const MAX_NESTING: usize = 16;

/// The maximum number of operators, dots and opening brackets. Each can deepen the tree, which the parser clones.
const MAX_OPERATORS: usize = 256;

/// A token other than white space or a comment.
#[derive(Clone, Copy)]
pub(crate) struct Token<'a> {
    pub(crate) kind: TokenKind,
    pub(crate) text: &'a str,
    pub(crate) offset: usize,
}

pub(crate) fn scan(text: &str) -> Result<Vec<Token<'_>>, SyntaxError> {
    if text.len() > MAX_CONDITION_BYTES {
        let message = format!("the condition has {} bytes; the limit is {MAX_CONDITION_BYTES}", text.len());
        return Err(SyntaxError::at_start(message));
    }
    let mut lexer = Lexer::new(text);
    let mut tokens: Vec<Token> = Vec::new();
    let (mut nesting, mut operators) = (0_usize, 0);
    loop {
        let next = lexer.lex();
        if next.kind == TokenKind::TokEnd {
            return if tokens.is_empty() { Err(SyntaxError::at_start("the condition is empty")) } else { Ok(tokens) };
        } else if matches!(next.kind, TokenKind::TokWhitespace | TokenKind::TokComment) {
            continue;
        }
        // An invalid token can end inside a character. It is the last one read.
        let end = text.ceil_char_boundary(next.end);
        let token = Token { kind: next.kind, text: &text[next.start..end], offset: next.start };
        nesting = (nesting + usize::from(token.opens())).saturating_sub(usize::from(token.closes()));
        operators += usize::from(token.deepens_tree());
        let message = if let Some(advice) = advice(token, tokens.last(), &text[end..]) {
            advice.to_owned()
        } else if let Some(error) = lexer.get_error() {
            format!("{}: `{}`", error.message, excerpt(token.text))
        } else if nesting > MAX_NESTING {
            format!("brackets are nested more than {MAX_NESTING} deep")
        } else if operators > MAX_OPERATORS {
            format!("the condition has more than {MAX_OPERATORS} operators")
        } else {
            tokens.push(token);
            continue;
        };
        return Err(SyntaxError::at(text, token.offset, message));
    }
}

/// What to write in place of a token that belongs to another language, or to an unsupported part of CEL.
fn advice(token: Token, previous: Option<&Token>, rest: &str) -> Option<&'static str> {
    let previous_text = previous.map_or("", |previous| previous.text);
    Some(match token.text {
        _ if token.kind == TokenKind::TokBytes => "bytes are not supported; use a string",
        "?" | "." if matches!((previous_text, token.text), (".", "?") | ("?", ".")) => {
            "optional fields are not supported; test with `has(a.b)`"
        }
        _ if previous_text == "." => return None,
        "$" | "{" if rest.starts_with('{') => {
            "write the expression without `${{ }}` or `{{ }}`, and a parameter as `params.NAME`"
        }
        "{" if previous.is_some_and(Token::is_word) => "unexpected `{` after a name",
        "." if !previous.is_some_and(Token::ends_operand) => "expected a value before `.`",
        "=" if rest.starts_with('~') => r#"write `TEXT.matches("PATTERN")` instead of `=~`"#,
        "=" => "compare with `==`, `!=`, `<=` or `>=`",
        "and" | "AND" | "&" => "write `&&` for \"and\"",
        "or" | "OR" | "|" => "write `||` for \"or\"",
        "not" | "NOT" => "write `!` for \"not\", as in `!(a in b)`",
        "True" | "TRUE" | "False" | "FALSE" => "write `true` and `false` in lower case",
        "None" | "NULL" | "nil" => "write `null`",
        _ => return None,
    })
}

impl Token<'_> {
    pub(crate) fn is_word(&self) -> bool {
        matches!(self.kind, TokenKind::TokIdent | TokenKind::TokReservedWord)
    }

    pub(crate) fn opens(&self) -> bool {
        matches!(self.text, "(" | "[" | "{")
    }

    pub(crate) fn closes(&self) -> bool {
        matches!(self.text, ")" | "]" | "}")
    }

    /// The value, if the token is a valid literal.
    pub(crate) fn literal(&self) -> Option<LiteralValue> {
        if let Expr::Literal(value) = PrattParser::new().parse(self.text).ok()?.expr { Some(value) } else { None }
    }

    fn ends_operand(&self) -> bool {
        self.is_word() || self.closes() || self.kind == TokenKind::TokString || self.literal().is_some()
    }

    fn deepens_tree(&self) -> bool {
        self.opens() || matches!(self.text, "." | "?" | "!") || get_binary_op_info(self.kind).precedence > 0
    }
}
