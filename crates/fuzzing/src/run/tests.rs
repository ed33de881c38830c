//! Tests that a run detects each kind of failure.

use std::time::Duration;

use super::*;

fn outcome(
    target: Target,
    decode: impl Fn(&[u8]) -> Option<Vec<u8>> + Sync,
    properties: impl Fn(&[u8], Vec<u8>) + Sync,
) -> Result<String, String> {
    let settings = Settings { seed: 7, cases: 3_000, time_limit: Duration::from_mins(1), trace: None };
    let run = Run::of(target, settings, &decode, &properties);
    run.run_all_inputs().inspect_err(|failure| {
        let kept = failure.split_once("kept: ").and_then(|(_, rest)| rest.split_once(", for"));
        let _ = kept.map(|(path, _)| std::fs::remove_file(path));
    })
}

fn target() -> Target {
    Target::new(env!("CARGO_MANIFEST_DIR"), "nothing").sample("ab")
}

#[test]
fn fuzzing_succeeds_for_a_decoder_that_only_copies_its_input() {
    let result = outcome(target(), |bytes| Some(bytes.to_vec()), |bytes, read| assert_eq!(bytes, read));
    assert!(
        result.as_ref().is_ok_and(|line| line.starts_with("fuzzed nothing: 3003 inputs, 3003 accepted")),
        "{result:?}"
    );
}

#[test]
fn a_panic_fails_the_run_and_is_reported_with_the_minimized_input() {
    let decode = |bytes: &[u8]| {
        assert!(!bytes.contains(&0xff), "unexpected");
        Some(Vec::new())
    };
    let failure = outcome(target(), decode, |_, _| ()).expect_err("it panics");
    assert!(failure.contains("panicked: unexpected\n  input: 1 bytes: \\xff"), "{failure}");
}

#[test]
fn exceeding_the_memory_limit_fails_the_run() {
    let decode = |bytes: &[u8]| Some(vec![0; if bytes.first() == Some(&b'b') { 70_000 } else { 60_000 }]);
    let failure = outcome(target(), decode, |_, _| ()).expect_err("it takes more than 64 KiB");
    assert!(failure.contains("held 70000 bytes at once, and its input accounts for 65538"), "{failure}");
    let decode = |bytes: &[u8]| Some(vec![0; bytes.len() * 3]);
    let failure = outcome(target().dense(|elements| vec![b'x'; elements]), decode, |_, _| ());
    assert!(failure.is_err_and(|failure| failure.contains("at once")));
    let result = outcome(target().dense(|elements| vec![b'x'; elements]).takes(3), decode, |_, _| ());
    assert!(result.as_ref().is_ok_and(|line| line.contains("memory 2.8 times the input of 3 allowed")), "{result:?}");
}

#[test]
fn a_violated_property_fails_the_run() {
    let properties = |bytes: &[u8], _| assert_ne!(bytes.len(), 7, "seven");
    let failure = outcome(target(), |_| Some(Vec::new()), properties).expect_err("seven bytes come soon");
    assert!(failure.contains("does not keep a promise: ") && failure.contains("seven"), "{failure}");
}

#[test]
#[should_panic(expected = "a sample is refused: ab")]
fn fuzzing_fails_if_the_decoder_refuses_a_sample_input() {
    let _ = outcome(target(), |_| None, |_, _| ());
}
