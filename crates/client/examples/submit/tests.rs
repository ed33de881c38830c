//! Runs the example against `antfarm dev --secure`, with the variables of its `client.env`.

use std::time::Duration;

use antfarm_testkit::{Command, Ports, Scratch, Turn, wait_until};

/// The variable that makes a child test process run the example. A child is needed, because a test cannot change its
/// own environment.
const IS_CHILD: &str = "ANTFARM_RUN_EXAMPLE";

#[test]
fn the_example_reads_the_server_list_the_token_and_the_ca_from_the_environment() {
    if std::env::var_os(IS_CHILD).is_some() {
        super::main().map_err(|error| error.to_string()).expect("the example succeeds");
    } else {
        check_against_a_cluster();
    }
}

fn check_against_a_cluster() {
    let (_turn, ports, scratch) = (Turn::take(), Ports::take(), Scratch::new());
    let (port, folder) = (ports.base().to_string(), scratch.folder().to_str().expect("UTF-8"));
    let dev = Command::antfarm([
        "dev",
        "--secure",
        "--queens",
        "1",
        "--foragers",
        "1",
        "--base-port",
        &port,
        "--dir",
        folder,
    ])
    .start();
    let configured = |command: Command| {
        let exports = std::fs::read_to_string(scratch.path("client.env")).unwrap_or_default();
        let variables = exports.lines().filter_map(|line| line.strip_prefix("export ")?.split_once('='));
        let command = command.env("ANTFARM_SERVER", &format!("https://{}", ports.http(1)));
        variables.fold(command, |command, (name, value)| command.env(name, value))
    };
    wait_until("a cluster that accepts its token", Duration::from_mins(1), || {
        let listed = configured(Command::antfarm(["graph", "list"])).run();
        (listed.code == Some(0)).then_some(()).ok_or_else(|| std::io::Error::other(listed.stderr).into())
    });
    let this = std::env::current_exe().expect("a process knows its program");
    let example = || configured(Command::with_binary(&this, ["--nocapture", "the_example_reads"]).env(IS_CHILD, "1"));

    let printed = example().run().exits(0).stdout;
    assert!(printed.contains("hello succeeded: \"world\"\n"), "{printed}");
    for (name, value, error) in [
        ("ANTFARM_TOKEN", "wrong", "set ANTFARM_TOKEN to a valid one"),
        ("ANTFARM_TOKEN", "“pasted”", "set ANTFARM_TOKEN to a valid one"),
        ("ANTFARM_CA", "", "is empty; name a file, or unset ANTFARM_CA"),
        ("ANTFARM_CA", "missing.pem", "missing.pem"),
        ("ANTFARM_SERVER", "nowhere", "is not a queen address"),
    ] {
        let stderr = example().env(name, value).run().exits(101).stderr;
        assert!(stderr.contains(error), "{name}={value}: {stderr}");
    }
    dev.interrupt();
    dev.finish();
}
