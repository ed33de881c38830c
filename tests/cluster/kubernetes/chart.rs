//! What Helm alone can check.

use std::path::Path;

use antfarm_testkit::{Command, Finished, Scratch};
use toml::{Table, toml};

use super::{CHART, init};

fn helm(scratch: &Scratch, line: &str) -> Finished {
    let common = [CHART, "--kubeconfig=/dev/null", "--namespace=farm", "--values=colony/values.json", "--set=image=a"];
    let mut words = line.split_whitespace();
    let arguments = words.next().into_iter().chain(common).chain(words);
    Command::with_binary(Path::new("helm"), arguments).in_folder(scratch.folder()).run()
}

#[test]
fn the_chart_has_the_version_of_the_binary() {
    let version = env!("CARGO_PKG_VERSION");
    let chart = std::fs::read_to_string(format!("{CHART}/Chart.yaml")).expect("it is committed");
    assert!(chart.contains(&format!("\nversion: {version}\nappVersion: {version}\n")), "{chart}");
}

#[test]
#[ignore = "needs helm"]
fn values_that_cannot_work_are_refused_with_their_cause() {
    let scratch = Scratch::new();
    init(&scratch, "--max-foragers 2");
    let _ = helm(&scratch, "lint --strict").exits(0);
    for (options, cause) in [
        ("--namespace=other", "--namespace farm"),
        ("--set=name=bees", "need name=ants"),
        ("--set=clusterDomain=k8s.example", "--cluster-domain"),
        ("--set=queens.storage.size=10GB", "such as 10Gi"),
        ("--set=foragers.overrides.1.storage.size=500m", "such as 10Gi"),
        ("--set=image=", "deploy/Dockerfile"),
        ("--set=foragers.replicas=3", "--max-foragers 3"),
        ("--set=foragers.replica=1", "replica"),
        ("--set=queens.replicas=2", "at least 3"),
        ("--set=queens.replicas=5", "--queen-pods 5"),
        ("--set=queens.founders=1", "single founder"),
        ("--set=ports.http=7201", "must differ"),
        ("--set=foragers.secrets.A.name=db,foragers.secrets.A.key=k", "allow_shell"),
        ("--set=foragers.secrets.A=hunter2", "secrets"),
        ("--set=store.url=file:///srv", "store.claim"),
        ("--set=drills.schedule=@weekly", "drills.enabled"),
        ("--set=monitoring.enabled=true", "monitoring.tokenSecret"),
    ] {
        let refusal = helm(&scratch, &format!("template {options}")).exits(1).stderr;
        assert!(refusal.contains(cause), "{options}: {refusal}");
    }
}

#[test]
#[ignore = "needs helm"]
fn a_forager_gets_its_settings_unchanged_and_not_the_credentials_for_backups() {
    let scratch = Scratch::new();
    init(&scratch, "--max-foragers 2 --store s3://farm --store-region north");
    let values = r#"
        store: {credentialsSecret: shared}
        backup: {url: "s3://safe", credentialsSecret: private}
        foragers:
          config: {slots: 4, allow_shell: true, cache: {max_files: 2000000}, tools: {a.b: {command: ["<é>\n\"\\"]}}}
          overrides: {"0": {enabled: false}, "1": {config: {allow_shell: false}}}"#;
    scratch.write("own.yaml", values);
    let render = |file| helm(&scratch, &format!("template --values=own.yaml --show-only=templates/{file}")).exits(0);
    let (foragers, queens) = (render("foragers.yaml").stdout, render("queens.yaml").stdout);
    assert!(queens.contains("secretName: private") && foragers.contains("secretName: shared"));
    assert!(!foragers.contains("private") && !foragers.contains("forager-0"), "{foragers}");
    let file = foragers.split_once("forager.toml: |").and_then(|(_, rest)| rest.split_once("---"));
    let config: Table = file.expect("a ConfigMap").0.parse().expect("TOML");
    let expected = toml! {
        slots = 4
        allow_shell = false
        cache = { max_files = 2_000_000 }
        tools = { "a.b" = { command = ["<é>\n\"\\"] } }
        store = { url = "s3://farm", region = "north", credentials_file = "/etc/antfarm/store/credentials" }
    };
    for (key, value) in &expected {
        assert_eq!(&config[key], value);
    }
}

#[test]
#[ignore = "needs helm"]
fn an_upgrade_checks_each_kind_of_forager_once_and_mounts_no_claim() {
    let scratch = Scratch::new();
    init(&scratch, "--max-foragers 5");
    let values = r#"
        foragers:
          replicas: 5
          volumes: [{name: roots, configMap: {name: roots}}, {name: models, persistentVolumeClaim: {claimName: models}}]
          volumeMounts: [{name: roots, mountPath: /roots}, {name: models, mountPath: /models}]
          overrides: {"0": {enabled: false}, "3": {image: other}, "4": {config: {slots: 1}}}"#;
    scratch.write("own.yaml", values);
    let hooks = helm(&scratch, "template --values=own.yaml --show-only=templates/config-check.yaml").exits(0).stdout;
    let checked: Vec<_> = hooks.split("secretName: ants-").skip(1).filter_map(|rest| rest.split(',').next()).collect();
    assert_eq!(checked, ["queen", "forager-1", "forager-3", "forager-4"]);
    assert!(hooks.contains("/roots") && !hooks.contains("models"), "{hooks}");
}

#[test]
#[ignore = "needs helm"]
fn a_forager_mounts_only_its_own_secrets_and_lists_their_files() {
    let scratch = Scratch::new();
    init(&scratch, "--max-foragers 2");
    let values = r#"
        foragers:
          config: {allow_shell: true}
          secrets: {DB_PASSWORD: {name: db, key: password}}
          overrides: {"1": {secrets: {API_TOKEN: {name: api, key: token}}}}"#;
    scratch.write("own.yaml", values);
    let foragers = helm(&scratch, "template --values=own.yaml --show-only=templates/foragers.yaml").exits(0).stdout;
    let [files, first, second] = foragers.split("kind: StatefulSet").collect::<Vec<_>>()[..] else {
        panic!("{foragers}")
    };
    assert!(first.contains("key: password") && first.contains("path: DB_PASSWORD") && !first.contains("API_TOKEN"));
    assert!(second.contains("mountPath: /etc/antfarm/secrets") && second.contains("name: api"), "{second}");
    let file = files.rsplit_once("forager.toml: |").and_then(|(_, rest)| rest.split_once("---"));
    let config: Table = file.expect("a ConfigMap").0.parse().expect("TOML");
    let expected = toml! {
        API_TOKEN = "/etc/antfarm/secrets/API_TOKEN"
        DB_PASSWORD = "/etc/antfarm/secrets/DB_PASSWORD"
    };
    assert_eq!(config["secrets"], expected.into());
}
