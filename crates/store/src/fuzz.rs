//! Fuzz targets for listings, receipts and credentials files.

use antfarm_fuzzing::Target;

use crate::Receipt;
use crate::backend::s3::credentials;
use crate::listing::{BLOCK_BYTES, Contents};

/// A directory, a file with the content `abc`, and a link. These bytes must stay readable.
pub(crate) const LISTING: &str = concat!(
    r#"{"version":1,"blocks":["6437b3ac38465133ffb63b75273a8db548c558465d79db03fd359c6cd5bd9d85"],"entries":["#,
    r#"{"directory":{"path":"d","mode":488}},{"file":{"path":"d/f","mode":416,"size":3,"#,
    r#""digest":"6437b3ac38465133ffb63b75273a8db548c558465d79db03fd359c6cd5bd9d85"}},"#,
    r#"{"link":{"path":"l","target":"d/f"}}]}"#,
);

pub(crate) const CREDENTIALS: &str = "# keys\r\n[default]\r\naws_access_key_id = id\r\nAWS_SECRET_ACCESS_KEY=se=cret\r\n\
                                      [farm]\naws_access_key_id=a\naws_secret_access_key=b\naws_session_token=c\n";

#[test]
fn fuzzed_listings_are_refused_or_safe_and_round_trip() {
    let dense = |count: usize| {
        let entries: Vec<_> = (0..count).map(|n| format!(r#"{{"link":["{n:06}","a"]}}"#)).collect();
        format!(r#"{{"version":1,"blocks":[],"entries":[{}]}}"#, entries.join(",")).into_bytes()
    };
    // An entry of 20 bytes takes 64 in a growing list, and then moves through two more lists.
    let target = Target::new(env!("CARGO_MANIFEST_DIR"), "listings").sample(LISTING).takes(16).dense(dense);
    target.tokens(&["../", "/", "\\u0000", "\"file\"", "\"link\"", "\"directory\""]).run(
        Contents::decode,
        |_, contents| {
            let entries: Vec<_> = contents.listing.entries.iter().map(|file| file.entry.clone()).collect();
            assert_eq!(antfarm_files::check_entries(&entries), Ok(()));
            assert_eq!(contents.listing.bytes().div_ceil(BLOCK_BYTES), contents.blocks.len() as u64);
            assert_eq!(Contents::decode(&contents.encode()), Some(contents));
        },
    );
}

#[test]
fn fuzzed_credentials_files_yield_only_keys_that_fit_in_a_header() {
    Target::new(env!("CARGO_MANIFEST_DIR"), "credentials_files").sample(CREDENTIALS).run(
        |bytes| credentials::parse(str::from_utf8(bytes).ok()?, "default"),
        |_, keys| assert!(keys.token.iter().chain([&keys.key_id]).all(|key| http::HeaderValue::from_str(key).is_ok())),
    );
}

#[test]
fn fuzzed_backup_receipts_are_refused_or_round_trip() {
    let sample = r#"{"cluster":"ants","wall_ms":7,"graphs":3,"open_graphs":2,"pinned":[1,3]}"#;
    Target::new(env!("CARGO_MANIFEST_DIR"), "backup_receipts")
        .sample(sample)
        .sample(sample.replace('}', r#","foragers":2,"confirmed":true}"#))
        .takes(16)
        .dense(|elements| sample.replace("[1,", &format!("[{}", "1,".repeat(elements))).into())
        .dense(|elements| sample.replace('}', &format!("{}}}", r#","":2"#.repeat(elements))).into())
        .run(Receipt::decode, |_, receipt| {
            assert_eq!(Receipt::decode(&serde_json::to_vec(&receipt).expect("JSON")), Some(receipt));
        });
}
