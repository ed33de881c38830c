//! An element of a tool's `argv`: text with `{{ field }}` placeholders.

use std::fmt;
use std::str::FromStr;

use antfarm_model::pointer::MAX_STEPS;
use serde::{Deserialize, Serialize};

/// An element of `argv`, such as `--out={{ name }}.gz`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Template {
    source: String,
    pub(crate) form: Form,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Form {
    /// A template that expands to one argument, by concatenating these parts.
    Single(Vec<Part>),
    /// `{{ files... }}`: one argument for each item of a list.
    Spread(Field),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Part {
    Literal(String),
    Value(Field),
}

/// The path of a value in the node's `args`, as named by a placeholder.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Field {
    /// The path as written, such as `rows.0`.
    pub(crate) name: String,
    /// The path into `args` as a JSON pointer, such as `/rows/0`.
    pub(crate) pointer: String,
}

/// Why a text is not a [`Template`].
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum InvalidTemplate {
    /// A placeholder has no closing braces.
    #[error("`{{{{` has no closing `}}}}`; write `{{{{{{{{` for a literal `{{{{`")]
    Unclosed,
    /// A placeholder does not hold the name of a field.
    #[error(
        "{0:?} is not a field of `args`: write a name such as {{{{ file }}}} or {{{{ rows.0.id }}}}, or `{{{{{{{{` for a \
         literal `{{{{`"
    )]
    Field(String),
    /// A placeholder with `...` is combined with other text in the same element.
    #[error("a placeholder with `...` becomes several arguments, so it must be the whole element")]
    Spread,
    /// The text has a NUL character.
    #[error("an argument cannot contain a NUL character")]
    Nul,
}

impl FromStr for Template {
    type Err = InvalidTemplate;

    fn from_str(source: &str) -> Result<Self, InvalidTemplate> {
        if source.contains('\0') {
            return Err(InvalidTemplate::Nul);
        }
        let (mut parts, mut literal, mut rest) = (Vec::new(), String::new(), source);
        while let Some((before, after)) = rest.split_once("{{") {
            literal.push_str(before);
            if let Some(after) = after.strip_prefix("{{") {
                literal.push_str("{{");
                rest = after;
                continue;
            }
            // In `{{{ x }}`, the first brace is literal.
            let inside = after.strip_prefix('{').inspect(|_| literal.push('{')).unwrap_or(after);
            let (name, after) = inside.split_once("}}").ok_or(InvalidTemplate::Unclosed)?;
            if let Some(list) = name.trim().strip_suffix("...") {
                if !(parts.is_empty() && literal.is_empty() && after.is_empty()) {
                    return Err(InvalidTemplate::Spread);
                }
                let field = Field::parse(if list.is_empty() { "." } else { list })?;
                return Ok(Self { source: source.to_owned(), form: Form::Spread(field) });
            }
            parts.extend((!literal.is_empty()).then(|| Part::Literal(std::mem::take(&mut literal))));
            parts.push(Part::Value(Field::parse(name)?));
            rest = after;
        }
        parts.push(Part::Literal(literal + rest));
        Ok(Self { source: source.to_owned(), form: Form::Single(parts) })
    }
}

impl Field {
    fn parse(name: &str) -> Result<Self, InvalidTemplate> {
        let name = name.trim();
        if name == "." {
            return Ok(Self { name: name.to_owned(), pointer: String::new() });
        }
        let is_step = |step: &str| !step.is_empty() && step.chars().all(|c| c.is_alphanumeric() || "_-".contains(c));
        if !name.split('.').all(is_step) || name.split('.').count() > MAX_STEPS {
            return Err(InvalidTemplate::Field(name.to_owned()));
        }
        Ok(Self { name: name.to_owned(), pointer: format!("/{}", name.replace('.', "/")) })
    }
}

impl fmt::Display for Template {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.source)
    }
}

impl TryFrom<String> for Template {
    type Error = InvalidTemplate;

    fn try_from(source: String) -> Result<Self, InvalidTemplate> {
        source.parse()
    }
}

impl From<Template> for String {
    fn from(template: Template) -> Self {
        template.source
    }
}
