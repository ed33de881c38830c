//! Random mutations of the kinds that tend to break decoders.

use crate::random::Random;

/// Mutated inputs are truncated to this length.
pub(crate) const MAX_INPUT_BYTES: usize = 64 << 10;

const BOUNDARY_VALUES: [u64; 16] = [
    0,
    1,
    2,
    0x7f,
    0x80,
    0xff,
    0x7fff,
    0x8000,
    0xffff,
    0x7fff_ffff,
    0x8000_0000,
    0xffff_ffff,
    1 << 32,
    1 << 48,
    0x7fff_ffff_ffff_ffff,
    u64::MAX,
];

/// Decimal numbers that overflow common types or have an unusual form.
const UNUSUAL_DECIMALS: [&str; 12] = [
    "0",
    "-1",
    "-0",
    "00",
    "1.0",
    "1e9",
    "4294967296",
    "9223372036854775808",
    "18446744073709551615",
    "18446744073709551616",
    "1e999999",
    "0.00000000000000000000001",
];

/// Applies one or more random mutations to a random input from `pool`.
pub(crate) fn mutated(random: &mut Random, pool: &[Vec<u8>], tokens: &[&str]) -> Vec<u8> {
    let mut bytes = pool[random.index(pool.len())].clone();
    let mut more = true;
    while more {
        mutate_once(random, &mut bytes, pool, tokens);
        bytes.truncate(MAX_INPUT_BYTES);
        more = random.once_in(2);
    }
    bytes
}

fn mutate_once(random: &mut Random, bytes: &mut Vec<u8>, pool: &[Vec<u8>], tokens: &[&str]) {
    let length = bytes.len();
    match random.index(14) {
        0 if length > 0 => bytes[random.index(length)] ^= 1 << random.index(8),
        1 if length > 0 => bytes[random.index(length)] = low_byte(random.next()),
        2 => overwrite_number(random, bytes),
        3 => {
            let fresh: Vec<u8> = (0..=random.index(8)).map(|_| low_byte(random.next())).collect();
            insert(random, bytes, &fresh);
        }
        4 if !tokens.is_empty() => {
            let token = random.one_of(tokens);
            insert(random, bytes, token.as_bytes());
        }
        5 => drop(bytes.drain(random.range(length))),
        6 => bytes.truncate(random.index(length + 1)),
        7 => repeat(random, bytes),
        8 => {
            let other = &pool[random.index(pool.len())];
            let (at, piece) = (random.range(length), random.range(other.len()));
            bytes.splice(at, other[piece].iter().copied());
        }
        9 => {
            let piece = bytes[random.range(length)].to_vec();
            insert(random, bytes, &piece);
        }
        10 => overwrite_varint(random, bytes),
        11 => replace_digits(random, bytes),
        12 => {
            let range = random.range(length);
            bytes[range].reverse();
        }
        _ => {
            let range = random.range(length);
            let fill = random.one_of(&[0, 0xff, b' ', b'[', b'"', b'0']);
            bytes[range].fill(fill);
        }
    }
}

fn insert(random: &mut Random, bytes: &mut Vec<u8>, piece: &[u8]) {
    let at = random.index(bytes.len() + 1);
    bytes.splice(at..at, piece.iter().copied());
}

/// Overwrites 1, 2, 4 or 8 bytes with a boundary value, or with a number near the input's length.
fn overwrite_number(random: &mut Random, bytes: &mut [u8]) {
    let width = 1 << random.index(4);
    if bytes.len() < width {
        return;
    }
    let at = random.index(bytes.len() - width + 1);
    let number = boundary_value(random, bytes.len());
    if random.once_in(3) {
        bytes[at..at + width].copy_from_slice(&number.to_be_bytes()[8 - width..]);
    } else {
        bytes[at..at + width].copy_from_slice(&number.to_le_bytes()[..width]);
    }
}

/// Replaces one byte with a boundary value in bincode's varint encoding, which starts with a width marker.
fn overwrite_varint(random: &mut Random, bytes: &mut Vec<u8>) {
    let at = random.index(bytes.len() + 1);
    let number = boundary_value(random, bytes.len()).to_le_bytes();
    let (mark, width) = random.one_of(&[(251, 2), (252, 4), (253, 8)]);
    let after = (at + 1).min(bytes.len());
    bytes.splice(at..after, std::iter::once(mark).chain(number.into_iter().take(width)));
}

fn boundary_value(random: &mut Random, length: usize) -> u64 {
    let near = [random.one_of(&BOUNDARY_VALUES), length as u64, 1 << random.index(40)];
    random.one_of(&near).wrapping_add(random.one_of(&[0, 0, 1, u64::MAX]))
}

/// Replaces a run of ASCII digits with one of `UNUSUAL_DECIMALS`.
fn replace_digits(random: &mut Random, bytes: &mut Vec<u8>) {
    let from = random.index(bytes.len());
    let Some(start) = bytes[from..].iter().position(u8::is_ascii_digit).map(|more| from + more) else { return };
    let end = start + bytes[start..].iter().take_while(|byte| byte.is_ascii_digit()).count();
    bytes.splice(start..end, random.one_of(&UNUSUAL_DECIMALS).bytes());
}

/// Repeats a random range: usually a few times, and sometimes up to the maximum input length.
fn repeat(random: &mut Random, bytes: &mut Vec<u8>) {
    let range = random.range(bytes.len());
    let piece = bytes[range.clone()].to_vec();
    let room = MAX_INPUT_BYTES.saturating_sub(bytes.len()) / piece.len().max(1);
    let times = if random.once_in(16) { room } else { random.index(8).min(room) };
    bytes.splice(range.end..range.end, piece.repeat(times));
}

fn low_byte(number: u64) -> u8 {
    number.to_le_bytes()[0]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mutations_are_reproducible_and_within_the_length_limit() {
        let pool = [b"{\"a\": [1, 22, 333]}".to_vec(), Vec::new()];
        let all = |seed| {
            let mut random = Random::with_name(seed, "this");
            (0..5_000).map(|_| mutated(&mut random, &pool, &["null"])).collect::<Vec<_>>()
        };
        let once = all(1);
        assert_eq!(once, all(1));
        assert_ne!(once, all(2));
        assert!(once.iter().all(|bytes| bytes.len() <= MAX_INPUT_BYTES));
        assert!(once.iter().any(|bytes| bytes.len() > MAX_INPUT_BYTES / 2));
    }
}
