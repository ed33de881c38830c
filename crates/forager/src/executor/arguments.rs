//! Turns a node's `args` into command-line arguments or environment variables. No shell sees the values.

use std::borrow::Cow;
use std::collections::BTreeMap;

use antfarm_model::{InvalidVariable, MAX_ARGUMENT_BYTES, check_variable_name, pointer};
use serde_json::value::RawValue;

use crate::config::{Field, Form, Part, Template};

/// The maximum number of bytes that `args` may add to a command line or an environment: half of Linux's usual limit for
/// both together.
const MAX_TOTAL_BYTES: usize = 1 << 20;

/// The bytes that the kernel counts for each argument or variable in addition to its text: a NUL and a pointer.
const OVERHEAD_BYTES: usize = 9;

/// Why `args` cannot be passed to a program. A retry would not help, because it would get the same `args`.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum ArgumentError {
    #[error("the tool's argv needs {{{{ {0:.200} }}}}, but the node's args have no such field")]
    Missing(String),
    #[error("the tool's argv needs {{{{ {0:.200} }}}}, but its value is null")]
    Null(String),
    #[error("the tool's argv needs a list for {{{{ {0:.200}... }}}}, but the value is not one")]
    NotList(String),
    #[error("the value for {0:.200} contains a NUL character or invalid Unicode, which cannot be passed to a program")]
    Unrepresentable(String),
    #[error("{name:.200} needs {bytes} bytes, and Linux allows {MAX_ARGUMENT_BYTES}; pass large data by path or URL")]
    TooLong { name: String, bytes: usize },
    #[error("the arguments need more than {MAX_TOTAL_BYTES} bytes in total; pass large data by path or URL")]
    TooLongInTotal,
    #[error("args.{0:.200}: {1}")]
    Variable(String, InvalidVariable),
    #[error("the arguments are not those of a node with `run`")]
    NotShell,
}

/// Expands the `argv` templates with values from `json`, the node's `args`, which must be valid JSON.
pub(super) fn fill(argv: &[Template], json: &str) -> Result<Vec<String>, ArgumentError> {
    let find =
        |field: &Field| pointer::find(json, &field.pointer).ok_or_else(|| ArgumentError::Missing(field.name.clone()));
    let value = |field: &Field, json| match json {
        "null" => Err(ArgumentError::Null(field.name.clone())),
        json => text(&field.name, json),
    };
    let (mut arguments, mut budget) = (Vec::new(), Budget::default());
    for template in argv {
        let mut push = |argument: String| {
            budget.spend(argument.len(), || format!("the argument \"{template}\""))?;
            arguments.push(argument);
            Ok(())
        };
        match &template.form {
            Form::Single(parts) => {
                let parts = parts.iter().map(|part| match part {
                    Part::Literal(literal) => Ok(Cow::Borrowed(literal.as_str())),
                    Part::Value(field) => value(field, find(field)?),
                });
                push(parts.collect::<Result<_, _>>()?)?;
            }
            Form::Spread(field) => {
                let items: Vec<&RawValue> =
                    serde_json::from_str(find(field)?).map_err(|_| ArgumentError::NotList(field.name.clone()))?;
                items.into_iter().try_for_each(|item| push(value(field, item.get())?.into_owned()))?;
            }
        }
    }
    Ok(arguments)
}

/// A node's `args` as environment variables.
pub(super) fn variables(args: &BTreeMap<String, &RawValue>) -> Result<Vec<(String, String)>, ArgumentError> {
    let mut budget = Budget::default();
    let variables = args.iter().map(|(name, json)| {
        check_variable_name(name).map_err(|why| ArgumentError::Variable(name.clone(), why))?;
        let value = text(name, json.get())?;
        budget.spend(name.len() + 1 + value.len(), || format!("the environment variable {name}"))?;
        Ok((name.clone(), value.into_owned()))
    });
    variables.collect()
}

/// Returns a string unquoted, and any other value as its JSON text, so that numbers keep their digits.
fn text<'a>(name: &str, json: &'a str) -> Result<Cow<'a, str>, ArgumentError> {
    if !json.starts_with('"') {
        return Ok(Cow::Borrowed(json));
    }
    let text = serde_json::from_str::<String>(json).ok().filter(|text| !text.contains('\0'));
    text.map(Cow::Owned).ok_or_else(|| ArgumentError::Unrepresentable(name.to_owned()))
}

/// The bytes that arguments or variables have used so far, counted against `MAX_TOTAL_BYTES`.
#[derive(Default)]
struct Budget(usize);

impl Budget {
    fn spend(&mut self, bytes: usize, name: impl FnOnce() -> String) -> Result<(), ArgumentError> {
        if bytes > MAX_ARGUMENT_BYTES {
            return Err(ArgumentError::TooLong { name: name(), bytes });
        }
        self.0 += bytes + OVERHEAD_BYTES;
        if self.0 > MAX_TOTAL_BYTES { Err(ArgumentError::TooLongInTotal) } else { Ok(()) }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    const ARGS: &str = r#"{"file": "a b; $(rm x)", "flag": "-rf", "n": 1.50, "big": 12345678901234567890123, "yes": true,
        "rows": [{"id": "r"}, 2], "none": null, "empty": "", "nothing": [], "nul": "a\u0000", "half": "\ud800",
        "again": "{{ n }}", "holes": [1, null]}"#;

    fn filled(template: &str, json: &str) -> Result<Vec<String>, String> {
        let template = template.parse::<Template>().map_err(|error| error.to_string())?;
        fill(&[template], json).map_err(|error| error.to_string())
    }

    #[test]
    fn an_argument_template_yields_exactly_one_argument_unless_it_expands_a_list() {
        let cases: [(&str, &[&str]); 14] = [
            ("{{ file }}", &["a b; $(rm x)"]),
            ("{{flag}}", &["-rf"]),
            ("--out={{ rows.0.id }}-{{ n }}.gz", &["--out=r-1.50.gz"]),
            ("{{ big }} {{ yes }}", &["12345678901234567890123 true"]),
            ("{{ rows }}", &[r#"[{"id": "r"}, 2]"#]),
            ("{{ rows... }}", &[r#"{"id": "r"}"#, "2"]),
            ("{{ nothing... }}", &[]),
            ("{{ empty }}", &[""]),
            ("", &[""]),
            ("{{ again }}", &["{{ n }}"]),
            ("{{{{.Id}}", &["{{.Id}}"]),
            (r#"{"a":{"b":{{ n }}}}"#, &[r#"{"a":{"b":1.50}}"#]),
            ("{{{ n }}}", &["{1.50}"]),
            ("}} {", &["}} {"]),
        ];
        for (template, expected) in cases {
            assert_eq!(filled(template, ARGS).expect(template), expected, "{template}");
        }
        assert_eq!(filled("{{ . }}", "\"all\"").expect("a string"), ["all"]);
        assert_eq!(filled("{{ ... }}", "[1, 2]").expect("a list"), ["1", "2"]);
    }

    #[test]
    fn errors_for_invalid_templates_and_unusable_values_name_the_cause() {
        let large = json!({"long": "x".repeat(MAX_ARGUMENT_BYTES), "many": vec![1; 200_000]}).to_string();
        assert!(filled("{{ long }}", &large).is_ok());
        for (template, json, cause) in [
            ("{{ file", ARGS, "no closing `}}`; write `{{{{`"),
            ("{{}}", ARGS, "not a field"),
            ("{{.Id}}", ARGS, "not a field"),
            ("{{ file | upper }}", ARGS, "not a field"),
            ("-f{{ rows... }}", ARGS, "the whole element"),
            ("\0", ARGS, "NUL"),
            ("{{ fiel }}", ARGS, "needs {{ fiel }}, but the node's args have no such field"),
            ("{{ file.x }}", ARGS, "no such field"),
            ("{{ none }}", ARGS, "null"),
            ("{{ holes... }}", ARGS, "null"),
            ("{{ file... }}", ARGS, "needs a list"),
            ("{{ nul }}", ARGS, "NUL"),
            ("{{ half }}", ARGS, "invalid Unicode"),
            ("x{{ long }}", &large, "needs 131072 bytes"),
            ("{{ many... }}", &large, "in total"),
        ] {
            let error = filled(template, json).expect_err(template);
            assert!(error.contains(cause), "{template}: {error}");
        }
    }
}
