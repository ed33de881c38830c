//! The functions that `instrument` inserts. Users cannot write a name that starts with `@`.

use std::mem;
use std::sync::Arc;

use cel::common::ast::operators;
use cel::common::types::{CelBool, CelDouble, CelInt, CelList, CelMap, CelString, CelUInt, Kind};
use cel::common::value::{CowVal, Val};
use cel::{Context, ExecutionError, FunctionContext};

use crate::meter::{Meter, text_steps, value_steps};
use crate::pattern::Patterns;

/// Wraps a value that is copied or compared.
pub(crate) const VALUE: &str = "@value";
/// Wraps an argument of a function. Functions read strings, but never the parts of a list or map.
pub(crate) const TEXT: &str = "@text";
/// Wraps a key or an index.
pub(crate) const KEY: &str = "@key";
/// Wraps the list or map of a macro. The second argument is the fixed cost per element.
pub(crate) const RANGE: &str = "@range";

/// Operations that a hook performs in place of the library.
const REPLACEMENTS: [(&str, &str, Hook); 7] = [
    (operators::ADD, "@+", arithmetic),
    (operators::SUBSTRACT, "@-", arithmetic),
    (operators::MULTIPLY, "@*", arithmetic),
    (operators::DIVIDE, "@/", arithmetic),
    (operators::MODULO, "@%", arithmetic),
    (operators::IN, "@@in", membership),
    ("matches", "@matches", matches),
];

type Outcome<'b, 'v> = Result<CowVal<'b, 'v>, ExecutionError>;
type Hook = for<'b, 'v> fn(&Call, Vec<CowVal<'b, 'v>>) -> Outcome<'b, 'v>;
type Function = Box<dyn for<'b, 'v> Fn(&mut FunctionContext<'b, 'v>) -> Outcome<'b, 'v> + Send + Sync>;

/// What a hook needs besides its operands.
struct Call {
    name: &'static str,
    meter: Arc<Meter>,
    patterns: Arc<Patterns>,
}

/// The hook that replaces an operation, if there is one.
pub(crate) fn replacement(operation: &str) -> Option<&'static str> {
    REPLACEMENTS.iter().find(|(replaced, ..)| *replaced == operation).map(|(_, name, _)| *name)
}

pub(crate) fn install(context: &mut Context, meter: &Arc<Meter>, patterns: &Arc<Patterns>) {
    let wrappers: [(&str, Hook); 4] = [(VALUE, value), (TEXT, text), (KEY, key), (RANGE, range)];
    for (name, hook) in wrappers.into_iter().chain(REPLACEMENTS.map(|(_, name, hook)| (name, hook))) {
        let call = Call { name, meter: meter.clone(), patterns: patterns.clone() };
        let function: Function = Box::new(move |context| {
            let mut operands = mem::take(&mut context.args);
            if let Some(target) = context.this.take() {
                operands.insert(0, target);
            }
            hook(&call, operands)
        });
        context.add_function(name, function).expect("the library has no function of this name");
    }
}

fn value<'b, 'v>(call: &Call, operands: Vec<CowVal<'b, 'v>>) -> Outcome<'b, 'v> {
    let [value] = exactly(operands)?;
    call.meter.charge(value_steps(&*value))?;
    Ok(value)
}

fn text<'b, 'v>(call: &Call, operands: Vec<CowVal<'b, 'v>>) -> Outcome<'b, 'v> {
    let [value] = exactly(operands)?;
    call.meter.charge(value.downcast_ref::<CelString>().map_or(0, |text| text_steps(text)))?;
    Ok(value)
}

/// Refuses a double that is not an index, for which the library would copy the whole list into its error.
fn key<'b, 'v>(call: &Call, operands: Vec<CowVal<'b, 'v>>) -> Outcome<'b, 'v> {
    let key = text(call, operands)?;
    let is_whole = number(&*key).is_some_and(|number| number.fract() == 0.0 && number.abs() < 1e18);
    if is_whole || matches!(key.get_type().kind(), Kind::String | Kind::Int | Kind::UInt | Kind::Boolean) {
        Ok(key)
    } else {
        Err(wrong_type("a key or an index", &*key))
    }
}

/// Charges for all iterations in advance, and replaces a map with its sorted keys.
fn range<'b, 'v>(call: &Call, operands: Vec<CowVal<'b, 'v>>) -> Outcome<'b, 'v> {
    let [range, per_element] = exactly(operands)?;
    let per_element = **per_element.downcast_ref::<CelUInt>().ok_or(ExecutionError::MissingArgumentOrTarget)?;
    if let Some(list) = range.downcast_ref::<CelList>() {
        call.meter.charge(value_steps(list) + per_element * list.len() as u64)?;
        return Ok(range);
    }
    let map = range.downcast_ref::<CelMap>().ok_or_else(|| wrong_type("a list or a map", &*range))?;
    let mut keys: Vec<_> = map.inner().keys().collect();
    // Each key is sorted and copied twice.
    call.meter.charge(keys.iter().map(|key| per_element + 4 * value_steps(key.inner())).sum())?;
    keys.sort_unstable();
    Ok(CowVal::owned(CelList::from(keys.iter().map(|key| key.inner().clone_as_boxed()).collect::<Vec<_>>())))
}

/// Unlike standard CEL, this accepts an integer with a double, because JSON does not distinguish them.
fn arithmetic<'b, 'v>(call: &Call, operands: Vec<CowVal<'b, 'v>>) -> Outcome<'b, 'v> {
    let [left, right] = exactly(operands)?;
    let (left, right) = (&*left, &*right);
    call.meter.charge(value_steps(left) + value_steps(right))?;
    let kind = left.get_type().kind();
    let is_mixed = kind != right.get_type().kind();
    if let (Some(left), Some(right)) = (number(left), number(right))
        && (is_mixed || kind == Kind::Double)
    {
        return Ok(CowVal::owned(CelDouble::from(match call.name {
            "@+" => left + right,
            "@-" => left - right,
            "@*" => left * right,
            "@/" => left / right,
            _ => left % right,
        })));
    }
    let outcome = match call.name {
        _ if is_mixed => None,
        "@+" => left.as_adder().map(|left| left.add(right)),
        "@-" => left.as_subtractor().map(|left| left.sub(right)),
        "@*" => left.as_multiplier().map(|left| left.mul(right)),
        "@/" => left.as_divider().map(|left| left.div(right)),
        _ => left.as_modder().map(|left| left.modulo(right)),
    };
    Ok(CowVal::Owned(outcome.ok_or_else(|| wrong_operands(call, left, right))??.into_owned()))
}

fn membership<'b, 'v>(call: &Call, operands: Vec<CowVal<'b, 'v>>) -> Outcome<'b, 'v> {
    let [value, container] = exactly(operands)?;
    let steps = value_steps(&*value);
    // The library can copy both sides of each comparison.
    let search = container.downcast_ref::<CelList>().map_or(0, |list| value_steps(list) + steps * list.len() as u64);
    call.meter.charge(steps + search)?;
    let container = container.as_container().ok_or_else(|| wrong_operands(call, &*value, &*container))?;
    Ok(CowVal::owned(CelBool::from(container.contains(&*value)?)))
}

fn matches<'b, 'v>(call: &Call, operands: Vec<CowVal<'b, 'v>>) -> Outcome<'b, 'v> {
    let [text, pattern] = exactly(operands)?;
    let compiled = pattern.downcast_ref::<CelString>().and_then(|pattern| call.patterns.find(pattern));
    let (Some(text), Some(pattern)) = (text.downcast_ref::<CelString>(), compiled) else {
        return Err(wrong_operands(call, &*text, &*pattern));
    };
    call.meter.charge((text.len() as u64 + 1) * pattern.steps_per_byte)?;
    Ok(CowVal::owned(CelBool::from(pattern.regex.is_match(text))))
}

#[expect(clippy::cast_precision_loss, reason = "the same conversion as CEL's `double`")]
fn number(value: &dyn Val) -> Option<f64> {
    (value.downcast_ref::<CelDouble>().map(|number| **number))
        .or_else(|| value.downcast_ref::<CelInt>().map(|number| **number as f64))
        .or_else(|| value.downcast_ref::<CelUInt>().map(|number| **number as f64))
}

fn exactly<T, const N: usize>(operands: Vec<T>) -> Result<[T; N], ExecutionError> {
    operands.try_into().map_err(|_| ExecutionError::MissingArgumentOrTarget)
}

fn wrong_type(expected: &str, found: &dyn Val) -> ExecutionError {
    ExecutionError::UnexpectedType { got: found.get_type().name().into(), want: expected.into() }
}

fn wrong_operands(call: &Call, left: &dyn Val, right: &dyn Val) -> ExecutionError {
    ExecutionError::no_such_overload(call.name, vec![left.get_type().name().into(), right.get_type().name().into()])
}
