//! The commands warn about likely mistakes, and following their advice removes the mistake.

use std::fs;
use std::path::{Path, PathBuf};

use antfarm_testkit::{Command, wait_until};
use anyhow::ensure;
use serde_json::json;

use crate::support::dev_cluster::Dev;
use crate::support::fixtures::GRAPH_TIMEOUT;

const NODES: &str = r#"params: {date: x}
nodes:
  name: {tool: echo, args: "f-{{ dat }}.csv"}
  dump: {run: cat missing.csv | wc -l}
  alert: {tool: echo, when: failure}
"#;

fn dev() -> Dev {
    let dev = Dev::start(&["--queens", "1", "--foragers", "1", "--allow-shell"]);
    wait_until("a ready forager", GRAPH_TIMEOUT, || {
        let listed = dev.command(&["forager", "list", "--json"]).run();
        ensure!(listed.code == Some(0) && listed.json()["foragers"][0]["state"] == "ready", "{}", listed.stderr);
        Ok(())
    });
    dev
}

#[test]
fn check_submit_and_schedule_apply_print_each_warning_once_with_its_position() {
    let dev = dev();
    dev.scratch.write("g.yaml", &format!("id: g\n{NODES}"));
    dev.scratch.write("s.yaml", "id: s\ncron: 0 0 12 ? july 2\ntimezone: EST\ngraph: g.yaml");
    dev.scratch.write("tools.toml", "[tools.a]\ncommand = ['a']");
    let run = |line: &str| dev.command(&line.split(' ').collect::<Vec<_>>()).in_folder(dev.scratch.folder()).run();
    let all = ["s.yaml:2:7", "s.yaml:3:11", "g.yaml:4:28", "g.yaml:5:15"];
    for (line, first) in
        [("check g.yaml", 2), ("submit --wait g.yaml", 2), ("check s.yaml", 0), ("schedule apply s.yaml", 0)]
    {
        let stderr = run(line).exits(0).stderr;
        let positions: Vec<_> =
            stderr.lines().filter_map(|line| line.strip_prefix("antfarm: warning: ")?.split(": ").next()).collect();
        assert_eq!(positions, all[first..], "{line}: {stderr}");
    }
    let summary = run("graph wait g").exits(0).stdout;
    assert!(summary.starts_with("g succeeded: 2 nodes succeeded, 1 not needed, in "), "{summary}");
    assert!(run("graph show g").exits(0).stdout.contains("2 succeeded, 1 skipped (not needed)"));
    assert!(run("check tools.toml").stdout.contains("pass a tools file with --tools"));
}

#[test]
#[ignore = "needs git"]
fn a_bundle_that_hides_an_output_or_lacks_a_tracked_file_gets_warnings_and_fails_a_strict_check() {
    let dev = dev();
    let run = |line: &str| dev.command(&line.split(' ').collect::<Vec<_>>()).in_folder(dev.scratch.folder()).run();
    let graph = "id: g\nfiles: ['model.*', 'rates.*']\nnodes: {fit: {run: 'true', outputs: model.json}}";
    for (name, text) in [("g.yaml", graph), ("s.yaml", "id: s\nevery: 24h\ngraph: g.yaml"), (".gitignore", "*.csv")] {
        dev.scratch.write(name, text);
    }
    for name in ["model.json", "model.py", "rates.txt", "rates.csv", "other.csv", "model.csv"] {
        dev.scratch.write(name, "1");
    }
    for arguments in [&["init", "--quiet"][..], &["add", "--force", "rates.csv", "other.csv"]] {
        let git = std::process::Command::new("git").args(arguments).current_dir(dev.scratch.folder()).status();
        assert!(git.expect("git is installed").success());
    }
    for (line, code) in
        [("check g.yaml", 0), ("check --strict s.yaml", 4), ("submit g.yaml", 0), ("schedule apply s.yaml", 0)]
    {
        let stderr = run(line).exits(code).stderr;
        for expected in [r#"leaves out "rates.csv", which Git tracks"#, r#""model.json" is also in files"#] {
            assert_eq!(stderr.matches(expected).count(), 1, "{line}: {stderr}");
        }
    }
    dev.scratch.write(".gitignore", "*.csv\n!rates.csv\nmodel.json");
    assert!(!run("check --strict g.yaml s.yaml").exits(0).stderr.contains("warning"));
}

#[test]
fn the_advised_glob_gathers_instances_in_their_order() {
    let dev = dev();
    let graph = json!({"id": "g", "nodes": {
        "part": {"array": {"count": 12}, "run": "echo $ANTFARM_ARRAY_INDEX > 'a b'", "outputs": "a b"},
        "all": {"inputs": "part", "run": r"printf '%s\0' part/*/* | sort -zV | xargs -0 cat", "output": "lines"},
    }});
    let stderr = dev.command(&["submit", "--wait", "-"]).stdin(&graph.to_string()).run().exits(0).stderr;
    assert!(!stderr.contains("warning"), "{stderr}");
    let indexes: Vec<String> = (0..12).map(|index| index.to_string()).collect();
    assert_eq!(dev.command(&["graph", "results", "g", "all"]).run().exits(0).json(), json!(indexes));
}

#[test]
fn bash_gets_the_exact_command_and_fails_the_node_if_a_pipe_fails_or_bash_is_missing() {
    let dev = dev();
    let text = "'a' \"b\" \\' $HOME `c` '\\''\n\u{e9}";
    let graph = json!({"id": "g", "on_failure": "continue", "defaults": {"shell": "bash"}, "nodes": {
        "text": {"run": format!("[[ $X == 1 ]]\ncat <<'E'\n{text}\nE"), "args": {"X": 1}, "output": "text"},
        "pipe": {"run": "(exit 7) | cat\ntrue"},
        "plain": {"run": "false | cat", "shell": "sh"},
        "absent": {"run": "true", "args": {"PATH": "/nonexistent"}},
    }});
    let summary = dev.command(&["submit", "--wait", "-"]).stdin(&graph.to_string()).run().exits(1).stdout;
    for expected in ["2 of 4 nodes succeeded", "pipe failed: exit code 7", "bash is not in PATH on this forager"] {
        assert!(summary.contains(expected), "{summary}");
    }
    assert_eq!(dev.command(&["graph", "results", "g", "text"]).run().exits(0).json(), text);
}

#[test]
fn the_examples_and_the_manual_get_no_warning() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let (mut valid, mut warnings) = (0, Vec::new());
    for path in ["README.md", "docs", "examples"].into_iter().flat_map(|name| files(root.join(name))) {
        let read = || fs::read_to_string(&path).expect("a text file");
        let documents = match path.extension().and_then(|extension| extension.to_str()) {
            Some("yaml") => vec![read()],
            Some("md") => {
                read().split("```").filter_map(|block| Some(block.strip_prefix("yaml")?.to_owned())).collect()
            }
            _ => continue,
        };
        for document in documents {
            let check = Command::antfarm(["check", "--json", "-"]).in_folder(path.parent().expect("a folder"));
            if let Some(found) = check.stdin(&document).run().json()["files"][0]["warnings"].as_array() {
                valid += 1;
                warnings.extend(found.iter().map(|warning| format!("{}: {warning}", path.display())));
            }
        }
    }
    assert!(valid >= 10 && warnings.is_empty(), "{valid} valid documents: {warnings:#?}");
}

fn files(path: PathBuf) -> Vec<PathBuf> {
    match fs::read_dir(&path) {
        Ok(entries) => entries.flat_map(|entry| files(entry.expect("an entry can be read").path())).collect(),
        Err(_) => vec![path],
    }
}
