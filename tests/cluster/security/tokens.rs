//! Tests of the token commands on `dev --secure`, and that no secret appears in logs, files, output or environments.

use std::path::Path;
use std::time::Duration;

use antfarm_env::{Net, TcpNetwork};
use antfarm_testkit::{Command, Finished, Scratch, wait_until};
use antfarm_tls::Trust;
use anyhow::ensure;
use serde_json::Value;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::timeout;

use crate::support::dev_cluster::Dev;
use crate::support::fixtures::GRAPH_TIMEOUT;

/// A tool that counts the environment variables whose value looks like a secret.
const TOOLS: &str = r#"
[tools.secrets]
command = ["sh", "-c", "printf '\"%s\"' \"$(env | grep -c aft_)\""]
cost_class = "io"
effects = "pure"
"#;

/// Runs a command, and asserts its exit status. Retries while the outcome is unknown, because the short election
/// timeouts of `dev` can cause an election at any time.
fn run(code: i32, command: impl Fn() -> Command) -> Finished {
    let finished = wait_until("a leader's response", GRAPH_TIMEOUT, || {
        let finished = command().run();
        ensure!(finished.code != Some(3), "{}", finished.stderr);
        Ok(finished)
    });
    assert!(!finished.stderr.contains("aft_"), "{}", finished.stderr);
    finished.exits(code)
}

/// Lists the files that contain a secret. Uses grep, because the preallocated log segments are large. Daemons keep
/// replacing files, so a file may vanish during the search.
fn files_with_a_secret(directory: &Path) -> String {
    let mut grep = std::process::Command::new("grep");
    let grep = grep.env("LC_ALL", "C").current_dir(directory).args(["-rlsE", "aft_[0-9a-f]{64}", "."]);
    String::from_utf8(grep.output().expect("grep runs").stdout).expect("the paths are UTF-8")
}

/// Submits a graph that cannot finish, and disconnects while the queen waits for it.
#[tokio::main(flavor = "current_thread")]
async fn submit_and_leave(dev: &Dev) -> anyhow::Result<()> {
    let settings = std::fs::read_to_string(dev.scratch.path("client.env"))?;
    let secret = &settings[settings.find("aft_").expect("it has the token")..][..68];
    let graph = "{id: left, nodes: {a: {tool: noop, requires: {absent: label}}}}";
    let request = format!(
        "POST /v1/graphs HTTP/1.1\r\nauthorization: Bearer {secret}\r\nantfarm-wait: 200ms\r\n\
         content-length: {}\r\n\r\n{graph}",
        graph.len()
    );
    let net = Trust::load(Some(&dev.scratch.path("ca.pem")))?.network(Net::new(TcpNetwork));
    let mut stream = net.connect(&dev.ports.http(1).to_string()).await?;
    stream.write_all(request.as_bytes()).await?;
    stream.flush().await?;
    ensure!(timeout(Duration::from_millis(100), stream.read_u8()).await.is_err(), "the queen did not wait");
    Ok(())
}

#[test]
fn tokens_are_created_used_and_revoked_and_no_secret_leaks() {
    let inherited = Command::antfarm(["token", "generate", "--json"]).run().exits(0).json();
    let inherited = inherited["secret"].as_str().expect("a secret");
    let scratch = Scratch::new();
    let tools = scratch.write("tools.toml", TOOLS);
    let dev = Dev::start_with_env(&["--secure", "--tools", tools.to_str().expect("UTF-8")], "ANTFARM_TOKEN", inherited);
    wait_until("the tool to be declared", GRAPH_TIMEOUT, || {
        let shown = dev.command(&["tool", "show", "secrets"]).run();
        ensure!(shown.code == Some(0), "{}", shown.stderr);
        Ok(())
    });
    let operator = |code, arguments: &[&str]| run(code, || dev.command(arguments));
    let with =
        |secret: &str, code, arguments: &[&str]| run(code, || dev.command(arguments).env("ANTFARM_TOKEN", secret));

    let created = dev.command(&["--timeout", "60s", "token", "create", "ci", "--role", "submit", "--expires", "30d"]);
    let created = created.run().exits(0).stdout;
    let ci = created.strip_suffix('\n').filter(|secret| secret.len() == 68).expect("only the secret is printed");
    let graph = dev.scratch.write("graph.yaml", "{id: g, nodes: {a: {tool: secrets}}}");
    with(ci, 0, &["submit", "--wait", graph.to_str().expect("UTF-8")]);
    assert!(with(ci, 0, &["graph", "results", "g"]).stdout.contains(r#""0""#), "a tool inherited a secret");
    assert_eq!(with(ci, 0, &["graph", "show", "g", "--json"]).json()["submitted_by"], "ci");
    assert_eq!(with(ci, 0, &["token", "show", "--json"]).json()["created_by"], "bootstrap");
    assert!(with(ci, 4, &["token", "list"]).stderr.contains("needs operate"));
    assert!(with("", 4, &["graph", "list"]).stderr.contains("set ANTFARM_TOKEN"));
    assert!(with(inherited, 4, &["graph", "list"]).stderr.contains("ANTFARM_TOKEN"));

    operator(2, &["token", "revoke", ci]);
    operator(0, &["token", "revoke", "ci"]);
    assert!(with(ci, 4, &["graph", "list"]).stderr.contains("the token ci was revoked"));
    let listed = operator(0, &["token", "list", "--json"]).json();
    let state = |token: &Value| format!("{} {}", token["name"], token["state"]);
    let states: Vec<String> = listed["tokens"].as_array().expect("a list").iter().map(state).collect();
    assert_eq!(states, [r#""bootstrap" "active""#, r#""ci" "revoked""#]);
    operator(0, &["forager", "revoke", "retired"]);
    assert_eq!(operator(0, &["forager", "list", "--json"]).json()["revoked"][0]["revoked_by"], "bootstrap");

    let read_log = |queen| std::fs::read_to_string(dev.scratch.path(&format!("queen-{queen}/log"))).expect("a log");
    let logs = [1, 2, 3].map(read_log).concat();
    for line in ["by=ci method=POST path=/v1/graphs", "the request has no token", "the token ci has the role submit"] {
        assert!(logs.contains(line), "no queen logged {line:?}");
    }
    wait_until("the audit line of a request whose client left", GRAPH_TIMEOUT, || {
        submit_and_leave(&dev)?;
        ensure!([1, 2, 3].map(read_log).concat().contains("request abandoned by=bootstrap method=POST"), "no line");
        Ok(())
    });
    let config = dev.scratch.path("queen-1/queen.toml");
    for arguments in [&["--help"][..], &["config", "print", "queen", "--config", config.to_str().expect("UTF-8")]] {
        assert!(!operator(0, arguments).stdout.contains("aft_"), "{arguments:?}");
    }
    for (pid, line) in dev.children() {
        let environment = std::fs::read(format!("/proc/{pid}/environ")).unwrap_or_default();
        assert!(!String::from_utf8_lossy(&environment).contains(inherited), "{line}");
    }
    assert_eq!(files_with_a_secret(dev.scratch.folder()), "./client.env\n");
    assert!(!format!("{}{}", dev.running.stdout(), dev.running.stderr()).contains("aft_"));
}
