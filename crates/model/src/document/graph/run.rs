//! Compiles a node with `run` to a call of the shell tool, whose arguments hold the command and the node's own `args`.

use std::borrow::Cow;

use super::shell::Shell;
use crate::document::errors::Errors;
use crate::document::fields::Fields;
use crate::document::path::Path;
use crate::document::place::Place;
use crate::document::{Tree, Value, json_string};
use crate::{
    Args, CostClass, EffectClass, MAX_ARGUMENT_BYTES, OutputFormat, Placeholder, RunOptions, SHELL_TOOL,
    check_variable_name,
};

/// Environment variables that decide which code a shell or an interpreter loads. Names that start with `LD_` are
/// treated the same way.
const CODE_VARIABLES: [&str; 12] = [
    "PATH",
    "IFS",
    "BASH_ENV",
    "BASHOPTS",
    "SHELLOPTS",
    "PS4",
    "GCONV_PATH",
    "PYTHONPATH",
    "PYTHONHOME",
    "NODE_OPTIONS",
    "PERL5OPT",
    "RUBYOPT",
];

/// The JSON that precedes the node's `args`, which are the last field of the shell tool's arguments.
const ENV_KEY: &str = ",\"env\":";

/// The `run` of a node, with the fields that apply only to it.
pub(super) struct Run<'t> {
    command: Cow<'t, str>,
    output: OutputFormat,
    pub(super) options: RunOptions,
}

impl<'t> Run<'t> {
    /// Reads the fields, and checks that the node does not mix them with `tool`.
    pub(super) fn read(fields: &Fields<'t, '_>, default_shell: Shell, errors: &mut Errors) -> Option<Self> {
        let shell = fields.optional("shell", errors, Shell::read).unwrap_or(default_shell);
        let Some(command) = fields.optional("run", errors, |place, errors| Some(script(place, shell, errors))) else {
            refuse(fields, "shell", errors, "applies only to a node with run");
            refuse(fields, "output", errors, "applies only to a node with run; a tool sets output next to its command");
            refuse(fields, "persistent", errors, "applies only to a node with run; a tool sets it next to its command");
            for &field in super::launch::FIELDS {
                let for_tools = "; a tool gets secrets from secret_env in the forager's configuration";
                let advice = if field == "secrets" { for_tools } else { "" };
                fields.optional(field, errors, |place, errors| {
                    place.reject::<()>(errors, || format!("applies only to a node with run{advice}"))
                });
            }
            for field in ["effects", "cost_class"] {
                refuse(fields, field, errors, "applies only to a node with run; a tool has it in its manifest");
            }
            fields.optional("tool", errors, |place, errors| {
                let is_shell = matches!(&place.tree.value, Value::String(name) if name == SHELL_TOOL);
                is_shell
                    .then(|| place.report(errors, || format!("{SHELL_TOOL} is reserved; write run: COMMAND instead")))
            });
            return None;
        };
        refuse(fields, "tool", errors, "a node has either tool or run, not both");
        let options = read_options(fields, errors);
        if options.persistent {
            refuse(
                fields,
                "output",
                errors,
                "does not apply to a persistent node, whose worker replies with the result",
            );
        } else {
            fields.optional("args", errors, check_variables);
        }
        let output = fields.optional("output", errors, |place, errors| place.one_of(&OutputFormat::NAMES, errors));
        Some(Self { command: command.unwrap_or_default(), output: output.unwrap_or(OutputFormat::Log), options })
    }

    /// Turns the node's compiled `args` into the shell tool's arguments.
    pub(super) fn wrap(&self, args: &mut Args, placeholders: &mut [Placeholder]) {
        let (start, args_key) =
            if self.options.persistent { ("{\"worker\":", ",\"args\":") } else { ("{\"run\":", ENV_KEY) };
        let mut json = String::from(start);
        json_string::write(&mut json, &self.command);
        let named = OutputFormat::NAMES.iter().find(|(_, format)| *format == self.output);
        if let Some((name, _)) = named.filter(|_| self.output != OutputFormat::Log) {
            json.push_str(",\"output\":");
            json_string::write(&mut json, name);
        }
        json.push_str(args_key);
        let shift = u32::try_from(json.len()).unwrap_or(u32::MAX);
        let references = args.references.iter_mut().map(|reference| &mut reference.at);
        for at in references.chain(placeholders.iter_mut().map(|placeholder| &mut placeholder.at)) {
            *at = at.saturating_add(shift);
        }
        args.json = format!("{json}{}}}", args.json).into();
    }
}

fn read_options(fields: &Fields<'_, '_>, errors: &mut Errors) -> RunOptions {
    let (effects, costs) = (EffectClass::ALL.map(|it| (it.as_str(), it)), CostClass::ALL.map(|it| (it.as_str(), it)));
    RunOptions {
        effects: fields.optional("effects", errors, |place, errors| place.one_of(&effects, errors)),
        cost_class: fields.optional("cost_class", errors, |place, errors| place.one_of(&costs, errors)),
        persistent: fields.optional("persistent", errors, super::options::boolean).unwrap_or_default(),
    }
}

/// Whether a node runs its command for each attempt, with `args` as environment variables.
pub(in crate::document) fn is_plain_run(node: &Tree<'_>) -> bool {
    node.field("run").is_some() && node.field("persistent").is_none_or(|it| it.value != Value::Bool(true))
}

/// The inverse of [`Run::wrap`]: converts the shell tool's arguments to the node's JSON fields, without the enclosing
/// braces.
pub(in crate::document) fn node_fields(json: &str) -> Option<String> {
    // `ENV_KEY` cannot occur inside the command, because quotes are escaped there.
    let (head, args) = json.strip_prefix('{')?.strip_suffix('}')?.split_once(ENV_KEY)?;
    head.starts_with("\"run\":").then(|| format!("{head},\"args\":{args}"))
}

/// Whether the environment variable `name` decides which code runs. Parameters and results must not set such a
/// variable.
pub(in crate::document) fn is_code_variable(name: &str) -> bool {
    CODE_VARIABLES.contains(&name) || name.starts_with("LD_")
}

fn refuse(fields: &Fields<'_, '_>, field: &str, errors: &mut Errors, message: &str) {
    fields.optional(field, errors, |place, errors| {
        place.report(errors, || message.to_owned());
        Some(())
    });
}

fn script<'t>(place: Place<'t, '_>, shell: Shell, errors: &mut Errors) -> Option<Cow<'t, str>> {
    let script = shell.script(command(place, errors)?);
    if script.len() > MAX_ARGUMENT_BYTES {
        return place.reject(errors, || {
            format!("must have at most {MAX_ARGUMENT_BYTES} bytes when quoted for its shell, not {}", script.len())
        });
    }
    Some(script)
}

fn command<'t>(place: Place<'t, '_>, errors: &mut Errors) -> Option<&'t str> {
    let problem = match &place.tree.value {
        Value::String(text) if text.trim().is_empty() => "must not be empty".to_owned(),
        Value::String(text) if text.contains('\0') => "must not contain a NUL character".to_owned(),
        Value::String(text) if text.len() > MAX_ARGUMENT_BYTES => {
            format!("must have at most {MAX_ARGUMENT_BYTES} bytes, not {}", text.len())
        }
        Value::Map(_) => "must be a literal string; pass values in args and read them as \"$NAME\"".to_owned(),
        Value::Bool(word) => format!("must be a string; put it in quotes: \"{word}\""),
        Value::String(_) | Value::Null | Value::Number(_) | Value::List(_) => return place.text(errors),
    };
    place.reject(errors, || problem)
}

/// Checks a `run` node's variables. Their names must be literal, so that only the graph's author chooses which are set.
fn check_variables(place: Place<'_, '_>, errors: &mut Errors) -> Option<()> {
    let entries = place.entries("a map of environment variables in a node with run", errors)?;
    for (key, tree) in entries {
        let (name, path) = (&*key.text, Path::Key(place.path, &key.text));
        if name.starts_with('$') {
            errors.add(&path, key.position, || {
                format!("a node with run needs a variable name for each value, as in {{NAME: {{{name:.16}: ...}}}}")
            });
        } else if let Err(why) = check_variable_name(name) {
            errors.add(&path, key.position, || why.to_string());
        } else if is_code_variable(name) && !matches!(tree.value, Value::String(_)) {
            errors.add(&path, tree.position, || {
                "must be a literal string, because this variable decides which code runs; use another name for data"
                    .to_owned()
            });
        } else if matches!(&tree.value, Value::String(text) if text.contains('\0')) {
            errors.add(&path, tree.position, || "an environment variable cannot contain a NUL character".to_owned());
        }
    }
    Some(())
}
