//! Generates the search patterns of a secret: its plain, quoted, Latin-1 and Base64 forms.

use std::fmt::Write as _;

/// The shortest line of a multi-line secret that is masked on its own. Shorter lines, such as a lone brace, occur in
/// ordinary output.
const MIN_LINE_BYTES: usize = 8;

/// The longest secret that is also searched for in the extra encodings that `Authorization: Basic` headers use.
const MAX_PASSWORD_BYTES: usize = 1 << 10;

/// The minimum length of a pattern. Shorter ones, such as the Base64 of a two-letter Latin-1 secret, would match
/// ordinary text.
const MIN_PATTERN_BYTES: usize = 4;

/// For each common URL form encoder, the punctuation that it leaves unescaped and its encoding of a space. The entries
/// cover Go, Python, Java, `URLSearchParams`, PHP and `encodeURIComponent`.
const FORM_ENCODERS: [(&[u8], &str); 5] =
    [(b"-._~", "+"), (b"-._~", "%20"), (b"-._*", "+"), (b"-._", "+"), (b"-._~!*'()", "%20")];

/// The ways to escape a quote inside a quoted string: in shells (two ways), in SQL and YAML, and in CSV.
const QUOTES: [(char, &str); 4] = [('\'', r"'\''"), ('\'', r#"'"'"'"#), ('\'', "''"), ('"', r#""""#)];

/// The letters and digits of both Base64 alphabets.
const BASE64: &[u8; 62] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789";

/// The last two characters of the standard and of the URL-safe alphabet.
const BASE64_SYMBOLS: [[u8; 2]; 2] = [*b"+/", *b"-_"];

/// Returns all byte strings to search for in order to mask one secret. Their total length is linear in the secret's
/// length.
pub(super) fn of(value: &str) -> Vec<Vec<u8>> {
    let value = value.trim();
    let lines = value.lines().map(str::trim).filter(|line| line.len() >= MIN_LINE_BYTES);
    let mut patterns = Vec::new();
    for text in lines.chain([value]) {
        let quoted = QUOTES.iter().map(|(quote, spelling)| text.replace(*quote, spelling).into_bytes());
        patterns.extend(quoted.chain([text.into(), latin_1(text)]));
    }
    patterns.extend(base64(value.as_bytes()));
    if value.len() <= MAX_PASSWORD_BYTES {
        // In `Authorization: Basic`, some clients send the secret as Latin-1, and OAuth 2 clients form-encode it first.
        patterns.extend(base64(&latin_1(value)));
        patterns.extend(FORM_ENCODERS.iter().flat_map(|encoder| base64(form_encoded(value, *encoder).as_bytes())));
    }
    patterns.retain(|pattern| pattern.len() >= MIN_PATTERN_BYTES);
    patterns.sort_unstable();
    patterns.dedup();
    patterns
}

/// Encodes `text` as Latin-1, as HTTP headers and Python's `\xe4` do. Characters outside Latin-1 stay UTF-8.
fn latin_1(text: &str) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(text.len());
    for character in text.chars() {
        match u8::try_from(character) {
            Ok(byte) => bytes.push(byte),
            Err(_) => bytes.extend_from_slice(character.encode_utf8(&mut [0; 4]).as_bytes()),
        }
    }
    bytes
}

fn form_encoded(text: &str, (kept, space): (&[u8], &str)) -> String {
    let mut encoded = String::new();
    for byte in text.bytes() {
        match byte {
            b' ' => encoded.push_str(space),
            _ if byte.is_ascii_alphanumeric() || kept.contains(&byte) => encoded.push(byte.into()),
            _ => drop(write!(encoded, "%{byte:02X}")),
        }
    }
    encoded
}

/// Returns the patterns that match `bytes` inside Base64 data: two for each alphabet and each alignment in a three-byte
/// group. One has the characters that depend only on `bytes`. The other adds the final character that results if no
/// data follows `bytes`.
fn base64(bytes: &[u8]) -> Vec<Vec<u8>> {
    let (mut patterns, bits) = (Vec::new(), 8 * bytes.len());
    let byte = |index: usize| usize::from(bytes.get(index).copied().unwrap_or(0));
    let sextet = |bit: usize| ((byte(bit / 8) << 8 | byte(bit / 8 + 1)) >> (10 - bit % 8)) & 63;
    for symbols in BASE64_SYMBOLS {
        let character = |value: usize| BASE64.get(value).copied().unwrap_or_else(|| symbols[value - BASE64.len()]);
        // `shared` is the number of bits of the first byte that share a Base64 character with the preceding byte.
        for shared in [0, 2, 4].into_iter().filter(|shared| *shared < bits) {
            let at_end: Vec<u8> = (shared..bits).step_by(6).map(sextet).map(character).collect();
            patterns.push(at_end[..(bits - shared) / 6].to_vec());
            patterns.push(at_end);
        }
    }
    patterns
}
