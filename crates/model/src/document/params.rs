//! Combines a graph's `params` declarations with the values that a submission supplies.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::ops::Range;

use crate::Limits;

use super::bounds::{Bounds, Extent};
use super::errors::Errors;
use super::path::Path;
use super::place::Place;
use super::quote::quote;
use super::read::ParseError;
use super::{Key, Position, Tree, Value, json, literal, suggestion};

const PATH: Path<'static> = Path::Key(&Path::Root, "params");

/// Declares a parameter that has a type but no default: `{$required: number}`.
pub(super) const REQUIRED_KEY: &str = "$required";

/// The prefix of the error message for a required parameter that has no value.
pub(super) const REQUIRED: &str = "is required and has no value";

/// The maximum number of declared names that an unknown-parameter error lists.
const MAX_LISTED: usize = 20;

/// Starts the text that stands for an argument of a sub-graph until its value is known.
pub(super) const STAND_IN: &str = "param-";

/// The parameters of one submission. A parameter is `None` if an error was reported for its declaration or value.
#[derive(Default)]
pub(super) struct Params<'a> {
    values: BTreeMap<Cow<'a, str>, Option<Param<'a>>>,
    is_child: bool,
}

/// The value of a parameter, escaped so that it is read as data.
pub(super) struct Param<'a> {
    pub(super) tree: Tree<'a>,
    pub(super) extent: Extent,
    /// Whether `tree` is the real value, and not a stand-in for a sub-graph's argument.
    pub(super) is_known: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Type {
    String,
    Number,
    Boolean,
    List,
    Map,
}

pub(super) const TYPES: [(&str, Type); 5] = [
    ("string", Type::String),
    ("number", Type::Number),
    ("boolean", Type::Boolean),
    ("list", Type::List),
    ("map", Type::Map),
];

impl<'a> Params<'a> {
    /// Combines the graph's `params` declarations, if any, with the values that the submission supplies.
    pub(super) fn read(
        declared: Option<Tree<'a>>,
        given: &'a BTreeMap<String, String>,
        limits: &Limits,
        errors: &mut Errors,
    ) -> Self {
        let mut params = Self::default();
        let position = declared.as_ref().map_or((1, 1), |tree| tree.position);
        match declared {
            Some(Tree { value: Value::Map(entries), .. }) => {
                for (key, tree) in entries {
                    let path = Path::Key(&PATH, &key.text);
                    if !is_name(&key.text) {
                        errors.add(&path, key.position, || {
                            "a parameter's name consists of A-Z, a-z, 0-9, '_' and '-'".to_owned()
                        });
                    }
                    let tree = Tree { position: key.position, ..tree };
                    let param = value(&key.text, tree, given.get(&*key.text), limits, errors).map(Param::new);
                    params.values.insert(key.text, param);
                }
            }
            Some(tree) => Place { tree: &tree, path: &PATH }.wrong_type(errors, "a map from name to default value"),
            None => {}
        }
        for name in given.keys().filter(|name| !params.values.contains_key(name.as_str())) {
            errors.add(&PATH, position, || format!("a value was given, but {}", params.unknown(name)));
        }
        params
    }

    /// The parameters of a sub-graph: its node's `args`, of which `None` is not known yet. If the sub-graph declares
    /// `params`, the arguments must match them, and a missing or null argument takes its default.
    pub(super) fn of_child(
        declared: Option<&Tree<'a>>,
        args: Vec<(Key<'a>, Option<Tree<'a>>)>,
        errors: &mut Errors,
    ) -> Self {
        let (mut params, mut types, mut required) =
            (Self { is_child: true, ..Self::default() }, BTreeMap::new(), Vec::new());
        let entries = match declared {
            Some(Tree { value: Value::Map(entries), .. }) => entries.as_slice(),
            Some(tree) => {
                Place { tree, path: &PATH }.wrong_type(errors, "a map from name to default value");
                &[]
            }
            None => &[],
        };
        for (key, tree) in entries {
            let path = Path::Key(&PATH, &key.text);
            let named = tree.only_field(REQUIRED_KEY).map(|tree| Place { tree, path: &path }.one_of(&TYPES, errors));
            let has_default = named.is_none() && tree.value != Value::Null;
            types.insert(&*key.text, named.unwrap_or(Type::of(&tree.value)));
            required.extend((!has_default).then_some(key));
            params.values.insert(key.text.clone(), has_default.then(|| Param::new(tree.clone())));
        }
        for (Key { text: name, position }, value) in args {
            let (path, kind) = (Path::Key(&PATH, &name), types.get(&*name).copied());
            if !is_name(&name) {
                errors.add(&path, position, || "a parameter's name consists of A-Z, a-z, 0-9, '_' and '-'".to_owned());
            } else if declared.is_some() && kind.is_none() {
                errors.add(&PATH, position, || format!("the node's args give a value, but {}", params.unknown(&name)));
            }
            let Some(tree) = value else {
                let tree = Tree { value: Value::String(format!("{STAND_IN}{name}").into()), position };
                params.values.insert(name, Some(Param { is_known: false, ..Param::new(tree) }));
                continue;
            };
            if tree.value == Value::Null && params.values.get(&name).is_some_and(Option::is_some) {
                continue;
            }
            if let Some((expected, _)) =
                TYPES.iter().find(|(_, one)| kind == Some(Some(*one)) && Type::of(&tree.value) != Some(*one))
            {
                errors.add(&path, position, || {
                    format!("must be a {expected}, but the node's args give {}", tree.value.kind())
                });
            }
            params.values.insert(name, Some(Param::new(tree)));
        }
        for key in required.into_iter().filter(|key| params.values[&key.text].is_none()) {
            errors.add(&Path::Key(&PATH, &key.text), key.position, || {
                "has no default; give it in the node's args".to_owned()
            });
        }
        params
    }

    /// Looks up a parameter by name, and reports an error at `position` if it is not declared.
    pub(super) fn find(
        &self,
        name: &str,
        path: &Path<'_>,
        position: Position,
        errors: &mut Errors,
    ) -> Option<&Param<'a>> {
        let param = self.values.get(name);
        if param.is_none() {
            errors.add(path, position, || {
                let hint = if self.is_child { "; a sub-graph sees only its node's args, so pass it there" } else { "" };
                let message = self.unknown(name);
                if self.suggestion(name).is_empty() { message + hint } else { message }
            });
        }
        param?.as_ref()
    }

    /// Finds the first `{{ NAME }}` in `text` that names a declared parameter. Returns its byte range and the
    /// parameter.
    pub(super) fn first_in(&self, text: &str) -> Option<(Range<usize>, Option<&Param<'a>>)> {
        text.match_indices('{').find_map(|(start, _)| {
            let inside = text[start..].strip_prefix("{{")?.trim_start_matches(' ');
            let (name, after) = inside.split_at(inside.bytes().position(|byte| !is_name_byte(byte))?);
            let after = after.trim_start_matches(' ').strip_prefix("}}")?;
            Some((start..text.len() - after.len(), self.values.get(name)?.as_ref()))
        })
    }

    fn listed(&self) -> impl Iterator<Item = &str> {
        self.values.keys().take(MAX_LISTED).map(|name| &**name)
    }

    fn suggestion(&self, name: &str) -> String {
        suggestion::did_you_mean(name, self.listed())
    }

    fn unknown(&self, name: &str) -> String {
        let names: Vec<&str> = self.listed().collect();
        let ending = match self.suggestion(name) {
            _ if names.is_empty() && self.is_child => String::new(),
            _ if names.is_empty() => "; the graph declares none under params".to_owned(),
            meant if meant.is_empty() => format!("; declared: {:.512}", names.join(", ")),
            meant => meant,
        };
        format!("no parameter is named {}{ending}", quote(name))
    }
}

impl<'a> Param<'a> {
    fn new(mut tree: Tree<'a>) -> Self {
        literal::protect(&mut tree);
        Self { extent: Extent::of(&tree), tree, is_known: true }
    }
}

fn is_name(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(is_name_byte)
}

fn is_name_byte(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'-')
}

/// The supplied value, parsed as the declared type, or else the parameter's default.
fn value<'a>(
    name: &str,
    declaration: Tree<'a>,
    given: Option<&'a String>,
    limits: &Limits,
    errors: &mut Errors,
) -> Option<Tree<'a>> {
    let (path, position) = (Path::Key(&PATH, name), declaration.position);
    let (kind, is_required) = match declaration.only_field(REQUIRED_KEY) {
        Some(tree) => (Place { tree, path: &Path::Key(&path, REQUIRED_KEY) }.one_of(&TYPES, errors)?, true),
        None => Type::of(&declaration.value).map_or((Type::String, true), |kind| (kind, false)),
    };
    match given {
        Some(text) => {
            let read = kind.read(text, position, limits);
            read.map_err(|why| errors.add(&path, position, || why)).ok()
        }
        None if is_required => {
            errors.add(&path, position, || {
                format!("{REQUIRED}; give one with --param {name:.64}=VALUE (HTTP: ?param.{name:.64}=VALUE)")
            });
            None
        }
        None => Some(declaration),
    }
}

impl Type {
    fn of(value: &Value<'_>) -> Option<Self> {
        match value {
            Value::Null => None,
            Value::Bool(_) => Some(Self::Boolean),
            Value::Number(_) => Some(Self::Number),
            Value::String(_) => Some(Self::String),
            Value::List(_) => Some(Self::List),
            Value::Map(_) => Some(Self::Map),
        }
    }

    /// Parses a supplied value as this type. The value has no position in the document, so all of its parts get
    /// `position`.
    fn read<'a>(self, text: &'a str, position: Position, limits: &Limits) -> Result<Tree<'a>, String> {
        let expected = match self {
            Self::String => return Ok(Tree { value: Value::String(Cow::Borrowed(text)), position }),
            Self::Number => "a number",
            Self::Boolean => "true or false",
            Self::List => r#"a list in JSON, such as ["a", "b"]"#,
            Self::Map => r#"a map in JSON, such as {"a": 1}"#,
        };
        let wrong = format!("the given value must be {expected}, not {}", quote(text));
        let read = json::read(text, Bounds::new(limits), json::Dialect::Strict).map_err(ParseError::into_fault);
        let read = read.and_then(|reading| reading.errors.finish().into_iter().next().map_or(Ok(reading.tree), Err));
        match read {
            Ok(mut tree) if Self::of(&tree.value) == Some(self) => {
                move_to(&mut tree, position);
                Ok(tree)
            }
            Err(error) if matches!(self, Self::List | Self::Map) => Err(format!("{wrong} ({error})")),
            Ok(_) | Err(_) => Err(wrong),
        }
    }
}

fn move_to(tree: &mut Tree<'_>, position: Position) {
    tree.position = position;
    match &mut tree.value {
        Value::List(items) => items.iter_mut().for_each(|item| move_to(item, position)),
        Value::Map(entries) => {
            for (key, value) in entries {
                key.position = position;
                move_to(value, position);
            }
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}
