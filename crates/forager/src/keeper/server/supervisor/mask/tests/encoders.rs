//! Encoders that follow the rules of real programs and standards.

use antfarm_testkit::Random;
use serde_json::Value;

type Encoder = (&'static str, fn(&str, &mut Random) -> String);

/// Encoders that may be applied to the output of any other encoder.
pub(super) const NESTABLE: [Encoder; 13] = [
    ("serde_json", |text, _| json(text)),
    ("Go's encoding/json", |text, _| escape(&json(text), |c| "<>&".contains(c), |c| utf16(c, false))),
    ("PHP's json_encode", |text, _| escape(&json(text).replace('/', r"\/"), |c| !c.is_ascii(), |c| utf16(c, false))),
    ("any JSON", any_json),
    ("encodeURI", |text, _| escape(text, |c| !is_in(c, ";,/?:@&=+$-_.!~*'()#"), |c| bytes(c, |b| format!("%{b:02X}")))),
    ("any form encoding", any_form),
    ("an HTTP quoted string", |text, _| escape(text, |c| "\"\\".contains(c), |c| format!("\\{c}"))),
    ("Rust's escape_default", |text, _| text.escape_default().to_string()),
    ("Python's repr of bytes", |text, _| text.as_bytes().escape_ascii().to_string()),
    ("bash's $'…'", |text, _| escape(text, |c| !is_in(c, " "), |c| bytes(c, |b| format!("\\{b:03o}")))),
    ("bash's printf %q", |text, _| escape(text, |c| c == ' ' || c.is_ascii_punctuation(), |c| format!("\\{c}"))),
    ("Python's html.escape", |text, _| html(text).replace('"', "&quot;").replace('\'', "&#x27;")),
    ("numeric HTML references", |text, _| escape(text, |c| !is_in(c, ""), |c| format!("&#{};", u32::from(c)))),
];

/// Encoders that the masker recognizes only when they are applied directly to the secret.
pub(super) const INNERMOST: [Encoder; 5] = [
    ("bash's set -x", |text, _| text.replace('\'', r"'\''")),
    ("Python's shlex.quote", |text, _| text.replace('\'', r#"'"'"'"#)),
    ("SQL", |text, _| text.replace('\'', "''")),
    ("CSV", |text, _| text.replace('"', "\"\"")),
    ("Python's ascii", |text, _| {
        escape(
            &text.replace('\\', r"\\"),
            |c| !c.is_ascii() || c.is_control(),
            |c| match u32::from(c) {
                code @ ..0x100 => format!("\\x{code:02x}"),
                code @ ..0x1_0000 => format!("\\u{code:04x}"),
                code => format!("\\U{code:08x}"),
            },
        )
    }),
];

pub(super) fn pick<T: Copy>(rng: &mut Random, choices: &[T]) -> T {
    choices[rng.in_range(0..choices.len())]
}

/// Encodes each character in a randomly chosen form that JSON (RFC 8259) allows.
pub(super) fn any_json(text: &str, rng: &mut Random) -> String {
    let spell = |character: char| match rng.in_range(0..4) {
        0 => utf16(character, rng.in_range(0..2) == 0),
        1 if character == '/' => r"\/".to_owned(),
        _ => json(&character.to_string()),
    };
    text.chars().map(spell).collect()
}

/// Encodes `data` as Base64 (RFC 4648), with `symbols` as the last two characters of the alphabet.
pub(super) fn base64(data: &[u8], symbols: &str) -> String {
    let alphabet: Vec<char> = ('A'..='Z').chain('a'..='z').chain('0'..='9').chain(symbols.chars()).collect();
    let group = |group: &[u8]| {
        let bits = (0..3).fold(0, |bits, index| bits << 8 | usize::from(group.get(index).copied().unwrap_or(0)));
        [0, 1, 2, 3].map(|index| if index > group.len() { '=' } else { alphabet[bits >> (18 - 6 * index) & 63] })
    };
    data.chunks(3).flat_map(group).collect()
}

fn any_form(text: &str, rng: &mut Random) -> String {
    let spell = |character: char| match rng.in_range(0..4) {
        0 | 1 if character == ' ' => "+".to_owned(),
        0..=2 if is_in(character, "-._~") => character.to_string(),
        _ if rng.in_range(0..2) == 0 => bytes(character, |byte| format!("%{byte:02x}")),
        _ => bytes(character, |byte| format!("%{byte:02X}")),
    };
    text.chars().map(spell).collect()
}

fn json(text: &str) -> String {
    let quoted = Value::from(text).to_string();
    quoted[1..quoted.len() - 1].to_owned()
}

fn html(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;")
}

fn escape(text: &str, is_escaped: fn(char) -> bool, spell: fn(char) -> String) -> String {
    text.chars().map(|character| if is_escaped(character) { spell(character) } else { character.into() }).collect()
}

fn is_in(character: char, punctuation: &str) -> bool {
    character.is_ascii_alphanumeric() || punctuation.contains(character)
}

fn utf16(character: char, is_upper: bool) -> String {
    let spell = |unit: &u16| if is_upper { format!("\\u{unit:04X}") } else { format!("\\u{unit:04x}") };
    character.encode_utf16(&mut [0; 2]).iter().map(spell).collect()
}

fn bytes(character: char, spell: fn(u8) -> String) -> String {
    character.to_string().bytes().map(spell).collect()
}
