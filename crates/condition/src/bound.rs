//! Evaluates a condition on its inputs.

use std::cell::RefCell;
use std::sync::{Arc, LazyLock};

use cel::common::types::{CelBool, CelMap};
use cel::common::value::Val;
use cel::{Context, Env, Value};

use crate::error::excerpt;
use crate::meter::{Meter, value_steps};
use crate::path::Path;
use crate::{Condition, EvaluationError, ITEM, MAX_INPUT_BYTES, PARAMS, RESULTS, hooks, json};

const ITEM_BYTES_PER_STEP: u64 = 2;

/// The library's functions. `names` decides which of them a condition may call.
static FUNCTIONS: LazyLock<Arc<Env>> = LazyLock::new(|| {
    let mut functions = Env::stdlib();
    functions.add_extension(cel::extensions::strings).expect("the extension fits the standard library");
    Arc::new(functions)
});

/// A condition with its results and parameters. Items are JSON text; the same item always gives the same outcome.
pub struct Bound<'a> {
    condition: &'a Condition,
    context: Context<'static, 'static>,
    meter: Arc<Meter>,
    /// The latest item with its evaluation, which `cost` and `evaluate` share.
    latest: RefCell<Option<(Option<String>, Evaluation)>>,
}

#[derive(Clone)]
struct Evaluation {
    verdict: Result<bool, EvaluationError>,
    steps: u64,
}

impl<'a> Bound<'a> {
    pub(crate) fn new(
        condition: &'a Condition,
        results: &[(&str, &str)],
        params: &[(&str, &str)],
    ) -> Result<Self, EvaluationError> {
        let inputs = [(RESULTS, named(results, &condition.results)), (PARAMS, named(params, &condition.params))];
        check_size(inputs.iter().flat_map(|(_, entries)| entries).map(|(_, text)| text.len()).sum())?;
        let mut context = Context::with_env(FUNCTIONS.clone());
        for (variable, entries) in inputs {
            let mut map = CelMap::default().into_inner();
            for (name, text) in entries {
                map.insert(name.to_owned().into(), json::read(&format!("{variable}.{name}"), text)?);
            }
            context.add_variable_as_val(variable, Box::new(CelMap::from(map)));
        }
        let meter = Arc::default();
        hooks::install(&mut context, &meter, &condition.patterns);
        Ok(Self { condition, context, meter, latest: RefCell::default() })
    }

    /// Whether the condition is true. It fails before it would exceed [`MAX_COST`](crate::MAX_COST) steps.
    pub fn evaluate(&self, item: Option<&str>) -> Result<bool, EvaluationError> {
        self.evaluation(item).verdict
    }

    /// An upper bound on the steps of `evaluate`, from 1 to `MAX_COST`, or `MAX_COST + 1` if it is too costly.
    ///
    /// This counts by evaluating. Consecutive calls of `cost` and `evaluate` with one item do the work only once.
    pub fn cost(&self, item: Option<&str>) -> u64 {
        self.evaluation(item).steps
    }

    /// Each longest constant path in the condition, with its value as JSON cut to 200 bytes, or `missing`.
    ///
    /// Without a readable item, the paths into `item` are left out.
    pub fn values(&self, item: Option<&str>) -> Vec<(String, String)> {
        let mut scope = self.context.new_inner_scope();
        if let Some(Ok(item)) = item.filter(|_| self.condition.uses_item()).map(read_item) {
            scope.add_variable_as_val(ITEM, item);
        }
        let entry = |path: &Path| {
            let root = scope.get_variable(path.variable)?;
            Some((path.text.clone(), path.select(&*root).map_or_else(|| "missing".into(), json::preview)))
        };
        self.condition.paths.iter().filter_map(entry).collect()
    }

    fn evaluation(&self, item: Option<&str>) -> Evaluation {
        let item = item.filter(|_| self.condition.uses_item());
        let mut latest = self.latest.borrow_mut();
        latest.take_if(|(known, _)| known.as_deref() != item);
        let (_, evaluation) = latest.get_or_insert_with(|| {
            let verdict = self.run(item);
            (item.map(str::to_owned), Evaluation { verdict, steps: self.meter.take() })
        });
        evaluation.clone()
    }

    fn run(&self, item: Option<&str>) -> Result<bool, EvaluationError> {
        let item_steps = item.map_or(0, str::len).min(MAX_INPUT_BYTES) as u64 / ITEM_BYTES_PER_STEP;
        self.meter.charge(self.condition.fixed_steps + item_steps).map_err(EvaluationError::of_interpreter)?;
        let mut scope = self.context.new_inner_scope();
        if self.condition.uses_item() {
            scope.add_variable_as_val(ITEM, read_item(item.ok_or(EvaluationError::NoItem)?)?);
        }
        let value = Value::resolve_val(&self.condition.expression, &scope).map_err(EvaluationError::of_interpreter)?;
        if let Some(verdict) = value.downcast_ref::<CelBool>() {
            return Ok(*verdict.inner());
        }
        // The preview reads all keys of a map.
        self.meter.charge(value_steps(&*value)).map_err(EvaluationError::of_interpreter)?;
        Err(EvaluationError::NotBoolean { value: excerpt(&json::preview(&*value)) })
    }
}

fn named<'a>(entries: &[(&'a str, &'a str)], names: &[String]) -> Vec<(&'a str, &'a str)> {
    names.iter().filter_map(|name| entries.iter().find(|(given, _)| given == name)).copied().collect()
}

fn read_item(text: &str) -> Result<Box<dyn Val>, EvaluationError> {
    check_size(text.len())?;
    json::read(ITEM, text)
}

fn check_size(bytes: usize) -> Result<(), EvaluationError> {
    if bytes > MAX_INPUT_BYTES { Err(EvaluationError::InputTooLarge { bytes }) } else { Ok(()) }
}
