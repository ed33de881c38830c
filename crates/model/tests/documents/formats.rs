//! How the parser for a document is selected.

use antfarm_model::Limits;
use antfarm_model::document::{self, Format, ReadOptions};
use expect_test::expect;

use super::{json, lines};

fn read(text: &str, format: Format) -> String {
    document::expand(text.as_bytes(), &Limits::default(), &ReadOptions::new(format))
        .map_or_else(|errors| lines(&errors), |tree| json(&tree))
}

#[test]
fn malformed_json_is_read_as_yaml_only_if_it_is_declared_to_be_yaml() {
    for value in ["[1, 2 3]", "1 // rows\n", "NaN", "None", "True", r#""C:\archive""#, "'a'", "\"a\n b\""] {
        let text = format!("{{\"a\": {value}}}");
        for format in [Format::Json, Format::Detect] {
            assert!(read(&text, format).contains(": invalid JSON: "), "{text} as {format:?}");
        }
        assert!(read(&text, Format::Yaml).starts_with("{\"a\":"), "{text}");
    }
}

#[test]
fn comments_trailing_commas_and_yaml_are_refused_if_the_format_is_declared_as_json() {
    let texts = ["{\"a\": 1,}", "{\"a\": 1 # one\n}", "a: 1", "{a: 1}"];
    for text in texts {
        assert_eq!(read(text, Format::Detect), r#"{"a":1}"#);
    }
    expect![[r#"
        1:9: invalid JSON: expected a key in double quotes, found '}'
        1:9: invalid JSON: expected ',' or '}', found '#'; JSON has no comments
        1:1: invalid JSON: expected a value, found 'a'; if this is YAML, name the file .yaml or send it as application/yaml
        1:2: invalid JSON: expected a key in double quotes, found 'a'; if this is YAML, name the file .yaml or send it as application/yaml"#]].assert_eq(&texts.map(|text| read(text, Format::Json)).join("\n"));
}

#[test]
fn the_format_is_derived_from_the_media_type_or_file_extension() {
    let media_types = [
        ("Application/JSON; charset=utf-8", Format::Json),
        ("application/graph+json", Format::Json),
        ("application/yaml", Format::Yaml),
        ("text/x-yaml", Format::Yaml),
        ("application/x-ndjson", Format::Ndjson),
        ("application/x-www-form-urlencoded", Format::Detect),
        ("text/plain; note=json", Format::Detect),
        ("", Format::Detect),
    ];
    for (media_type, format) in media_types {
        assert_eq!(Format::of_media_type(media_type), format, "{media_type}");
    }
    assert_eq!(["JSON", "yml", "txt"].map(Format::of_extension), [Format::Json, Format::Yaml, Format::Detect]);
}
