//! Chooses the text that a graph keeps, so that people can read it and run it with other parameters.

use antfarm_model::document::kept_text::{KEY, MAX_BYTES, is_wanted};
use antfarm_model::document::{self, Format, ReadOptions};
use antfarm_model::{GraphDefinition, Limits};

/// The text as written, if it is known to give this graph, and otherwise the body.
pub(super) fn to_keep(body: &[u8], graph: &GraphDefinition, limits: &Limits) -> Option<String> {
    let body = (body.len() <= 4 * MAX_BYTES && is_wanted(graph)).then(|| std::str::from_utf8(body).ok())??;
    let text = match split(body) {
        // The caller has prepared for an expansion only if the body shows one.
        Some((written, _)) if expands_no_more(&written, body) && gives(&written, graph, limits) => written,
        Some((_, fields)) => format!("{{{fields}"),
        None => body.to_owned(),
    };
    Some(text).filter(|text| text.len() <= MAX_BYTES)
}

/// The text as written, and the other fields.
fn split(body: &str) -> Option<(String, &str)> {
    let rest = body.strip_prefix("{\"")?.strip_prefix(KEY)?.strip_prefix("\":")?;
    let mut values = serde_json::Deserializer::from_str(rest).into_iter::<String>();
    let written = values.next()?.ok()?;
    Some((written, rest[values.byte_offset()..].strip_prefix(',')?))
}

fn expands_no_more(written: &str, body: &str) -> bool {
    document::may_expand(body.as_bytes()) || !document::may_expand(written.as_bytes())
}

/// False if the text needs other files, or describes something else than what will run.
fn gives(written: &str, graph: &GraphDefinition, limits: &Limits) -> bool {
    let mut options = ReadOptions::new(Format::Detect);
    (options.id, options.bundle) = (Some(graph.id.clone()), graph.bundle);
    options.params = graph.params.iter().filter_map(|(name, value)| Some((name.clone(), value.clone()?))).collect();
    let read = document::read_graph_with_warnings(written.as_bytes(), limits, &options);
    read.is_ok_and(|(other, _)| other.digest() == graph.digest())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_text_as_written_is_kept_only_if_it_gives_the_submitted_graph() {
        let fields = r#""x-antfarm-params":{"day":"mon"},"id":"g","nodes":{"a":{"tool":"echo","args":"mon"}}}"#;
        let kept = |written: &str| {
            let (body, limits) = (format!(r#"{{"{KEY}":{},{fields}"#, json!(written)), Limits::default());
            let read = document::read_graph_with_warnings(body.as_bytes(), &limits, &ReadOptions::default());
            to_keep(body.as_bytes(), &read.expect("it is valid").0, &limits).expect("it has parameters")
        };
        let written = "params: {day: sun} # a comment\nnodes: {a: {tool: echo, args: {$param: day}}}";
        assert_eq!(kept(written), written);
        assert_eq!(kept(&written.replace("echo", "noop")), format!("{{{fields}"));
    }
}
