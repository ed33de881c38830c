//! Documents as large as the limits allow.

use std::fmt::Write as _;

use antfarm_model::{Limits, document};

use super::lines;

#[test]
#[ignore = "needs an optimized build"]
fn a_graph_of_100000_nodes_parses_identically_from_json_yaml_and_ndjson() {
    let (mut json, mut yaml, mut ndjson) =
        (String::from("{\"id\":\"g\",\"nodes\":{"), String::from("id: g\nnodes:\n"), String::from("{\"id\":\"g\"}\n"));
    for n in 0..100_000_u32 {
        let before = n.saturating_sub(1);
        let args = if n == 0 { "{}".to_owned() } else { format!("{{\"x\":{{\"$ref\":\"n{before}#/r\"}}}}") };
        let comma = if n == 0 { "" } else { "," };
        let written = write!(json, "{comma}\"n{n}\":{{\"tool\":\"t\",\"args\":{args}}}")
            .and_then(|()| writeln!(yaml, "  n{n}: {{tool: t, args: {args}}}"))
            .and_then(|()| writeln!(ndjson, "{{\"id\":\"n{n}\",\"tool\":\"t\",\"args\":{args}}}"));
        assert_eq!(written, Ok(()));
    }
    json.push_str("}}");
    let limits = Limits::default();
    let from_json = document::graph(json.as_bytes(), &limits).map_err(|errors| lines(&errors));
    assert_eq!(from_json.as_ref().map(|graph| graph.nodes.len()), Ok(100_000));
    assert!(document::graph(yaml.as_bytes(), &limits).map_err(|errors| lines(&errors)) == from_json);
    assert!(document::parse_ndjson_graph(ndjson.as_bytes(), &limits).map_err(|errors| lines(&errors)) == from_json);
}

#[test]
#[ignore = "needs an optimized build"]
fn a_megabyte_of_one_repeated_token_neither_panics_nor_hangs_the_parser() {
    let limits = Limits::default();
    let megabyte = |piece: &str| piece.repeat((1 << 20) / piece.len());
    for piece in [
        "{\"a\":1,",
        "[",
        "{",
        "- ",
        "? ",
        "a: ",
        "\"",
        "'",
        "&a ",
        "*a ",
        "!a ",
        "[[],",
        "{},",
        "#",
        "\n",
        "|\n",
        "-\n",
        "<<: ",
        "%a\n",
        "---\n",
        "\t",
        ",",
        "\\",
        "é",
        "\r",
        "a\n",
        "\"a\",",
    ] {
        for prefix in ["", "[", "{\"a\": ", "a:\n "] {
            let text = format!("{prefix}{}", megabyte(piece));
            let _ = document::graph(text.as_bytes(), &limits);
            let _ = document::parse_ndjson_graph(text.as_bytes(), &limits);
        }
    }
}
