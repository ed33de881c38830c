//! Warns about placeholders that stay in the text.
//!
//! Braces may be a template for the program, so a warning needs evidence: a name that means something in this graph.

use super::scope::{NodeScope, PASS_ITEM};
use crate::Schedule;
use crate::document::quote::quote;

/// What other schedulers write before a parameter's name.
const PARAM_PREFIXES: [&str; 6] =
    ["params.", "param.", "parameters.", "inputs.parameters.", "workflow.parameters.", "inputs."];

/// What other schedulers write before a node's name.
const NODE_PREFIXES: [&str; 5] = ["results.", "nodes.", "steps.", "tasks.", "needs."];

/// Where a text stands.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Site {
    Value,
    /// An approval's prompt, which takes parameters, but no item or result.
    Prompt,
    Key,
    Command,
    /// The value of a variable such as `PATH`.
    CodeVariable,
}

impl Site {
    const fn takes_params(self) -> bool {
        matches!(self, Self::Value | Self::Prompt)
    }
}

/// The warning about the first suspicious placeholder in `text`.
pub(super) fn warning(text: &str, site: Site, scope: &NodeScope<'_, '_>) -> Option<String> {
    if !text.contains('{') {
        return None;
    }
    let stays = |written: String, advice| format!("{} is not replaced; {advice}", quote(&written));
    let in_braces = enclosed(text, "{{", "}}").find_map(|inside| {
        advice(inside.trim(), site, scope).map(|advice| stays(["{{", inside, "}}"].concat(), advice))
    });
    in_braces.or_else(|| {
        let name = enclosed(text, "${", "}").find(|name| site.takes_params() && scope.graph.params.contains(name))?;
        Some(stays(format!("${{{name}}}"), param_advice(name, site)))
    })
}

fn enclosed<'t>(text: &'t str, open: &'t str, close: &'t str) -> impl Iterator<Item = &'t str> {
    text.split(open).skip(1).filter_map(move |rest| Some(rest.split_once(close)?.0))
}

fn advice(inside: &str, site: Site, scope: &NodeScope<'_, '_>) -> Option<String> {
    let (graph, (name, rest)) = (scope.graph, split_name(inside));
    let after = |prefixes: &[&str]| Some(split_name(prefixes.iter().find_map(|prefix| inside.strip_prefix(prefix))?).0);
    if graph.params.contains(name) {
        if !site.takes_params() {
            return Some(param_advice(name, site));
        }
        return (!rest.is_empty()).then(|| format!("braces take only a parameter's name, as in {{{{ {name:.64} }}}}"));
    }
    if name == "item" && scope.has_item {
        return Some(value_advice("{$item: \"\"} or {$item: /FIELD}", site));
    }
    if name == "item" && graph.has_outer_item {
        return Some(if site.takes_params() {
            PASS_ITEM.to_owned()
        } else {
            format!("{PASS_ITEM}; {}", param_advice(name, site))
        });
    }
    let producer =
        after(&NODE_PREFIXES).or((rest.starts_with(".result") || rest.starts_with(".output")).then_some(name));
    if let Some(node) = producer.filter(|node| graph.has_node(node)) {
        return Some(value_advice(&format!("{{$ref: {node}}}"), site));
    }
    if Schedule::TIME_PARAMS.contains(&inside) {
        return Some("only a schedule sets it, so declare it under params to run the graph without one".to_owned());
    }
    let word = match inside {
        "ds" => "scheduled_date",
        "ts" | "execution_date" | "logical_date" | "workflow.scheduledTime" => "scheduled_time",
        _ => after(&PARAM_PREFIXES).or(rest.is_empty().then_some(name))?,
    };
    graph.param_like(word).map(|param| param_advice(param, site))
}

fn split_name(text: &str) -> (&str, &str) {
    text.split_at(text.find(|c: char| !c.is_ascii_alphanumeric() && !matches!(c, '_' | '-')).unwrap_or(text.len()))
}

fn param_advice(param: &str, site: Site) -> String {
    match site {
        Site::Value | Site::Prompt => format!("did you mean \"{{{{ {param:.64} }}}}\"?"),
        Site::Key | Site::Command | Site::CodeVariable => value_advice(&format!("{{$param: {param:.64}}}"), site),
    }
}

fn value_advice(value: &str, site: Site) -> String {
    match site {
        Site::Value => format!("write {value} as a whole value"),
        Site::Prompt => {
            format!("a prompt takes only parameters, so put the approval in a sub-graph and pass {value} in its args")
        }
        Site::Key => format!("keys are literal, so write {value} as a value"),
        Site::Command => format!("pass {value} in args and read it as \"$NAME\""),
        Site::CodeVariable => format!("this variable decides which code runs, so pass {value} in another"),
    }
}
