//! `cluster init` and `pki` keep the chart's Secrets and values up to date.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::PermissionsExt as _;

use antfarm_testkit::Scratch;
use serde_json::{Value, json};

use super::objects::{items, name, text};
use super::{init, offline};

fn read(scratch: &Scratch, file: &str) -> String {
    fs::read_to_string(scratch.path("colony").join(file)).expect("it was written")
}

fn secrets(scratch: &Scratch) -> BTreeMap<String, Value> {
    let list: Value = read(scratch, "secrets.json").parse().expect("JSON");
    items(&list["items"]).map(|secret| (name(secret).to_owned(), secret["stringData"].clone())).collect()
}

#[test]
fn each_key_is_in_one_secret_and_the_key_of_the_ca_in_none() {
    let scratch = Scratch::new();
    init(&scratch, "--max-foragers 2");
    let secrets = secrets(&scratch);
    let holders = |content: &str| {
        let has = |data: &Value| data.as_object().expect("a map").values().any(|value| text(value).contains(content));
        secrets.iter().filter(|(_, data)| has(data)).map(|(name, _)| name.as_str()).collect::<Vec<_>>().join(" ")
    };
    for (file, expected) in [
        ("issuer-key.pem", ""),
        ("ants-forager-1-0/forager/key.pem", "ants-forager-1"),
        ("ants-queen-2.ants-queens.farm.svc.cluster.local/queen/key.pem", "ants-queen"),
    ] {
        assert_eq!(holders(&read(&scratch, file)), expected, "{file}");
    }
    assert_eq!(holders("aft_"), "ants-token");
    assert_eq!(fs::metadata(scratch.path("colony/secrets.json")).expect("a file").permissions().mode() & 0o777, 0o600);
}

#[test]
fn more_pods_leave_the_existing_keys_alone_and_a_rotation_reaches_the_secrets() {
    let scratch = Scratch::new();
    init(&scratch, "--max-foragers 2 --cluster-domain k8s.example");
    let before = secrets(&scratch);
    let _ = offline(&scratch, "pki issue --dir colony --max-foragers 3 --queen-pods 5").exits(0);
    let _ = offline(&scratch, "pki issue --dir colony --forager outside").exits(0);
    let after = secrets(&scratch);
    assert_eq!((after.len(), &after["ants-forager-1"]), (before.len() + 1, &before["ants-forager-1"]));
    assert!(after["ants-queen"]["ants-queen-4.key.pem"].is_string());
    let values: Value = read(&scratch, "values.json").parse().expect("JSON");
    let found = ["/queens/replicas", "/queens/founders", "/foragers/certificates", "/clusterDomain"];
    assert_eq!(json!(found.map(|path| values.pointer(path))), json!([5, 3, 3, "k8s.example"]));

    let _ = offline(&scratch, "pki rotate-ca --dir colony").exits(0);
    assert_eq!(text(&secrets(&scratch)["ants-forager-2"]["ca.pem"]).matches("BEGIN CERTIFICATE").count(), 2);
}

#[test]
fn options_that_the_chart_cannot_follow_are_refused() {
    let scratch = Scratch::new();
    init(&scratch, "--max-foragers 2");
    let _ = offline(&scratch, "cluster init --queen q --out plain").exits(0);
    for (line, cause) in [
        ("cluster init --out new --kubernetes My_Farm", "lowercase"),
        ("cluster init --out new --kubernetes farm --name a.b", "--name"),
        ("cluster init --out new --kubernetes farm --queen q", "cannot be used with"),
        ("cluster init --out new --queen q --max-foragers 4", "cannot be used with"),
        ("pki issue --dir plain --max-foragers 4", "--kubernetes"),
        ("pki issue --dir colony --queen q", "--queen-pods"),
    ] {
        let refusal = offline(&scratch, line).exits(2).stderr;
        assert!(refusal.contains(cause) && !scratch.path("new").exists(), "{line}: {refusal}");
    }
}
