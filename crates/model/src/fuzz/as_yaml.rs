//! Serializes a tree as block-style YAML, with every string in double quotes.

use std::fmt::Write as _;

use crate::document::{Tree, Value};

pub(super) fn to_yaml(tree: &Tree<'_>) -> String {
    let mut yaml = String::new();
    write(&mut yaml, tree, 0);
    yaml
}

/// Appends a value to the current line, with its children on their own lines.
fn write(yaml: &mut String, tree: &Tree<'_>, indent: usize) {
    match &tree.value {
        Value::Null => yaml.push_str(" null\n"),
        Value::Bool(value) => writeln!(yaml, " {value}").expect("a String takes everything"),
        Value::Number(number) => writeln!(yaml, " {number}").expect("a String takes everything"),
        Value::String(text) => {
            yaml.push(' ');
            quote(yaml, text);
            yaml.push('\n');
        }
        Value::List(items) if items.is_empty() => yaml.push_str(" []\n"),
        Value::Map(entries) if entries.is_empty() => yaml.push_str(" {}\n"),
        Value::List(items) => {
            yaml.push('\n');
            for item in items {
                yaml.extend(std::iter::repeat_n(' ', indent));
                yaml.push('-');
                write(yaml, item, indent + 1);
            }
        }
        Value::Map(entries) => {
            yaml.push('\n');
            for (key, value) in entries {
                // Use YAML's explicit `? key` form, which has no limit on the key's length.
                yaml.extend(std::iter::repeat_n(' ', indent));
                yaml.push_str("? ");
                quote(yaml, &key.text);
                yaml.push('\n');
                yaml.extend(std::iter::repeat_n(' ', indent));
                yaml.push(':');
                write(yaml, value, indent + 1);
            }
        }
    }
}

fn quote(yaml: &mut String, text: &str) {
    yaml.push('"');
    for character in text.chars() {
        match character {
            '"' => yaml.push_str("\\\""),
            '\\' => yaml.push_str("\\\\"),
            ' '..='~' => yaml.push(character),
            other => write!(yaml, "\\U{:08x}", u32::from(other)).expect("a String takes everything"),
        }
    }
    yaml.push('"');
}
