//! Tests of parsing and validating forager configurations.

use super::*;

const MINIMAL: &str = "name = \"f\"\nqueens = [\"http://a:1\"]\ndata_dir = \"d\"\n";

fn config(more: &str) -> Result<ForagerConfig, ConfigError> {
    let config = ForagerConfig::parse(&format!("{MINIMAL}{more}"))?;
    config.check()?;
    Ok(config)
}

#[test]
fn omitted_keys_get_their_defaults() {
    let config = config("").expect("nothing else is required");
    let queens = vec!["a:1".parse().expect("an address")];
    assert_eq!(config, ForagerConfig::new(config.name.clone(), queens, "d"));
    assert_eq!((config.slots, config.kill_grace, config.builtin_tools), (8, Span::from_secs(2), true));
}

#[test]
fn configuration_round_trips_through_toml() {
    let config =
        config("kill_grace = \"250ms\"\n[class_slots]\nio = 3\n[tools.t]\ncommand = [\"/bin/true\"]").expect("valid");
    let text = toml::to_string(&config).expect("it is a table");
    assert_eq!(ForagerConfig::parse(&text), Ok(config));
}

#[test]
fn errors_name_the_unknown_key_or_invalid_value() {
    for (text, expected) in [
        ("slot = 4", "unknown field `slot`"),
        ("slots = 0", "`slots` is 0, but must be from 1 to 16384"),
        ("slots = 4\n[class_slots]\nmodel = 5", "`class_slots.model` is 5 and `slots` is 4"),
        ("slots = 4\nprefetch = 16381", "`prefetch` is 16381 and `slots` is 4: their sum must be at most 16384"),
        ("[class_slots]\ngpu = 5", "unknown variant `gpu`"),
        ("kill_grace = \"2\"", "needs a unit"),
        ("kill_grace = \"11m\"", "`kill_grace` is 11m, but must be from 1ms to 10m"),
        ("[tools.t]\ncommand = []", "`tools.t.command` is empty"),
        ("[tools.noop]\ncommand = [\"/bin/true\"]", "`tools.noop` has the name of a built-in tool"),
        ("[tools.t]\ncommand = [\"./t.sh\"]", "relative path \"./t.sh\""),
        ("[tools.t]\ncommand = [\"/bin/true\"]\nshell = true", "unknown field `shell`"),
        ("builtin_tools = false", "no tool is configured"),
    ] {
        let error = config(text).expect_err(text).to_string();
        assert!(error.contains(expected), "{text}: {error}");
    }
}

#[test]
fn relative_paths_resolve_against_a_directory() {
    let config = ForagerConfig::parse(&format!(
        "{MINIMAL}[tools.t]\ncommand = [\"./t.sh\", \"./x\"]\n[tools.u]\ncommand = [\"u\"]"
    ));
    let config = config.expect("it reads").resolved_in(Path::new("/etc/ants"));
    assert_eq!(config.data_dir, Path::new("/etc/ants/d"));
    let commands: Vec<_> = config.tools.values().map(|tool| tool.command.join(" ")).collect();
    assert_eq!(commands, ["/etc/ants/./t.sh ./x", "u"]);
    assert_eq!(config.check(), Ok(()));
}

#[test]
fn queen_address_requires_host_and_port() {
    for text in ["http://queen-1.example:7101", "queen-1.example:7101", "http://[::1]:7101/", "127.0.0.1:80", "a:1/x"] {
        assert!(text.parse::<QueenAddress>().is_ok(), "{text}");
    }
    for text in ["", "a", "a:0", "a:70000", "https://a:1", ":80", "a/b:1", "http://a:1/x#1", "::1:80"] {
        assert!(text.parse::<QueenAddress>().is_err(), "{text}");
    }
}
