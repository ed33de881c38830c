//! Tests of log offsets, chunks and objects.

use super::object::{decode, encode};
use super::*;

/// A log object without its digest.
pub(super) const GOLDEN_BODY: &[u8] = b"\x01\x02\0\0\0\x05\0\0\0\0\0\0\0a\xffz\n";

fn log_of(bytes: &[u8]) -> Log {
    let mut log = Log::default();
    bytes.chunks(10_007).for_each(|piece| log.push(piece));
    log
}

/// Reads chunks as a client does, and marks omissions.
fn read_all(slice: impl Fn(u64) -> Slice) -> String {
    let (mut text, mut offset) = (String::new(), 0);
    loop {
        let chunk = slice(offset).into_chunk(0, offset, false);
        text.extend((chunk.omitted > 0).then(|| format!("<{}>", chunk.omitted)));
        text.push_str(std::str::from_utf8(&chunk.data).expect("no character is split"));
        offset = chunk.next;
        if !chunk.more {
            return text;
        }
    }
}

#[test]
fn a_long_log_keeps_its_beginning_and_end_and_counts_the_omitted_bytes() {
    let text: String = (0..200_000).flat_map(|number: u32| [number.to_string(), "\n".to_owned()]).collect();
    let whole = HEAD_BYTES + TAIL_BYTES;
    for len in [0, 1, LARGEST_LOG_BYTES, LARGEST_LOG_BYTES + 1, HEAD_BYTES + 1, whole, whole + 1, text.len()] {
        let text = &text[..len];
        let expected = match len.saturating_sub(whole) {
            0 => text.to_owned(),
            omitted => format!("{}<{omitted}>{}", &text[..HEAD_BYTES], &text[len - TAIL_BYTES..]),
        };
        let (log, last) = (log_of(text.as_bytes()), &text.as_bytes()[len.saturating_sub(LARGEST_LOG_BYTES)..]);
        assert!(read_all(|offset| log.slice(Some(offset))) == expected, "{len} bytes");
        assert!(log.slice(None).bytes == last, "{len} bytes");
        assert!(log.slice(Some(u64::MAX)).bytes.is_empty());
        // The keeper sends the end of a log separately from the rest, so check that the two parts rejoin.
        let mut joined = Log::from(log.before_end().unwrap_or_default().to_parts());
        joined.push(&log.end());
        assert!(read_all(|offset| joined.slice(Some(offset))) == expected, "{len} bytes");
    }
}

#[test]
fn a_utf8_character_is_never_split_between_log_chunks() {
    let text = "€".repeat(LARGEST_LOG_BYTES);
    let log = log_of(text.as_bytes());
    assert!(read_all(|offset| log.slice(Some(offset))) == text);
    let unfinished = |running| log_of(b"a\xe2\x82").slice(Some(0)).into_chunk(0, 0, running);
    assert_eq!((&unfinished(true).data[..], unfinished(true).next, unfinished(true).more), (&b"a"[..], 1, false));
    assert_eq!((&unfinished(false).data[..], unfinished(false).next), (&b"a\xe2\x82"[..], 3));
}

#[test]
fn chunks_keep_every_byte_wherever_their_border_falls() {
    let awkward = b"\xff\0\r\n\xf0\x9f\x90\x9c\xe2\x82\r\r\xc3";
    for before in LARGEST_LOG_BYTES - awkward.len()..=LARGEST_LOG_BYTES {
        let written = [&vec![b'.'; before][..], awkward].concat();
        let log = log_of(&written);
        let first = log.slice(Some(0)).into_chunk(0, 0, false);
        let second = log.slice(Some(first.next)).into_chunk(0, first.next, false);
        assert!(!second.more && [first.data, second.data].concat() == written, "{before} bytes before");
    }
}

#[test]
fn a_log_object_matches_its_golden_bytes_and_corruption_is_detected() {
    let log = Log::from((b"a\xffz\n".to_vec(), 2, 5));
    let object = encode(&log);
    assert_eq!(object, [GOLDEN_BODY, blake3::hash(GOLDEN_BODY).as_bytes()].concat());
    assert_eq!(decode(&object), Some(log));
    for at in 0..object.len() {
        let mut flipped = object.clone();
        flipped[at] ^= 1;
        assert_eq!((decode(&flipped), decode(&object[..at])), (None, None), "byte {at}");
    }
}
