//! Rewrites a parsed expression so that a hook runs before every operation whose cost depends on a value.

use std::mem;

use cel::IdedExpr;
use cel::common::ast::{CallExpr, ComprehensionExpr, EntryExpr, Expr, LiteralValue, operators};

use crate::meter::text_steps;
use crate::{SyntaxError, hooks};

/// The maximum depth of the tree, with macros expanded and hooks added.
/// Without optimization, the interpreter takes over 32 KiB of stack per level.
pub(crate) const MAX_DEPTH: u64 = 32;

/// The fixed cost of an operator, a function or a hook.
const CALL_STEPS: u64 = 3;

/// Returns the cost that no hook charges.
pub(crate) fn add_hooks(expression: &mut IdedExpr) -> Result<u64, SyntaxError> {
    visit(expression, 0)
}

fn visit(expression: &mut IdedExpr, parent_depth: u64) -> Result<u64, SyntaxError> {
    let depth = parent_depth + 1;
    if depth > MAX_DEPTH {
        return Err(SyntaxError::at_start(format!("operations are nested more than {MAX_DEPTH} deep")));
    }
    let unsupported = || Err(SyntaxError::at_start("message types are not supported"));
    // A name is looked up in every enclosing scope.
    let lookup_steps = |name: &str| text_steps(name) + depth / 4;
    let mut steps = CALL_STEPS;
    match &mut expression.expr {
        Expr::Literal(_) => return Ok(1),
        Expr::Ident(name) => return Ok(lookup_steps(name)),
        Expr::Select(select) => return Ok(1 + lookup_steps(&select.field) + visit(&mut select.operand, depth)?),
        Expr::Call(call) => steps += visit_call(call, depth)?,
        Expr::Comprehension(comprehension) => steps += visit_comprehension(comprehension, depth)?,
        Expr::List(list) => {
            for element in &mut list.elements {
                steps += visit(element, depth + 1)? + wrap(element, hooks::VALUE, None);
            }
        }
        Expr::Map(map) => {
            for entry in &mut map.entries {
                let EntryExpr::MapEntry(entry) = &mut entry.expr else { return unsupported() };
                steps += visit(&mut entry.key, depth + 1)? + wrap(&mut entry.key, hooks::KEY, None);
                steps += visit(&mut entry.value, depth + 1)? + wrap(&mut entry.value, hooks::VALUE, None);
            }
        }
        Expr::Struct(_) | Expr::Unspecified => return unsupported(),
    }
    Ok(steps)
}

fn visit_call(call: &mut CallExpr, depth: u64) -> Result<u64, SyntaxError> {
    let has_null = call.args.iter().any(|operand| matches!(operand.expr, Expr::Literal(LiteralValue::Null)));
    let accumulates = call.args.iter().any(|operand| matches!(&operand.expr, Expr::Ident(name) if name == "@result"));
    let hook = match call.func_name.as_str() {
        // The interpreter appends in place only if the expansion of a macro keeps its shape.
        _ if accumulates => None,
        operators::LOGICAL_AND
        | operators::LOGICAL_OR
        | operators::LOGICAL_NOT
        | operators::NOT_STRICTLY_FALSE
        | operators::NEGATE
        | operators::CONDITIONAL => None,
        operators::EQUALS | operators::NOT_EQUALS if has_null => None,
        operators::EQUALS
        | operators::NOT_EQUALS
        | operators::LESS
        | operators::LESS_EQUALS
        | operators::GREATER
        | operators::GREATER_EQUALS => Some(hooks::VALUE),
        operators::INDEX => Some(hooks::KEY),
        name => match hooks::replacement(name) {
            Some(replacement) => {
                call.func_name = replacement.into();
                None
            }
            None => Some(hooks::TEXT),
        },
    };
    let mut steps = 0;
    for (index, operand) in call.target.as_deref_mut().into_iter().chain(&mut call.args).enumerate() {
        steps += match hook.filter(|hook| *hook != hooks::KEY || index == 1) {
            Some(hook) => visit(operand, depth + 1)? + wrap(operand, hook, None),
            None => visit(operand, depth)?,
        };
    }
    Ok(steps)
}

fn visit_comprehension(comprehension: &mut ComprehensionExpr, depth: u64) -> Result<u64, SyntaxError> {
    let ComprehensionExpr { iter_range, iter_var, accu_init, loop_cond, loop_step, result, .. } = comprehension;
    let per_element = text_steps(iter_var) + visit(loop_cond, depth)? + visit(loop_step, depth)?;
    let once = visit(iter_range, depth + 1)? + visit(accu_init, depth)? + visit(result, depth)?;
    Ok(once + wrap(iter_range, hooks::RANGE, Some(LiteralValue::UInt(per_element.into()))))
}

/// Passes the value of `expression` through a hook. Returns the added fixed cost.
fn wrap(expression: &mut IdedExpr, hook: &str, argument: Option<LiteralValue>) -> u64 {
    if let (Expr::Literal(literal), hooks::VALUE | hooks::TEXT) = (&expression.expr, hook) {
        return if let LiteralValue::String(text) = literal { text_steps(text) } else { 1 };
    }
    let mut args = vec![mem::take(expression)];
    args.extend(argument.map(|literal| IdedExpr { id: 0, expr: Expr::Literal(literal) }));
    expression.expr = Expr::Call(CallExpr { func_name: hook.into(), target: None, args });
    CALL_STEPS
}
