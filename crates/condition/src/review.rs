//! Finds the parts of a valid condition that probably do not mean what they say.

use std::fmt;

use cel::IdedExpr;
use cel::common::ast::{CallExpr, Expr, LiteralValue, operators};

use crate::instrument::MAX_DEPTH;
use crate::tokens::Token;
use crate::{ITEM, PARAMS, RESULTS};

const COMPARISONS: [&str; 6] = [
    operators::EQUALS,
    operators::NOT_EQUALS,
    operators::LESS,
    operators::LESS_EQUALS,
    operators::GREATER,
    operators::GREATER_EQUALS,
];

const ARITHMETIC: [&str; 5] =
    [operators::ADD, operators::SUBSTRACT, operators::MULTIPLY, operators::DIVIDE, operators::NEGATE];

const SWALLOWED: &str =
    "a comment hides the && or || after it; YAML joins the lines of a condition unless it starts with |";

const TRUNCATED: &str = "dividing two integers drops the fraction; write double(a) / b, or int(a / b) if that is meant";

/// What can be said about a condition without knowing its inputs.
#[derive(Debug, Clone, Default)]
pub struct Review {
    /// A likely mistake.
    pub warning: Option<&'static str>,
    /// The comparisons whose types a caller may be able to check.
    pub comparisons: Vec<Comparison>,
}

/// A comparison of a whole result, parameter or item with a literal.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Comparison {
    /// `results`, `params` or `item`.
    pub variable: &'static str,
    /// The node or parameter; empty for the item.
    pub name: String,
    /// The literal's type.
    pub literal: Type,
}

/// The type of a value. Values of different types are never equal.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Type {
    /// `null`.
    Null,
    /// `true` or `false`.
    Bool,
    /// An integer or a double.
    Number,
    /// A string.
    String,
    /// A list.
    List,
}

impl Review {
    /// Reviews an expression that has no hooks yet.
    pub(crate) fn of(text: &str, tokens: &[Token], expression: &IdedExpr) -> Self {
        let mut walk = Walk::default();
        walk.visit(&expression.expr, 0, true);
        let truncates = walk.has_ratio || (walk.has_quotient && walk.has_double);
        let warning = has_swallowing_comment(text, tokens).then_some(SWALLOWED).or(truncates.then_some(TRUNCATED));
        Self { warning, comparisons: walk.comparisons }
    }
}

/// An operator at the start of a comment shows a line that was switched off on purpose.
fn has_swallowing_comment(text: &str, tokens: &[Token]) -> bool {
    let ends = tokens.iter().skip(1).map(|next| next.offset).chain([text.len()]);
    let gaps = tokens.iter().zip(ends).filter_map(|(token, end)| text.get(token.offset + token.text.len()..end));
    let mut comments = gaps.flat_map(str::lines).map(|line| line.trim_start_matches([' ', '\t', '/', '&', '|']));
    comments.any(|comment| comment.contains("&&") || comment.contains("||"))
}

#[derive(Default)]
struct Walk {
    comparisons: Vec<Comparison>,
    /// Whether two operands that may be integers are divided.
    has_quotient: bool,
    /// Whether the divisor of such a division is not a literal.
    has_ratio: bool,
    has_double: bool,
}

impl Walk {
    /// `sees_inputs` is false where a macro's variable hides one of the inputs.
    fn visit(&mut self, expression: &Expr, depth: u64, sees_inputs: bool) {
        let (parts, sees_inputs): (Vec<&IdedExpr>, bool) = match expression {
            _ if depth > MAX_DEPTH => return,
            Expr::Call(call) => (self.call(call, sees_inputs), sees_inputs),
            Expr::Select(select) => (vec![&select.operand], sees_inputs),
            Expr::Comprehension(it) => {
                (vec![&it.iter_range, &it.loop_step], sees_inputs && input_named(&it.iter_var).is_none())
            }
            Expr::Literal(literal) => return self.has_double |= matches!(literal, LiteralValue::Double(_)),
            Expr::Ident(_) | Expr::List(_) | Expr::Map(_) | Expr::Struct(_) | Expr::Unspecified => return,
        };
        for part in parts {
            self.visit(&part.expr, depth + 1, sees_inputs);
        }
    }

    /// Returns the operands that are left to visit.
    fn call<'e>(&mut self, call: &'e CallExpr, sees_inputs: bool) -> Vec<&'e IdedExpr> {
        match (call.func_name.as_str(), call.args.as_slice()) {
            ("int", _) => return Vec::new(),
            (operators::DIVIDE, [left, right]) if !is_double(&left.expr, 0) && !is_double(&right.expr, 0) => {
                self.has_quotient = true;
                self.has_ratio |= !matches!(right.expr, Expr::Literal(_));
            }
            (operators::IN, [value, IdedExpr { expr: Expr::List(list), .. }]) if sees_inputs => {
                let mut types = list.elements.iter().map(|element| literal_type(&element.expr));
                let common = types.next().flatten().filter(|first| types.all(|other| other == Some(*first)));
                self.compare(&value.expr, common);
            }
            (name, [left, right]) if sees_inputs && COMPARISONS.contains(&name) => {
                self.compare(&left.expr, literal_type(&right.expr));
                self.compare(&right.expr, literal_type(&left.expr));
            }
            _ => {}
        }
        call.target.as_deref().into_iter().chain(&call.args).collect()
    }

    fn compare(&mut self, value: &Expr, literal: Option<Type>) {
        if let (Some((variable, name)), Some(literal)) = (whole_input(value), literal) {
            self.comparisons.push(Comparison { variable, name: name.to_owned(), literal });
        }
    }
}

fn input_named(name: &str) -> Option<&'static str> {
    [RESULTS, PARAMS, ITEM].into_iter().find(|input| *input == name)
}

/// The variable and the name, if the expression is `item`, `results.NAME` or `params.NAME`.
fn whole_input(expression: &Expr) -> Option<(&'static str, &str)> {
    let (operand, name): (&Expr, &str) = if let Expr::Select(select) = expression {
        (&select.operand.expr, (!select.test).then_some(&select.field)?)
    } else if let Expr::Call(CallExpr { func_name, args, .. }) = expression
        && func_name == operators::INDEX
        && let [operand, IdedExpr { expr: Expr::Literal(LiteralValue::String(name)), .. }] = args.as_slice()
    {
        (&operand.expr, name)
    } else {
        (expression, "")
    };
    let Expr::Ident(variable) = operand else { return None };
    input_named(variable).filter(|variable| (*variable == ITEM) == name.is_empty()).map(|variable| (variable, name))
}

fn literal_type(expression: &Expr) -> Option<Type> {
    let Expr::Literal(literal) = expression else { return matches!(expression, Expr::List(_)).then_some(Type::List) };
    match literal {
        LiteralValue::Null => Some(Type::Null),
        LiteralValue::Boolean(_) => Some(Type::Bool),
        LiteralValue::Int(_) | LiteralValue::UInt(_) | LiteralValue::Double(_) => Some(Type::Number),
        LiteralValue::String(_) => Some(Type::String),
        LiteralValue::Bytes(_) => None,
    }
}

/// Whether the value is a double, whatever the inputs are.
fn is_double(expression: &Expr, depth: u64) -> bool {
    let Expr::Call(CallExpr { func_name, args, .. }) = expression else {
        return matches!(expression, Expr::Literal(LiteralValue::Double(_)));
    };
    let is_arithmetic = depth < MAX_DEPTH && ARITHMETIC.contains(&func_name.as_str());
    func_name == "double" || (is_arithmetic && args.iter().any(|operand| is_double(&operand.expr, depth + 1)))
}

impl fmt::Display for Type {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Null => "null",
            Self::Bool => "a boolean",
            Self::Number => "a number",
            Self::String => "a string",
            Self::List => "a list",
        })
    }
}
