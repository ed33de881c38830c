//! Builds an instance's arguments from the results of its dependencies, its `for_each` item and upstream failures.

use std::borrow::Cow;
use std::fmt::Write as _;
use std::sync::LazyLock;

use antfarm_model::document::json_string;
use antfarm_model::pointer::{self, PointerIndex};
use antfarm_model::{
    Args, Control, ForEach, NodeNo, Placeholder, Reference, Referent, RenderError, Results, Variable, failure_cause,
    render,
};

use super::graph::GraphRecord;
use super::shape::NodeSpec;

/// Maximum characters per error in `$failures`, so that the whole list fits into an environment variable.
const MAX_ERROR_CHARS: usize = 1_000;

/// The message of an instance that expired.
const EXPIRED: &str = "its deadline passed";

/// A form of the entries of `$failures`.
#[derive(Clone, Copy)]
enum FailureForm {
    /// The start of each message. Replicas must agree on the size of arguments, so `apply` measures this fixed form.
    Measured,
    /// The end of each message, and its cause.
    Delivered,
}

impl GraphRecord {
    /// The arguments of an instance as JSON, with each reference replaced by its result. Without an `index`, every
    /// `$item` is null.
    ///
    /// # Errors
    /// A result is missing, a pointer matches nothing, or the arguments exceed `max_bytes`.
    pub fn arguments_within(&self, node: NodeNo, index: Option<u32>, max_bytes: usize) -> Result<String, RenderError> {
        // Placement relies on the measured size, so the causes must not make the arguments too large for a forager.
        let is_large = self.large_arguments.get(&node).is_some();
        let room = if is_large { max_bytes } else { max_bytes.min(Self::MAX_ARGS_BYTES) };
        let template = Template::new(self, node, self).filter(Template::has_failures);
        let delivered = template.and_then(|it| it.render_as(FailureForm::Delivered, index, room).ok());
        delivered.map_or_else(|| self.measured_arguments(node, index, max_bytes), Ok)
    }

    /// Like [`arguments_within`](Self::arguments_within), with `$failures` as `apply` measures it and as releases up to
    /// 0.2.0 delivered it.
    #[doc(hidden)]
    pub fn measured_arguments(
        &self,
        node: NodeNo,
        index: Option<u32>,
        max_bytes: usize,
    ) -> Result<String, RenderError> {
        let Some(spec) = self.shape.node(node) else { return Ok("null".into()) };
        match Template::new(self, node, self) {
            None => render(spec.json(), spec.references(), self, max_bytes),
            Some(template) => template.render(index, max_bytes),
        }
    }

    /// The message of an instance without a result. A parent stores only the start of the message that it quotes from
    /// its sub-graph, so the whole one is read from there.
    #[doc(hidden)]
    pub fn failure_message(&self, node: NodeNo, index: u32) -> Option<Cow<'_, str>> {
        let stored = self.instance(node, index)?.text.as_deref()?;
        let whole = self.failure_below(node, index).and_then(|(node, index)| {
            Some(format!(
                "{} failed: {}",
                self.instance_name(node, index),
                self.instance(node, index)?.text.as_deref()?
            ))
        });
        Some(whole.filter(|whole| whole.starts_with(stored)).map_or(Cow::Borrowed(stored), Cow::Owned))
    }

    /// The `for_each` item of an instance, as JSON.
    #[doc(hidden)]
    pub fn item(&self, node: NodeNo, index: u32) -> Option<&str> {
        Template::new(self, node, self)?.item(index)
    }

    /// Whether the instances of a node differ in their arguments.
    pub fn has_item_arguments(&self, node: NodeNo) -> bool {
        self.shape
            .control(node)
            .is_some_and(|control| control.placeholders.iter().any(|one| one.variable == Variable::Item))
    }

    /// The value of `$failures` for a node: its upstream failures, as JSON.
    fn failures_before(&self, node: NodeNo, form: FailureForm) -> String {
        let gate = self.gates.get(node.0 as usize);
        let mut json = String::from("[");
        for &(of, index) in gate.iter().flat_map(|gate| &gate.failures).filter(|(of, _)| *of != node) {
            let Some(instance) = self.shape.node(of).and(self.instance(of, index)) else { continue };
            let comma = if json.len() > 1 { "," } else { "" };
            let name = self.instance_name(of, index);
            let _ = write!(json, r#"{comma}{{"node":"{name}","state":"{}","error":"#, instance.state);
            let _ = match form {
                FailureForm::Measured => {
                    let start = instance.text.as_deref().unwrap_or(EXPIRED).chars().take(MAX_ERROR_CHARS);
                    write!(json, "{}}}", json_string(&start.collect::<String>()))
                }
                FailureForm::Delivered => {
                    let message = self.failure_message(of, index).unwrap_or(Cow::Borrowed(EXPIRED));
                    let (error, cause) = (shortened(&message), failure_cause(&message));
                    write!(json, r#"{},"cause":{}}}"#, json_string(&error), json_string(&cause))
                }
            };
        }
        json + "]"
    }
}

/// Cuts the middle out of a long message. Its start says how the program ended, and its end has the error.
fn shortened(message: &str) -> String {
    const START_CHARS: usize = 100;
    match message.chars().count().saturating_sub(MAX_ERROR_CHARS) {
        0 => message.to_owned(),
        excess => {
            let end = message.chars().skip(START_CHARS + 1 + excess);
            message.chars().take(START_CHARS).chain(['…']).chain(end).collect()
        }
    }
}

/// The argument template of a node that uses `for_each`, `when` or relative times, or that may lack a result.
pub(crate) struct Template<'a, R> {
    pub(crate) record: &'a GraphRecord,
    pub(crate) node: NodeNo,
    pub(crate) spec: NodeSpec<'a>,
    pub(crate) control: &'a Control,
    pub(crate) results: &'a R,
}

impl<'a, R: Results> Template<'a, R> {
    /// The node's template; `None` if its arguments only need their references replaced.
    pub(crate) fn new(record: &'a GraphRecord, node: NodeNo, results: &'a R) -> Option<Self> {
        static NONE: LazyLock<Control> = LazyLock::new(Control::default);
        let shape = record.shape();
        let control = shape.control(node).or_else(|| shape.is_lenient(node).then(|| &*NONE))?;
        Some(Self { record, node, spec: shape.node(node)?, control, results })
    }

    /// Renders the arguments as `apply` measures them.
    pub(crate) fn render(&self, index: Option<u32>, limit: usize) -> Result<String, RenderError> {
        self.render_as(FailureForm::Measured, index, limit)
    }

    fn has_failures(&self) -> bool {
        self.control.placeholders.iter().any(|one| one.variable == Variable::Failures)
    }

    fn render_as(&self, form: FailureForm, index: Option<u32>, limit: usize) -> Result<String, RenderError> {
        let placeholders = &self.control.placeholders;
        let failures = if self.has_failures() { self.record.failures_before(self.node, form) } else { String::new() };
        // A conditional node gets `null` for a missing result. The template already holds `null` at each reference, so
        // skip the references whose result is missing.
        let exists = |reference: &Reference| !self.is_optional() || !self.lacks_result(reference);
        let mut references = self.spec.references().filter(exists).peekable();
        let item = index.map(|index| self.item(index));
        let (source, mut done) = (self.spec.json(), 0);
        let (mut json, mut moved) = (String::with_capacity(source.len()), Vec::new());
        let ends = placeholders.iter().map(|one| (one.at as usize, Some(one))).chain([(source.len(), None)]);
        for (end, placeholder) in ends {
            while let Some(reference) = references.next_if(|reference| (reference.at as usize) < end) {
                let at = u32::try_from(json.len() + (reference.at as usize - done));
                moved.push(Reference { at: at.map_err(|_| RenderError::TooLarge { limit })?, ..reference });
            }
            json.push_str(&source[done..end]);
            let Some(placeholder) = placeholder else { break };
            json.push_str(match (placeholder.variable, item) {
                (Variable::Failures, _) => pointer::find(&failures, &placeholder.pointer).unwrap_or("null"),
                (Variable::Item, Some(item)) => self.part_of(item, placeholder)?,
                (Variable::Item, None) => "null",
            });
            if json.len() > limit.saturating_add(source.len()) {
                return Err(RenderError::TooLarge { limit });
            }
            done = end + Reference::PLACEHOLDER.len();
        }
        render(&json, moved, &OrNull { results: self.results, enabled: self.is_optional() }, limit)
    }

    /// The number of items; `None` if the value that `for_each` names is not a list.
    pub(crate) fn item_count(&self) -> Result<Option<usize>, RenderError> {
        let list = match &self.control.for_each {
            Some(ForEach::Result { of, pointer }) => Reference { at: 0, of: *of, pointer: Some(pointer.clone()) },
            Some(ForEach::List(items)) => return Ok(Some(items.len())),
            None => return Ok(None),
        };
        if self.is_optional() && self.lacks_result(&list) {
            return Ok(Some(0));
        }
        Ok(match list.resolve(0, self.results)? {
            Referent::List(count) => Some(count as usize),
            Referent::Text(text) => pointer::list_len(text),
        })
    }

    /// The `for_each` item at `index`; `None` if the item is a result that does not exist.
    pub(crate) fn item(&self, index: u32) -> Option<&'a str> {
        match self.control.for_each.as_ref()? {
            ForEach::List(items) => items.get(index as usize).map(AsRef::as_ref),
            ForEach::Result { of, pointer } => {
                let item = Reference { at: 0, of: *of, pointer: Some(format!("{pointer}/{index}").into()) };
                match item.resolve(0, self.results).ok()? {
                    Referent::Text(text) => Some(text),
                    Referent::List(_) => None,
                }
            }
        }
    }

    /// The part of an item that a placeholder selects. An error names the `for_each` node, not the source of the list.
    pub(crate) fn part_of(&self, item: Option<&'a str>, placeholder: &Placeholder) -> Result<&'a str, RenderError> {
        let Placeholder { pointer, .. } = placeholder;
        let part = item.map_or(self.is_optional().then_some("null"), |item| pointer::find(item, pointer));
        part.ok_or_else(|| RenderError::MissingPointer { reference: 0, node: self.node, pointer: pointer.to_string() })
    }

    fn is_optional(&self) -> bool {
        self.record.shape.is_lenient(self.node)
    }

    fn lacks_result(&self, reference: &Reference) -> bool {
        matches!(reference.resolve(0, self.results), Err(RenderError::MissingResult { .. }))
    }
}

/// Renders a value in which a missing result, and every part of one, is `null`.
pub(crate) fn render_leniently(value: &Args, results: &impl Results, limit: usize) -> Result<String, RenderError> {
    let exists = |one: &&Reference| !matches!(one.resolve(0, results), Err(RenderError::MissingResult { .. }));
    render(&value.json, value.references.iter().filter(exists).cloned(), &OrNull { results, enabled: true }, limit)
}

/// A view of results that returns `null` for a missing result, if `enabled`.
struct OrNull<'a, R> {
    results: &'a R,
    enabled: bool,
}

impl<R: Results> Results for OrNull<'_, R> {
    fn array(&self, node: NodeNo) -> Option<u32> {
        self.results.array(node)
    }

    fn result(&self, node: NodeNo, index: u32) -> Option<&str> {
        self.results.result(node, index).or(self.enabled.then_some("null"))
    }

    fn pointer_index(&self, node: NodeNo, index: u32) -> Option<&PointerIndex> {
        self.results.pointer_index(node, index)
    }
}
