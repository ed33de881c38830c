//! Makes untrusted text safe for terminals and logs.
//!
//! Escapes use JSON's `\u001b` form, so a JSON string keeps its value. Escaping twice changes nothing.

use std::fmt::Write as _;

/// Escapes control characters except line breaks and tabs.
pub fn text(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for character in text.replace("\r\n", "\n").chars() {
        if is_control(character) && !matches!(character, '\n' | '\t') {
            let _ = write!(escaped, "\\u{:04x}", u32::from(character)); // writing to a String cannot fail
        } else {
            escaped.push(character);
        }
    }
    escaped
}

/// Escapes control characters including line breaks, so that the text cannot forge another line.
pub fn line(line: &str) -> String {
    text(line).replace('\n', "\\n")
}

/// Replaces line breaks and tabs with spaces, and escapes other control characters. A JSON document keeps its value.
pub fn flattened(value: &str) -> String {
    text(&value.replace(['\n', '\r', '\t'], " "))
}

/// Escapes `value` and indents its continuation lines, so that they cannot be mistaken for the surrounding output.
pub fn indented(value: &str) -> String {
    text(value).replace('\n', "\n    ")
}

/// Whether this is a C0 or C1 control, DEL, a Unicode line separator or a bidirectional control.
fn is_control(character: char) -> bool {
    character.is_control()
        || matches!(character, '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn control_characters_are_escaped_and_other_text_is_kept() {
        let escaped = text("\x1b[2J\r\x7f\u{9b}\u{202e}\u{2066}\u{2028}");
        assert_eq!(escaped, r"\u001b[2J\u000d\u007f\u009b\u202e\u2066\u2028");
        assert_eq!(text(&escaped), escaped);
        assert_eq!(text("обработка\t処理\r\n"), "обработка\t処理\n");
        assert_eq!((line("a\nb"), indented("a\nb")), (r"a\nb".to_owned(), "a\n    b".to_owned()));
    }

    #[test]
    fn escaped_json_parses_to_the_original_value() {
        let value: String = ('\0'..'\u{2100}').flat_map(|character| ['\\', character]).collect();
        let escaped = flattened(&format!("[\r\t{}\n]", serde_json::json!(value)));
        assert!(!escaped.contains(is_control));
        assert_eq!(serde_json::from_str::<[String; 1]>(&escaped).expect("it is JSON"), [value]);
    }
}
