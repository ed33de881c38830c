//! Tests of parsing and validating tool manifests.

use antfarm_model::document::ManifestDocument;
use antfarm_model::{CostClass, EffectClass, Manifest, Name};
use expect_test::{Expect, expect};

use super::lines;

fn read(json: &str) -> Result<Manifest, String> {
    let document: ManifestDocument = serde_json::from_str(json).map_err(|error| error.to_string())?;
    Manifest::try_from(document).map_err(|errors| lines(&errors))
}

fn check(json: &str, expected: &Expect) {
    expected.assert_eq(&read(json).expect_err("a faulty manifest"));
}

#[test]
fn omitted_manifest_fields_get_their_defaults() {
    let manifest = Manifest::new(Name::new("resize").expect("a valid name"), CostClass::Io);
    assert_eq!(manifest.effects, EffectClass::Guarded);
    assert_eq!(read(r#"{"name": "resize", "cost_class": "io"}"#), Ok(manifest.clone()));
    let backoff = r#"{"name": "resize", "cost_class": "io", "backoff": {"max": "60s"}}"#;
    assert_eq!(read(backoff), Ok(manifest));
}

#[test]
fn built_in_manifests_round_trip_through_json() {
    for manifest in Manifest::built_in() {
        let json = serde_json::to_string(&ManifestDocument::from(&manifest)).expect("a document is JSON");
        assert_eq!(read(&json), Ok(manifest));
    }
}

#[test]
fn all_invalid_manifest_values_are_reported_together() {
    check(
        r#"{"name": "a b", "cost_class": "cpu", "timeout": "0s", "retries": 1001, "backoff": {"initial": "2m", "factor_percent": 99}}"#,
        &expect![[r#"
            name: a name consists of A-Z, a-z, 0-9, '.', '_' and '-'; ' ' is not allowed
            timeout: must be greater than zero
            retries: must be at most 1000, not 1001
            backoff.factor_percent: must be from 100 to 1000, not 99
            backoff.initial: must not be longer than backoff.max; 2m is longer than 1m"#]],
    );
    check(
        r#"{"name": "a", "cost_class": "cpu", "timeout": "ten", "backoff": {"initial": "0s", "factor_percent": 1001, "max": "10y"}}"#,
        &expect![[r#"
            timeout: invalid duration "ten": expected a number with a unit (ms, s, m, h, d or w), such as 250ms, 10m or 1h30m
            backoff.initial: must be greater than zero
            backoff.max: invalid duration "10y": months and years vary in length; use days, such as 30d
            backoff.factor_percent: must be from 100 to 1000, not 1001"#]],
    );
}

#[test]
fn a_manifest_with_an_unknown_field_or_a_missing_or_unknown_cost_class_is_refused() {
    check(
        r#"{"name": "a", "cost_class": "gpu"}"#,
        &expect!["unknown variant `gpu`, expected one of `cpu`, `io`, `model` at line 1 column 33"],
    );
    check(
        r#"{"name": "a", "cost_class": "cpu", "prio": 1}"#,
        &expect![
            "unknown field `prio`, expected one of `name`, `cost_class`, `effects`, `timeout`, `retries`, `backoff` at line 1 column 41"
        ],
    );
    check(r#"{"name": "a"}"#, &expect!["missing field `cost_class` at line 1 column 13"]);
}
