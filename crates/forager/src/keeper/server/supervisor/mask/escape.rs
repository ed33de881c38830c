//! Decodes one escape sequence.

/// The length of the longest escape sequence, a surrogate pair such as `\ud83d\ude00`.
pub(super) const MAX_ESCAPE_BYTES: usize = 12;

const ENTITIES: [(&[u8], u8); 5] =
    [(b"amp;", b'&'), (b"lt;", b'<'), (b"gt;", b'>'), (b"quot;", b'"'), (b"apos;", b'\'')];

/// The result of decoding a possible escape sequence.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Decoded {
    /// The bytes are a prefix of an escape sequence.
    Incomplete,
    /// The bytes are not an escape sequence.
    Invalid,
    Byte(u8),
    Character(char),
}

/// Decodes a possible escape sequence. Every shorter prefix of `bytes` must have been [`Decoded::Incomplete`].
pub(super) fn decode(bytes: &[u8]) -> Decoded {
    let decoded = match bytes {
        [b'\\', rest @ ..] => backslash(rest),
        [b'%', digits @ ..] => fixed(digits, 2, 16, byte),
        [b'&', b'#', b'x' | b'X', digits @ ..] => terminated(digits, b';', 16),
        [b'&', b'#', digits @ ..] => terminated(digits, b';', 10),
        [b'&', name @ ..] => match ENTITIES.iter().find(|(entity, _)| entity.starts_with(name)) {
            Some((entity, value)) if *entity == name => Decoded::Byte(*value),
            Some(_) => Decoded::Incomplete,
            None => Decoded::Invalid,
        },
        _ => Decoded::Invalid,
    };
    if decoded == Decoded::Incomplete && bytes.len() >= MAX_ESCAPE_BYTES { Decoded::Invalid } else { decoded }
}

/// Decodes the backslash escapes of JSON, HTTP's quoted strings, and the string literals of C, Go, Python, Rust and
/// shells.
fn backslash(rest: &[u8]) -> Decoded {
    match rest {
        [] => Decoded::Incomplete,
        [b'u', b'{', digits @ ..] => terminated(digits, b'}', 16),
        [b'u', digits @ ..] => utf16(digits),
        [b'U', digits @ ..] => fixed(digits, 8, 16, character),
        [b'x', digits @ ..] => fixed(digits, 2, 16, byte),
        [b'0'..=b'3', ..] => fixed(rest, 3, 8, byte),
        [b'a'] => Decoded::Byte(0x07),
        [b'b'] => Decoded::Byte(0x08),
        [b't'] => Decoded::Byte(b'\t'),
        [b'n'] => Decoded::Byte(b'\n'),
        [b'v'] => Decoded::Byte(0x0b),
        [b'f'] => Decoded::Byte(0x0c),
        [b'r'] => Decoded::Byte(b'\r'),
        [b'e' | b'E'] => Decoded::Byte(0x1b),
        [other] if other.is_ascii_punctuation() || *other == b' ' => Decoded::Byte(*other),
        _ => Decoded::Invalid,
    }
}

/// Decodes the hexadecimal digits after `\u`, including the second escape of a UTF-16 surrogate pair.
fn utf16(rest: &[u8]) -> Decoded {
    let high = rest.get(..4).and_then(|digits| number(digits, 16)).filter(|unit| (0xd800..0xdc00).contains(unit));
    let Some(high) = high else { return fixed(rest, 4, 16, character) };
    match &rest[4..] {
        [] | [b'\\'] => Decoded::Incomplete,
        [b'\\', b'u', digits @ ..] => fixed(digits, 4, 16, |low| match low {
            0xdc00..0xe000 => character(0x1_0000 + ((high - 0xd800) << 10) + (low - 0xdc00)),
            _ => Decoded::Invalid,
        }),
        _ => Decoded::Invalid,
    }
}

fn fixed(digits: &[u8], count: usize, radix: u32, convert: impl FnOnce(u32) -> Decoded) -> Decoded {
    match number(digits, radix) {
        None => Decoded::Invalid,
        Some(_) if digits.len() < count => Decoded::Incomplete,
        Some(value) => convert(value),
    }
}

fn terminated(rest: &[u8], terminator: u8, radix: u32) -> Decoded {
    match rest.strip_suffix(&[terminator]) {
        Some(digits) => number(digits, radix).map_or(Decoded::Invalid, character),
        None => number(rest, radix).map_or(Decoded::Invalid, |_| Decoded::Incomplete),
    }
}

fn number(digits: &[u8], radix: u32) -> Option<u32> {
    digits
        .iter()
        .try_fold(0_u32, |value, digit| value.checked_mul(radix)?.checked_add(char::from(*digit).to_digit(radix)?))
}

fn byte(value: u32) -> Decoded {
    u8::try_from(value).map_or(Decoded::Invalid, Decoded::Byte)
}

fn character(value: u32) -> Decoded {
    char::from_u32(value).map_or(Decoded::Invalid, Decoded::Character)
}
