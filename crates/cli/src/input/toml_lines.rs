//! Adds line numbers to errors about the keys of a TOML file.
//!
//! The parser's own errors have line numbers. Errors found later, in a merged table or in a typed value, only name
//! their key.

use antfarm_model::document::did_you_mean;
use toml::de::DeTable;

/// The prefix of a TOML parser error that already includes a line number.
pub(crate) const LOCATED_PREFIX: &str = "TOML parse error at line";

/// Prefixes an error with `line N: ` if it names a key of `text`, or with `--set: ` if that key is overridden.
///
/// The key is taken from the start of the message, or from a last line of the form ``in `key` ``, which serde appends.
pub(crate) fn locate(text: &str, error: &str, overrides: &[(String, String)]) -> String {
    let error = with_suggestion(&plain_types(error.trim_end()));
    if error.contains(LOCATED_PREFIX) {
        return error;
    }
    let (message, parent) = match error.rsplit_once("\nin `") {
        Some((message, key)) => (message, Some(key.trim_end_matches('`'))),
        None => (error.as_str(), None),
    };
    let unknown = message.strip_prefix("unknown field `").and_then(|rest| rest.split('`').next());
    let key = match (parent, unknown) {
        (Some(parent), Some(unknown)) => format!("{parent}.{unknown}"),
        (Some(key), None) | (None, Some(key)) => key.to_owned(),
        (None, None) => message.trim_start_matches('`').to_owned(),
    };
    let place = if overrides.iter().any(|(set, _)| after_key(&key, set).is_some()) {
        "--set: ".to_owned()
    } else {
        let offset = DeTable::parse(text).ok().and_then(|table| offset(table.get_ref(), &key));
        offset.map_or_else(String::new, |offset| format!("line {}: ", text[..offset].matches('\n').count() + 1))
    };
    match parent {
        Some(parent) => format!("{place}{parent}: {message}"),
        None => format!("{place}{message}"),
    }
}

/// Replaces Rust's integer type names in an error message with "a whole number".
fn plain_types(error: &str) -> String {
    ["u16", "u32", "u64", "usize"]
        .iter()
        .fold(error.to_owned(), |error, name| error.replace(&format!("expected {name}"), "expected a whole number"))
}

/// Appends a "did you mean" suggestion to serde's errors about an unknown field or variant.
fn with_suggestion(error: &str) -> String {
    let suggest = |line: &str| {
        let unknown = ["unknown field `", "unknown variant `"].iter().find_map(|start| line.split_once(start));
        let Some((word, known)) = unknown.and_then(|(_, rest)| rest.split_once("`, expected ")) else {
            return line.to_owned();
        };
        format!("{line}{}", did_you_mean(word, known.split('`').skip(1).step_by(2)))
    };
    error.split('\n').map(suggest).collect::<Vec<_>>().join("\n")
}

/// The byte offset of the dotted key that `path` starts with. Keys may contain dots and spaces, so the longest match
/// wins.
fn offset(table: &DeTable<'_>, path: &str) -> Option<usize> {
    let matches = table.iter().filter_map(|(key, value)| Some((key, value, after_key(path, key.get_ref())?)));
    let (key, value, rest) = matches.min_by_key(|(_, _, rest)| rest.len())?;
    match (value.get_ref().as_table(), rest.strip_prefix('.')) {
        (Some(inner), Some(rest)) => offset(inner, rest),
        _ => Some(key.span().start),
    }
}

fn after_key<'p>(path: &'p str, key: &str) -> Option<&'p str> {
    path.strip_prefix(key).filter(|rest| rest.is_empty() || rest.starts_with(['.', ':', ' ', '`', '[']))
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;

    #[test]
    fn a_toml_error_is_prefixed_with_the_line_of_the_key_that_it_names() {
        let text = "slots = 0\nkill = 1\n[tools.'a.b']\ntimeout = 5\nretires = 1\n";
        let errors = [
            "`slots` is 0",
            "kill is 1",
            "tools.a.b.timeout: needs a unit",
            "invalid type: string, expected u32\nin `tools.a.b.timeout`\n",
            "unknown field `retires`\nin `tools.a.b`",
            "unknown field `retires`, expected `timeout` or `retries`\nin `tools.a.b`",
            "tools.a.b.retries is not in the file",
            "no key is named",
        ];
        let located = errors.map(|error| locate(text, error, &[("kill".to_owned(), "1".to_owned())]));
        let expected = expect![[r#"
            line 1: `slots` is 0
            --set: kill is 1
            line 4: tools.a.b.timeout: needs a unit
            line 4: tools.a.b.timeout: invalid type: string, expected a whole number
            line 5: tools.a.b: unknown field `retires`
            line 5: tools.a.b: unknown field `retires`, expected `timeout` or `retries`; did you mean "retries"?
            tools.a.b.retries is not in the file
            no key is named"#]];
        expected.assert_eq(&located.join("\n"));
    }
}
