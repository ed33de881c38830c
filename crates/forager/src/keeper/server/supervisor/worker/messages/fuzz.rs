//! Fuzzes the decoder of a worker's replies.

use antfarm_fuzzing::Target;
use antfarm_protocol::JsonText;

use crate::fuzz::FOLDER;

const SAMPLES: [&str; 3] = [
    r#"{"id":7,"result":null}"#,
    r#"{"id":7,"result":{"a":[1.50,"\u00e4"]},"error":null,"retire":true,"other":[]}"#,
    r#"{"id":7,"error":"half \ud800","status":75,"retry":false}"#,
];

#[test]
fn fuzzed_worker_replies_are_refused_or_hold_json_or_a_failure() {
    let decode = |line: &[u8]| Some(super::reply(line, 7).ok()?.result.map(str::to_owned));
    Target::new(FOLDER, "worker_replies").samples(SAMPLES.map(|line| line.as_bytes().to_vec())).run(
        decode,
        |_, result| match result {
            Ok(json) => assert!(JsonText::new(json).is_ok()),
            Err(failure) => assert!((1..=255).contains(&failure.status)),
        },
    );
}
