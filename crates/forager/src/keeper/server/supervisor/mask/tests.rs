//! Tests of secret masking: fixed examples, and property tests with random secrets, encodings and read sizes.

mod encoders;

use antfarm_testkit::Random;
use serde_json::{Value, json};

use super::*;
use encoders::{INNERMOST, NESTABLE, base64, pick};

const ROUNDS: usize = 2_000;

/// Masks `input`, read in pieces of the sizes that `size` returns.
fn masked(secrets: &Secrets, input: &[u8], end: StreamEnd, mut size: impl FnMut() -> usize) -> String {
    let (mut masker, mut output, mut rest) = (Masker::new(secrets), Vec::new(), input);
    while !rest.is_empty() {
        let (read, later) = rest.split_at(size().min(rest.len()));
        output.extend_from_slice(&masker.push(read));
        rest = later;
    }
    output.extend(masker.finish(end));
    assert_eq!(masker.has_masked(), output != input);
    String::from_utf8_lossy(&output).into_owned()
}

#[track_caller]
fn check(values: &[&str], input: &str, expected: &str) {
    let secrets = Secrets::new(values.iter().copied());
    for size in 1..=input.len() {
        let output = masked(&secrets, input.as_bytes(), StreamEnd::Complete, || size);
        assert_eq!(output, expected, "{input:?} in reads of {size}");
    }
}

fn random_text(rng: &mut Random, characters: Range<usize>) -> String {
    const PARTS: [&str; 32] = [
        "a", "n", "u", "x", "Z", "0", "7", " ", "+", "/", "\\", "\"", "'", "%", "&", "<", ">", ";", "#", "=", "$", "~",
        "\t", "\u{8}", "\u{1b}", "ä", "€", "😀", "%41", "&amp;", "\\n", "\\u0041",
    ];
    (0..rng.in_range(characters)).map(|_| pick(rng, &PARTS)).collect()
}

/// Generates a secret that cannot occur in the output of `random_text`.
fn random_secret(rng: &mut Random) -> String {
    format!("{}QRSTV{}", random_text(rng, 0..12), random_text(rng, 0..12)).trim().to_owned()
}

#[test]
fn a_secret_is_masked_even_if_it_is_split_across_reads() {
    let key = "-----BEGIN-----\nfirst+line\n}\nsecond+line";
    check(&[], "hunter2", "hunter2");
    check(&["hunter2"], "a hunter2 hunhunter2hunter2 hunter", "a *** hun****** hunter");
    check(&["abab"], "xabababx", "x***x");
    check(&["abcd", "cdef"], "abcdef abcd cdef", "*** *** ***");
    check(&["abcd", "abcdefgh"], "abcdefgh abcdefg", "*** ***efg");
    check(&["bcde", "abcdefgh"], "abcdef", "a***f");
    check(&[key], &format!("<{key}>"), "<***>");
    check(&[key], "1: first+line\n2: }", "1: ***\n2: }");
}

#[test]
fn common_encodings_of_a_secret_are_masked() {
    let spellings = [
        r#"a\/b\u0026c d'\u00E4\"\ud83d\uDE00"#,
        r#"a\\\/b\\u0026c d'ä\\\"😀"#,
        "a%2Fb%26c+d%27%c3%a4%22%F0%9F%98%80",
        "a%252Fb%2526c%2Bd%2527%25C3%25A4%2522😀",
        r#"a/b&c d\'\xc3\xa4"\xf0\x9f\x98\x80"#,
        r#"a/b&c d\'\xe4"\U0001f600"#,
        r#"a/b\&c\ d\'\303\244\"\u{1f600}"#,
        r#"a/b&c d'\''ä"😀"#,
        "a&#x2F;b&amp;c d&#039;&#228;&quot;&#128512;",
    ];
    for spelling in spellings {
        check(&["a/b&c d'ä\"😀"], &format!("<{spelling}>"), "<***>");
    }
    check(&["s3cr3t-value"], "Basic dXNlcjpzM2NyM3QtdmFsdWU=", "Basic dXNlcjp***=");
    check(&["a/b c&def"], "Basic aWQ6YSUyRmIrYyUyNmRlZg==", "Basic aWQ6***==");
}

#[test]
fn invalid_escape_sequences_are_left_unchanged_and_do_not_prevent_masking() {
    let broken = r"\ \u12 \ud83d\u0041 \udc00 \u{110000} \UFFFFFFFF \400 %4 %zz &#99999999999999; &#; &am 100%";
    check(&["hunter2"], broken, broken);
    check(&["hunter2"], r"\ud83d\u0068unter2 %%68unter2 &&#104;unter2 \hunter2", r"\ud83d*** %*** &*** \***");
    check(&["ab/cd%4"], "ab%2Fcd%4", "***");
    check(&["data_lake"], "data/lake data-lake DATA_LAKE", "data/lake data-lake DATA_LAKE");
}

#[test]
fn a_form_encoded_secret_in_a_basic_auth_header_is_masked_for_every_common_encoder() {
    for encoded in ["a~b%2Ac%21+d", "a~b%2Ac%21%20d", "a%7Eb*c%21+d", "a%7Eb%2Ac%21+d", "a~b*c!%20d"] {
        let header = base64(format!("id:{encoded}").as_bytes(), "+/");
        let padding = &header[header.trim_end_matches('=').len()..];
        check(&["a~b*c! d"], &header, &format!("aWQ6***{padding}"));
    }
}

#[test]
fn a_short_secret_does_not_cause_ordinary_text_to_be_masked() {
    check(&["ää"], "ää 5O Tk k5 5OQ", "*** 5O Tk k5 5OQ");
}

#[test]
fn a_secret_is_masked_under_up_to_three_nested_encodings() {
    let mut rng = Random::named("encoders");
    for _ in 0..ROUNDS {
        let secret = random_secret(&mut rng);
        let (before, after) = (random_text(&mut rng, 0..8), random_text(&mut rng, 0..8));
        let mut parts = [format!("{before}|"), secret.clone(), "|".to_owned(), after];
        let mut names = Vec::new();
        for depth in 0..rng.in_range(1..4) {
            let is_innermost = depth == 0 && rng.in_range(0..4) == 0;
            let (name, encode) = if is_innermost { pick(&mut rng, &INNERMOST) } else { pick(&mut rng, &NESTABLE) };
            parts = parts.map(|part| encode(&part, &mut rng));
            names.push(name);
        }
        let (secrets, input) = (Secrets::new([&*secret].into_iter()), parts.concat());
        let output = masked(&secrets, input.as_bytes(), StreamEnd::Complete, || rng.in_range(1..20));
        // The masker may decode the layers in a different order than they were encoded. A secret's final backslash then
        // pairs with the backslash of the next escape, so the mask may cover part of that escape.
        let kept = |skipped: usize| format!("{}***{}{}", parts[0], &parts[2][skipped..], parts[3]);
        let most_skipped = if secret.ends_with('\\') { parts[2].len() } else { 0 };
        assert!(
            (0..=most_skipped).any(|skipped| output == kept(skipped)),
            "{secret:?} under {names:?}: {input} became {output}"
        );
    }
}

#[test]
fn masking_base64_hides_every_character_that_depends_only_on_the_secret() {
    let mut rng = Random::named("base64");
    for _ in 0..ROUNDS {
        let secret = random_secret(&mut rng);
        let (before, after) = (random_text(&mut rng, 0..60), random_text(&mut rng, 0..3));
        let text = base64(format!("{before}{secret}{after}").as_bytes(), pick(&mut rng, &["+/", "-_"]));
        // The Base64 characters from `start` to `end` depend only on the secret, not on the bytes around it.
        let (start, end) = ((8 * before.len()).div_ceil(6), 8 * (before.len() + secret.len()) / 6);
        let (width, line_break) = (pick(&mut rng, &[60, 64, 76, usize::MAX]), pick(&mut rng, &["\n", "\r\n"]));
        let (name, encode) = pick(&mut rng, &NESTABLE);
        let characters: Vec<String> = (text.chars().zip(1..))
            .map(|(character, count)| format!("{character}{}", if count % width == 0 { line_break } else { "" }))
            .map(|character| encode(&character, &mut rng))
            .collect();
        let (secrets, input) = (Secrets::new([&*secret].into_iter()), characters.concat());
        let output = masked(&secrets, input.as_bytes(), StreamEnd::Complete, || rng.in_range(1..20));
        let (head, tail) = output.split_once("***").unwrap_or_else(|| panic!("{secret:?} under {name}: {input}"));
        let most_tail = encode(line_break, &mut rng).len().max(12) + characters[end..].concat().len();
        let is_covered = characters[..start].concat().starts_with(head) && input.ends_with(tail);
        assert!(is_covered && tail.len() <= most_tail, "{secret:?} under {name}: {input} became {output}");
    }
}

#[test]
fn a_partial_secret_at_the_end_of_a_possibly_truncated_stream_is_masked() {
    let secrets = Secrets::new(["wJalrXUtn/K7MDENG"].into_iter());
    for (input, expected) in [("key wJalrXUtn%2FK7%4", "key ***"), ("key wJalrXUt", "key ***"), ("a w", "a w")] {
        assert_eq!(masked(&secrets, input.as_bytes(), StreamEnd::MaybeCut, || 1), expected);
        assert_eq!(masked(&secrets, input.as_bytes(), StreamEnd::Complete, || 1), input);
    }
}

#[test]
fn the_masker_returns_a_complete_line_without_buffering_any_of_it() {
    let secrets = Secrets::new(["hunter2"].into_iter());
    for line in ["50%\n", "a \\\n", "a &\n", "hunter\n"] {
        assert_eq!(Masker::new(&secrets).push(line.as_bytes()), line.as_bytes());
    }
}

/// This also checks linear time: a search that restarted at each byte would take some 10^10 steps on this input.
#[test]
fn the_masker_buffers_a_bounded_amount_when_output_repeats_a_long_prefix_of_a_secret() {
    let secret = format!("{}b", "a".repeat((64 << 10) - 1));
    let secrets = Secrets::new([&*secret].into_iter());
    for (unit, bytes_per_character) in [("a", 1), (r"a\u0061%61", 6), (r"\", 1), ("\r", 1)] {
        let (mut masker, read) = (Masker::new(&secrets), unit.repeat(1_000));
        for _ in 0..400 {
            masker.push(read.as_bytes());
            assert!(masker.pending.len() <= bytes_per_character * secret.len(), "{unit:?}");
        }
        assert!(!masker.has_masked());
    }
}

#[test]
fn masking_json_replaces_secrets_in_keys_and_values_without_changing_the_structure() {
    for (secret, text, expected) in [
        ("1234", r#"{"pin": -91234.5, "n": 12}"#, Some(r#"{"pin": "***", "n": 12}"#)),
        ("null", "[null]", Some(r#"["***"]"#)),
        ("nabc", r#""x\nabcnabc""#, Some(r#""x******""#)),
        ("de00z", r#""a\ud83d\ude00z""#, Some(r#""a***""#)),
        (r"abc\", r#""abc\"d""#, Some(r#""***d""#)),
        (
            r#"{"id": 7, "key": "k"}"#,
            "\u{feff}[{\"id\": 7, \"key\": \"k\"}]",
            Some("\u{feff}[{\"***\": \"***\", \"***\": \"***\"}]"),
        ),
        ("[[]]", r#"[[[]], "[[]]"]"#, None),
        ("1234", "pin 1234", None),
    ] {
        let masked = Secrets::new([secret].into_iter()).mask_json(text.as_bytes());
        assert_eq!(masked.as_deref(), expected.map(str::as_bytes), "{text}");
    }
}

#[test]
fn masked_json_stays_valid_when_any_substring_of_it_is_the_secret() {
    let mut rng = Random::named("json");
    for _ in 0..ROUNDS {
        let strings = [(); 2].map(|()| encoders::any_json(&random_text(&mut rng, 0..10), &mut rng));
        let rest = json!([rng.in_range(0..1_000_000), true, null, {"a": -1.5e-7}]);
        let text = format!(r#"{{"{}": ["{}", {rest}]}}"#, strings[0], strings[1]);
        let part: String = text.chars().skip(rng.in_range(0..text.chars().count())).take(rng.in_range(4..20)).collect();
        if part.trim().len() < 4 || !part.contains(char::is_alphanumeric) {
            continue;
        }
        let masked = Secrets::new([&*part].into_iter()).mask_json(text.as_bytes()).expect(&text);
        let masked = String::from_utf8(masked).expect(&text);
        assert!(serde_json::from_str::<Value>(&masked).is_ok(), "{part:?} in {text} gives {masked}");
        assert!(!masked.contains(part.trim()), "{part:?} in {text} gives {masked}");
    }
}
