//! Serializes a [`Graph`] as a JSON document.

use std::fmt::{Display, Write as _};

use crate::document::graph::run;
use crate::document::json_string;
use crate::{Args, Dependency, Graph, InstanceName, Node, OnDeadline, OnFailure, Reference, SHELL_TOOL};

impl Graph {
    /// The graph as a JSON document that [`graph`](crate::document::graph()) parses to an equal graph.
    pub fn to_json(&self) -> String {
        let mut json = String::from("{\"id\":");
        json_string::write(&mut json, self.id.as_str());
        field(
            &mut json,
            "on_failure",
            match self.on_failure {
                OnFailure::FailGraph => "fail_graph",
                OnFailure::Continue => "continue",
            },
        );
        field(
            &mut json,
            "on_deadline",
            match self.on_deadline {
                OnDeadline::FailGraph => "fail_graph",
                OnDeadline::SkipSuccessors => "skip_successors",
                OnDeadline::Continue => "continue",
            },
        );
        json.push_str(",\"nodes\":{");
        for (number, node) in self.nodes.iter().enumerate() {
            if number > 0 {
                json.push(',');
            }
            self.write_node(&mut json, node);
        }
        json.push_str("}}");
        json
    }

    fn write_node(&self, json: &mut String, node: &Node) {
        json_string::write(json, node.id.as_str());
        json.push_str(":{");
        let start = json.len();
        json.push_str("\"tool\":");
        json_string::write(json, node.tool.as_str());
        json.push_str(",\"args\":");
        let args = json.len();
        self.write_args(json, &node.args);
        if node.tool.as_str() == SHELL_TOOL
            && let Some(fields) = run::node_fields(&json[args..])
        {
            json.replace_range(start.., &fields);
        }
        if !node.after.is_empty() {
            json.push_str(",\"after\":[");
            for (number, dependency) in node.after.iter().enumerate() {
                if number > 0 {
                    json.push(',');
                }
                json_string::write(json, &self.instance_name(*dependency).to_string());
            }
            json.push(']');
        }
        let texts = [
            ("deadline", node.deadline.map(|time| time.to_string())),
            ("not_before", node.not_before.map(|time| time.to_string())),
            ("timeout", node.timeout.map(|span| span.to_string())),
            ("pin", node.pin.as_ref().map(ToString::to_string)),
        ];
        for (name, text) in texts {
            if let Some(text) = text {
                field(json, name, &text);
            }
        }
        number(json, ",\"retries\":", node.retries, "");
        number(json, ",\"array\":{\"count\":", node.array, "}");
        json.push('}');
    }

    fn write_args(&self, json: &mut String, args: &Args) {
        let mut done = 0;
        let mut escapes = insertions(&args.json).into_iter().peekable();
        let mut copy = |json: &mut String, mut from: usize, to: usize| {
            while let Some((at, text)) = escapes.next_if(|(at, _)| *at <= to) {
                json.extend([&args.json[from..at], text]);
                from = at;
            }
            json.push_str(&args.json[from..to]);
        };
        for reference in &args.references {
            let at = reference.at as usize;
            copy(json, done, at);
            let pointer = reference.pointer.as_ref().map_or(String::new(), |pointer| format!("#{pointer}"));
            json.push_str("{\"$ref\":");
            json_string::write(json, &format!("{}{pointer}", self.instance_name(reference.of)));
            json.push('}');
            done = at + Reference::PLACEHOLDER.len();
        }
        copy(json, done, args.json.len());
    }

    /// The name of a dependency, such as `fan` or `fan[3]`.
    pub fn instance_name(&self, dependency: Dependency) -> InstanceName {
        InstanceName { node: self.nodes[dependency.node.0 as usize].id.clone(), index: dependency.index }
    }
}

fn field(json: &mut String, name: &str, text: &str) {
    json.push_str(",\"");
    json.push_str(name);
    json.push_str("\":");
    json_string::write(json, text);
}

fn number(json: &mut String, before: &str, number: Option<impl Display>, behind: &str) {
    if let Some(number) = number {
        let _ = write!(json, "{before}{number}{behind}"); // writing to a String cannot fail
    }
}

/// Finds each outermost map that has a `$ref` key. Returns the texts to insert to wrap those maps in the `$literal`
/// escape, with their byte offsets in ascending order.
fn insertions(json: &str) -> Vec<(usize, &'static str)> {
    const KEY: &str = "\"$ref\":";
    let mut insertions = Vec::new();
    if !json.contains(KEY) {
        return insertions;
    }
    // For each enclosing map: its start offset, and whether it has a `$ref` key.
    let mut open: Vec<(usize, bool)> = Vec::new();
    let (mut in_string, mut is_escaped) = (false, false);
    for (at, byte) in json.bytes().enumerate() {
        match byte {
            _ if is_escaped => is_escaped = false,
            b'\\' => is_escaped = true,
            b'"' => {
                in_string = !in_string;
                if let Some((_, has_key)) = open.last_mut() {
                    *has_key |= in_string && json[at..].starts_with(KEY);
                }
            }
            b'{' if !in_string => open.push((at, false)),
            b'}' if !in_string => {
                if let Some((start, true)) = open.pop() {
                    insertions.truncate(insertions.partition_point(|(at, _)| *at < start));
                    insertions.extend([(start, "{\"$ref\":{\"$literal\":"), (at + 1, "}}")]);
                }
            }
            _ => {}
        }
    }
    insertions
}
