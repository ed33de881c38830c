//! `cluster init` and `pki` write directories that the daemons accept.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use antfarm_testkit::{Command, Finished, Scratch};

fn antfarm(scratch: &Scratch, line: &str) -> Finished {
    Command::antfarm(line.split(' ')).in_folder(scratch.folder()).run()
}

fn assert_reports(scratch: &Scratch, line: &str, status: i32, cause: &str) {
    let stderr = antfarm(scratch, line).exits(status).stderr;
    assert!(stderr.contains(cause), "{line}: {stderr}");
}

fn read(scratch: &Scratch, file: &str) -> String {
    fs::read_to_string(scratch.path(file)).expect(file)
}

#[test]
fn cluster_init_writes_valid_host_configurations_and_keeps_secret_files_private() {
    let scratch = Scratch::new();
    let init = antfarm(&scratch, "cluster init --queen q1.example 10.0.0.2 fd00::3 --forager q1.example f --out it's")
        .exits(0);
    assert!(!init.stderr.contains("data_dir"), "{}", init.stderr);
    for file in ["queen q1.example", "queen 10.0.0.2", "queen fd00::3", "forager q1.example", "forager f"] {
        let (role, host) = file.split_once(' ').expect("two words");
        assert_eq!(antfarm(&scratch, &format!("config check {role} it's/{host}/{role}.toml")).exits(0).stderr, "");
    }
    for secret in ["", "client.env", "issuer-key.pem", "f/forager/key.pem"] {
        let mode = fs::metadata(scratch.path("it's").join(secret)).expect(secret).permissions().mode();
        assert_eq!(mode & 0o077, 0, "{secret}");
    }
    let mut shell = std::process::Command::new("sh");
    shell.args(["-c", r#". "./it's/client.env"; test -f "$ANTFARM_CA" && echo "$ANTFARM_SERVER $ANTFARM_TOKEN""#]);
    let exported = String::from_utf8(shell.current_dir(scratch.folder()).output().expect("sh").stdout).expect("UTF-8");
    let (servers, token) = exported.trim().split_once(' ').expect("two values");
    assert_eq!(servers, "https://q1.example:7101,https://10.0.0.2:7101,https://[fd00::3]:7101");
    let printed = antfarm(&scratch, "config print queen --config it's/10.0.0.2/queen.toml").exits(0).stdout;
    assert!(token.len() > 64 && ![printed, init.stdout, init.stderr].concat().contains(token));

    assert_reports(&scratch, "cluster init --queen a --out it's", 2, "is not empty");
    assert_reports(&scratch, "cluster init --queen 127.0.0.1 127.0.0.2 --out local", 0, "give each its own `data_dir`");
    assert_reports(&scratch, "cluster init --queen a A --out new", 2, "twice");
    assert_reports(&scratch, "cluster init --queen a:7101 --out new", 2, "without a scheme or port");
    assert_reports(&scratch, "config check queen it's/10.0.0.2/queen.toml --set auth={}", 2, "auth.enabled is not set");
    assert_reports(&scratch, "config check forager it's/f/forager.toml --set name=g", 2, "belongs to forager f");
    assert_reports(&scratch, "config check forager it's/f/forager.toml --set allow_shel=true", 2, "mean \"allow_shell");
    assert!(!scratch.path("new").exists());
    let moved = "--set initial_members=[{id=2,http='q:1',raft='q:2'}]";
    assert_reports(
        &scratch,
        &format!("config check queen it's/10.0.0.2/queen.toml {moved}"),
        0,
        "is not valid for q:1",
    );
}

#[test]
fn pki_issue_adds_and_renews_host_certificates_under_an_external_ca() {
    let scratch = Scratch::new();
    let _ = antfarm(&scratch, "cluster init --queen x --out org").exits(0);
    let key = "--ca-key org/issuer-key.pem";
    let _ = antfarm(&scratch, &format!("cluster init --queen a b c --out c --ca-cert org/issuer.pem {key}")).exits(0);
    assert_eq!(read(&scratch, "c/a/queen/ca.pem"), read(&scratch, "org/ca.pem"));
    assert_reports(&scratch, "pki issue --dir c --all", 2, "--ca-key");
    assert_reports(&scratch, "pki issue --dir c --all --ca-key c/a/queen/key.pem", 2, "does not belong");
    assert_reports(&scratch, &format!("pki issue --dir c --queen d --id 3 {key}"), 2, "try 4");
    assert_reports(&scratch, "pki issue --dir . --all", 2, "holds no HOST/queen.toml");

    let before = ["c/a/queen.toml", "c/a/queen/cert.pem"].map(|file| read(&scratch, file));
    let added = antfarm(&scratch, &format!("pki issue --dir c --queen a d --forager f {key}")).exits(0);
    assert!(added.stderr.contains("cluster add --id 4 --http d:7101 --raft d:7201"), "{}", added.stderr);
    assert!(before[0] == read(&scratch, "c/a/queen.toml") && before[1] != read(&scratch, "c/a/queen/cert.pem"));
    let _ = antfarm(&scratch, &format!("pki issue --dir c --queen b --id 5 {key}")).exits(0);
    assert!(read(&scratch, "c/b/queen.toml").contains(r#"join = ["a:7201", "c:7201", "d:7201"]"#));

    let _ = antfarm(&scratch, "pki rotate-ca --dir c").exits(0);
    assert_reports(&scratch, "pki rotate-ca --dir c", 4, "in progress");
    assert_reports(&scratch, "pki rotate-ca --dir c --finish", 4, "no certificate from the new CA");
    for step in ["issue --all", "rotate-ca --finish"] {
        let _ = antfarm(&scratch, &format!("pki {step} --dir c")).exits(0);
    }
    assert_eq!(read(&scratch, "c/f/forager/ca.pem"), read(&scratch, "c/issuer.pem"));
    for file in ["queen c/a/queen.toml", "queen c/b/queen.toml", "queen c/d/queen.toml", "forager c/f/forager.toml"] {
        let _ = antfarm(&scratch, &format!("config check {file}")).exits(0);
    }
}
