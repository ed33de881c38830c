//! Tests of configuration parsing, validation and printing.

use super::*;

const MINIMAL: &str = r#"
id = 2
cluster_id = "test"
data_dir = "/var/lib/antfarm"
http = "127.0.0.1:7102"
raft = "127.0.0.1:7202"
initial_members = [
    {id = 1, http = "127.0.0.1:7101", raft = "127.0.0.1:7201"},
    {id = 2, http = "127.0.0.1:7102", raft = "127.0.0.1:7202"},
]
"#;

fn parse(text: &str, overrides: &[(&str, &str)]) -> Result<QueenConfig, InvalidConfig> {
    let overrides: Vec<(String, String)> =
        overrides.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect();
    QueenConfig::parse(text, &overrides)
}

/// The errors in the minimal configuration with these overrides.
fn errors_with(overrides: &[(&str, &str)]) -> Vec<String> {
    parse(MINIMAL, overrides).map_or_else(|invalid| invalid.0, |_| Vec::new())
}

#[test]
fn omitted_configuration_keys_get_their_defaults() {
    let config = parse(MINIMAL, &[]).expect("it is complete");
    assert_eq!(config.scheduler, SchedulerConfig::default());
    assert_eq!(config.policy(), Policy::default());
    assert_eq!(config.limits.limits(), Limits::default());
    let (ours, theirs) =
        (config.replica(), ReplicaConfig::new(config.cluster_id.clone(), config.id, String::new(), BTreeMap::new()));
    assert_eq!(
        (ours.heartbeat, ours.election_timeout_min, ours.election_timeout_max),
        (theirs.heartbeat, theirs.election_timeout_min, theirs.election_timeout_max)
    );
    assert_eq!(
        (ours.snapshot_floor_bytes, ours.entries_kept),
        (theirs.snapshot_floor_bytes, theirs.entries_kept),
        "storage has the defaults of the replica"
    );
    assert_eq!(ours.raft_listen, "127.0.0.1:7202");
    assert_eq!(ours.initial_members.len(), 2);
    assert_eq!(config.advertised_http(), "127.0.0.1:7102");
}

#[test]
fn listen_addresses_default_to_this_queens_entry_in_initial_members() {
    let listens = |text: &str, overrides: &[(&str, &str)]| {
        let config = parse(text, overrides).expect("it is complete");
        (config.http, config.raft.address)
    };
    let addresses = |http: &str, raft: &str| (http.to_owned(), raft.to_owned());
    let own = ["http = \"127.0.0.1:7102\"\n", "raft = \"127.0.0.1:7202\"\n"];
    let silent = own.iter().fold(MINIMAL.to_owned(), |text, line| text.replace(line, ""));
    assert_eq!(listens(&silent, &[]), addresses("127.0.0.1:7102", "127.0.0.1:7202"));
    assert_eq!(listens(&silent, &[("id", "1")]), addresses("127.0.0.1:7101", "127.0.0.1:7201"));
    let others = [("http", "localhost:1"), ("raft.address", "localhost:2")];
    assert_eq!(listens(&silent, &others), addresses("localhost:1", "localhost:2"));
    let table = format!("{silent}[raft]\nheartbeat = \"20ms\"\n");
    assert_eq!(listens(&table, &[]), addresses("127.0.0.1:7102", "127.0.0.1:7202"));
    let unlisted = parse(&silent, &[("id", "9")]).expect_err("it has no listen address").to_string();
    assert!(unlisted.contains("initial_members does not list this queen, whose id is 9"), "{unlisted}");
}

#[test]
fn overrides_can_set_durations_sizes_numbers_and_paths() {
    let overrides = [
        ("raft.heartbeat", "20ms"),
        ("lease.ttl", "30s"),
        ("limits.graph_bytes", "1MiB"),
        ("limits.frame_bytes", "8388608"),
        ("scheduler.poison_limit", "5"),
        ("data_dir", "/tmp/x"),
    ];
    let config = parse(MINIMAL, &overrides).expect("all are allowed");
    assert_eq!((config.raft.heartbeat, config.lease.ttl), (Span(20), Span::from_secs(30)));
    assert_eq!((config.limits.graph_bytes, config.limits.frame_bytes), (Size(1 << 20), Size(8 << 20)));
    assert_eq!((config.scheduler.poison_limit, config.data_dir), (5, "/tmp/x".into()));
    assert_eq!(config.raft.address, "127.0.0.1:7202");
}

#[test]
fn a_printed_configuration_round_trips() {
    for config in [QueenConfig::example(), parse(MINIMAL, &[("lease.ttl", "17s"), ("insecure", "true")]).expect("fine")]
    {
        assert_eq!(QueenConfig::parse(&config.print(), &[]), Ok(config));
    }
}

#[test]
fn a_printed_configuration_shows_descriptions_defaults_and_bounds() {
    let text = QueenConfig::example().print();
    let expected = "# Interval between checks for deadlines, backoff and lost foragers. (default \"250ms\"; from 10ms to 10s)\ntick = \"250ms\"\n";
    assert!(text.contains(expected), "{text}");
    for setting in settings::SETTINGS {
        assert!(text.contains(setting.description), "{} is not printed", setting.key);
    }
}

#[test]
fn every_configuration_key_has_a_row_in_the_settings_table() {
    let table = check::table(&QueenConfig::example());
    let listed = |key: &str| settings::SETTINGS.iter().any(|setting| setting.key == key);
    for (key, value) in &table {
        match value.as_table() {
            Some(section) => {
                for name in section.keys() {
                    assert!(listed(&format!("{key}.{name}")), "{key}.{name} is not listed");
                }
            }
            None => assert!(listed(key), "{key} is not listed"),
        }
    }
}

#[test]
fn unknown_configuration_keys_are_refused_by_name() {
    for key in ["colour", "raft.heart_beat", "limits.graphs", "scheduler.ticks"] {
        let errors = errors_with(&[(key, "1")]);
        let name = key.rsplit('.').next().expect("a key has a name");
        assert!(errors.len() == 1 && errors[0].contains(name), "{key}: {errors:?}");
    }
}

#[test]
fn out_of_range_errors_state_the_bounds() {
    assert_eq!(errors_with(&[("scheduler.tick", "1ms")]), ["scheduler.tick is 1ms, but must be from 10ms to 10s"]);
    assert_eq!(errors_with(&[("lease.drift_percent", "90")]), ["lease.drift_percent is 90, but must be from 0 to 50"]);
    assert_eq!(
        errors_with(&[("limits.graph_bytes", "1GiB")]),
        ["limits.graph_bytes is 1GiB, but must be from 1KiB to 128MiB"]
    );
}

#[test]
fn all_conflicts_between_settings_are_reported_with_both_values() {
    let errors = errors_with(&[("raft.heartbeat", "100ms"), ("lease.ttl", "2s"), ("limits.result_bytes", "1MiB")]);
    assert_eq!(errors.len(), 3, "{errors:?}");
    assert!(
        errors[0].starts_with("raft.election_timeout_min (150ms) must be at least three times raft.heartbeat (100ms)")
    );
    assert!(errors[1].starts_with("lease.ttl (2s) must be at least three times lease.heartbeat (1s)"));
    assert!(errors[2].starts_with("limits.result_bytes (1MiB) must be at most half of limits.entry_bytes (1MiB)"));
}

#[test]
fn initial_members_must_have_no_duplicates_and_list_this_queen_with_its_advertised_address() {
    let members = |list: &str| errors_with(&[("initial_members", list)]);
    let errors = members(r#"[{id = 1, http = "a:1", raft = "a:2"}]"#);
    assert!(errors[0].starts_with("initial_members does not list this queen, whose id is 2"), "{errors:?}");
    let errors = members(r#"[{id = 2, http = "a:1", raft = "a:1"}, {id = 2, http = "a:3", raft = "a:4"}]"#);
    assert!(errors[0].starts_with("initial_members gives the address a:1 to member 2 and to member 2"), "{errors:?}");
    assert!(errors[1].starts_with("initial_members lists member 2 twice"), "{errors:?}");
    let errors = errors_with(&[("advertise_http", "b:1")]);
    assert!(errors[0].starts_with("advertise_http is b:1, but initial_members lists 127.0.0.1:7102"), "{errors:?}");
}

#[test]
fn the_join_setting_must_list_other_queens_and_cannot_be_combined_with_initial_members() {
    let from = MINIMAL.find("initial_members").expect("it has some");
    let text = format!("{}join = [\"127.0.0.1:7201\"]\n", &MINIMAL[..from]);
    let config = parse(&text, &[]).expect("it is complete");
    assert_eq!((config.advertised_http(), config.advertised_raft()), ("127.0.0.1:7102", "127.0.0.1:7202"));
    let replica = config.replica();
    assert!(replica.initial_members.is_empty());
    assert_eq!(replica.join, ["127.0.0.1:7201"]);
    assert_eq!(QueenConfig::parse(&config.print(), &[]).as_ref(), Ok(&config));
    let errors =
        parse(&text, &[("join", "[\"nowhere\", \"127.0.0.1:7202\"]")]).expect_err("neither is another queen").0;
    assert!(errors[0].starts_with("join contains \"nowhere\", but must be a list of host:port"), "{errors:?}");
    assert!(errors[1].starts_with("join contains 127.0.0.1:7202, which is this queen's own"), "{errors:?}");
    let errors = parse(&MINIMAL[..from], &[]).expect_err("which cluster?").0;
    assert_eq!(errors, ["set initial_members to create a cluster, or join to join an existing one"]);
    let errors = errors_with(&[("join", "[\"127.0.0.1:7201\"]")]);
    assert!(errors[0].starts_with("initial_members and join are mutually exclusive"), "{errors:?}");
}

#[test]
fn non_loopback_addresses_without_tls_require_the_insecure_setting() {
    let open = [("http", "0.0.0.0:7102"), ("raft.address", "10.0.0.2:7202")];
    let errors = errors_with(&open);
    assert_eq!(errors.len(), 2, "{errors:?}");
    assert!(errors.iter().all(|error| error.contains("insecure = true (--insecure)")), "{errors:?}");
    assert!(errors_with(&[open[0], open[1], ("insecure", "true")]).is_empty());
    assert!(errors_with(&[("http", "localhost:7102"), ("raft", "[::1]:7202")]).is_empty());
    assert!(errors_with(&[("http", "localhost")])[0].contains("must be host:port"));
}

#[test]
fn each_configuration_error_is_printed_on_its_own_line() {
    let invalid = InvalidConfig(vec!["one".into(), "two".into()]);
    assert_eq!(invalid.to_string(), "invalid configuration:\n  one\n  two");
}
