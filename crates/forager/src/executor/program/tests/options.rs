//! Tests of the tool settings other than `command`, and of the shell tool.

use super::*;

/// Runs `script` as a tool with the TOML settings in `keys`. Returns its result or failure message, and its log.
async fn run(dir: &Script, keys: &str, script: &str, args: &str) -> (String, String) {
    let mut options: ProgramOptions = toml::from_str(keys).expect("valid keys");
    options.resolve(dir.dir.path());
    let command = ["sh", "-c", script, "sh"].map(str::to_owned).into();
    finish(dir, configured(command, options), args).await
}

async fn finish(dir: &Script, tool: Tool, args: &str) -> (String, String) {
    static FENCE: std::sync::atomic::AtomicU64 = std::sync::atomic::AtomicU64::new(1);
    let fence = FENCE.fetch_add(1, std::sync::atomic::Ordering::Relaxed);
    match dir.harness.start(tool, assign(fence, args)).end().await {
        (End::Finished(Ending::Succeeded { result, .. }), log) => (result.as_str().to_owned(), log),
        (End::Finished(Ending::Failed(Failure { message, permanent, .. })), log) => {
            (format!("failed: {}{message}", if permanent { "permanent failure: " } else { "" }), log)
        }
        other => panic!("{other:?}"),
    }
}

#[tokio::test]
async fn output_becomes_the_result_in_the_configured_format() {
    let dir = Script::new("");
    for (format, script, result, log) in [
        ("json", r"printf '\357\273\277{}'", "{}", ""),
        ("text", r#"printf ' a "b"\n\n'"#, r#"" a \"b\"\n""#, ""),
        ("text", "true", r#""""#, ""),
        ("lines", r"printf 'a\r\n\nb'", r#"["a","","b"]"#, ""),
        ("lines", "true", "[]", ""),
        ("log", "echo 1; echo 2 >&2; echo 3", "null", "1\n2\n3\n"),
    ] {
        let found = run(&dir, &format!("output = '{format}'"), script, "null").await;
        assert_eq!(found, (result.to_owned(), log.to_owned()), "{script}");
    }
    assert_eq!(run(&dir, "output = 'log'", "seq 100000", "null").await.0, "null");
    for (format, script, remedy) in [
        ("json", "echo loaded 5 rows", "`output = \"text\"`"),
        ("text", r"printf '\377'", "`output = \"log\"`"),
        ("json", "seq 1000", "`output = \"log\"`"),
        ("lines", "yes '' | head -n 500", "larger than 1000 bytes"),
    ] {
        let (message, log) = run(&dir, &format!("output = '{format}'"), script, "null").await;
        assert!(message.contains(remedy) && !log.is_empty(), "{script}: {message}");
    }
    dir.harness.shut_down().await;
}

#[tokio::test]
async fn the_log_of_a_failure_includes_standard_output_without_displacing_standard_error() {
    let dir = Script::new("");
    let (message, log) = run(&dir, "", "echo table missing; exit 1", "null").await;
    assert_eq!((&*message, &*log), ("failed: exit code 1: table missing", "table missing\n"));
    let (message, log) = run(&dir, "", "printf cause >&2; seq 100000; exit 1", "null").await;
    assert_eq!(message, "failed: exit code 1: cause");
    assert!(log.starts_with("cause\n--- standard output ---\n") && log.ends_with("\n100000\n"), "{log:.100}");
    dir.harness.shut_down().await;
}

#[tokio::test]
async fn a_failure_is_permanent_only_for_a_missing_argument_or_a_code_listed_in_no_retry_exit_codes() {
    let dir = Script::new("");
    let keys = "no_retry_exit_codes = [2]\nargv = ['{{ status }}']";
    for (args, expected) in [
        (r#"{"status": 1}"#, "failed: exit code 1"),
        (r#"{"status": 2}"#, "failed: permanent failure: exit code 2"),
        ("{}", "failed: permanent failure: the tool's argv needs {{ status }}, but the node's args have no such field"),
    ] {
        assert_eq!(run(&dir, keys, "exit $1", args).await.0, expected);
    }
    dir.harness.shut_down().await;
}

#[tokio::test]
async fn a_program_gets_its_configured_working_directory_and_environment_variables() {
    let dir = Script::new("contents");
    let keys = "cwd = '.'\nenv = { HOME = 'other' }\noutput = 'text'";
    assert_eq!(run(&dir, keys, "echo $(cat t) $HOME", "null").await.0, "\"contents other\"");
    let (message, _) = run(&dir, "cwd = 'missing'", "true", "null").await;
    assert!(message.contains("the working directory") && message.contains("missing"), "{message}");
    dir.harness.shut_down().await;
    assert!(dir.dir.path().join("t").exists(), "a configured directory is not cleaned up");
}

#[tokio::test]
async fn a_secret_is_read_for_each_attempt_and_masked() {
    let dir = Script::new("");
    let keys = "secret_env = { TOKEN = 'token' }\noutput = 'text'";
    let (message, _) = run(&dir, keys, "true", "null").await;
    assert!(message.starts_with("failed: secret_env.TOKEN: ") && message.contains("No such file"), "{message}");
    for secret in ["first-QQQQQQQQ", "second-QQQQQQQQ"] {
        fs::write(dir.path("token"), format!("\u{feff}{secret}\r\n")).expect("a file");
        let found = run(&dir, keys, "echo ${#TOKEN} $TOKEN; echo $TOKEN >&2", "null").await;
        assert_eq!(found, (format!("\"{} ***\"", secret.len()), "***\n".to_owned()));
    }
    // The output repeats the secret, so that both the log and the failure message are truncated in the middle of a
    // copy.
    let (message, log) = run(&dir, keys, "yes $TOKEN. | head -n 20000 | tee /dev/stderr; exit 1", "null").await;
    assert!(log.len() > 60_000 && !log.contains('Q') && !message.contains('Q'), "{message}");
    assert_eq!(run(&dir, "output = 'text'", "echo ${TOKEN-unset}", "null").await.0, "\"unset\"");
    for (contents, cause) in [("ab\n", "4 to 65536 bytes"), ("a\0bcd", "NUL")] {
        fs::write(dir.path("token"), contents).expect("a file");
        assert!(run(&dir, keys, "true", "null").await.0.contains(cause), "{contents:?}");
    }
    dir.harness.shut_down().await;
}

#[tokio::test]
async fn a_secret_in_a_json_result_is_masked_by_default_and_can_be_configured_to_fail_the_attempt() {
    let dir = Script::new("2718281828");
    let keys = "secret_env = { PIN = 't' }";
    assert_eq!(run(&dir, keys, "echo [1, $PIN]", "null").await.0, r#"[1, "***"]"#);
    assert!(run(&dir, keys, "echo pin $PIN", "null").await.0.contains(r#""pin ***\n" is not one JSON value"#));
    let killed = run(&dir, keys, "printf %.9s $PIN; printf %.9s $PIN >&2; kill $$", "null").await;
    assert_eq!(killed.1, "***\n--- standard output ---\n***");

    let keys = format!("{keys}\non_masked = 'fail'");
    let (message, log) = run(&dir, &keys, "echo [$PIN]", "null").await;
    assert!(message.contains("on_masked") && log == "[\"***\"]\n", "{message}: {log}");
    assert_eq!(run(&dir, &keys, "echo $PIN >&2; echo 1", "null").await.0, "1");
    assert_eq!(run(&dir, &keys, "echo $PIN; exit 1", "null").await.0, "failed: exit code 1: ***");
    assert_eq!(run(&dir, &format!("{keys}\noutput = 'log'"), "echo $PIN", "null").await.0, "null");
    dir.harness.shut_down().await;
}

#[tokio::test]
async fn programs_get_a_higher_oom_score_and_the_error_for_an_external_sigkill_mentions_memory() {
    let dir = Script::new("");
    for script in ["kill -9 $$", "sh -c 'kill -9 $$'; exit $?"] {
        let (message, _) = run(&dir, "", script, "null").await;
        assert!(message.contains("not sent by Antfarm") && message.contains("memory"), "{message}");
    }
    let own: i32 = fs::read_to_string("/proc/self/oom_score_adj").expect("Linux").trim().parse().expect("a number");
    let script =
        format!("cat /proc/self/oom_score_adj; until [ $(cat /proc/$PPID/oom_score_adj) = {own} ]; do :; done");
    assert_eq!(run(&dir, "", &script, "null").await.0, (own.max(0) + 500).min(1_000).to_string());
    dir.harness.shut_down().await;
}

#[tokio::test]
async fn a_shell_command_gets_its_arguments_only_as_environment_variables() {
    let dir = Script::new("");
    let shell = async |args: &str| {
        finish(
            &dir,
            Tool::Program(Arc::new(Program::Shell {
                install_dir: None,
                cwd: None,
                secrets: crate::config::Secrets::default(),
            })),
            args,
        )
        .await
    };
    let args = r#"{"run": "cat; printf '%s|' \"$A\" \"$B\"", "env": {"A": "$(exit 1); *", "B": [1.0, null]}}"#;
    assert_eq!(shell(args).await, ("null".to_owned(), "$(exit 1); *|[1.0, null]|".to_owned()));
    assert_eq!(shell(r#"{"run": "seq 2", "output": "lines", "env": {}}"#).await.0, r#"["1","2"]"#);
    assert_eq!(shell(r#"{"run": "false\necho unreached", "env": {}}"#).await.0, "failed: exit code 1");
    assert!(shell(r#"{"run": "echo x", "output": "json", "env": {}}"#).await.0.contains("`output: text`"));
    for args in [r#"{"run": "true", "env": {"ANTFARM_FENCE": 1}}"#, r#"{"run": "true", "env": {"A": "\u0000"}}"#, "1"] {
        assert!(shell(args).await.0.starts_with("failed: permanent failure: "), "{args}");
    }
    dir.harness.shut_down().await;
}

#[tokio::test]
async fn a_name_is_searched_on_the_programs_path_and_its_variables_do_not_reach_the_next_program() {
    let script = Script::new("echo ${OWN:-0}");
    for (dir, mode) in [("denied", 0o644), ("found", 0o755)] {
        let file = script.path(dir).join("tool");
        fs::create_dir(script.path(dir)).expect("the directory is writable");
        fs::write(&file, "echo $1$OWN").expect("the directory is writable");
        fs::set_permissions(file, fs::Permissions::from_mode(mode)).expect("it is ours");
    }
    let tool = |dirs: &[&str]| {
        let path = dirs.iter().map(|dir| script.path(dir).display().to_string()).collect::<Vec<_>>().join(":");
        let mut options = ProgramOptions::default();
        options.env = [("PATH".to_owned(), path), ("OWN".to_owned(), "2".to_owned())].into();
        configured(vec!["tool".into(), "4".into()], options)
    };
    let cases = [
        (tool(&["missing", "t", "denied", "found"]), "result: 42,"),
        (tool(&["denied", "missing"]), "is not executable"),
        (tool(&["missing"]), "does not exist"),
        (script.tool(), "result: 0,"),
    ];
    for (fence, (tool, expected)) in (1..).zip(cases) {
        let end = format!("{:?}", script.harness.end(tool, assign(fence, "null")).await);
        assert!(end.contains(expected), "{end}");
    }
    script.harness.shut_down().await;
}

#[tokio::test]
async fn a_run_command_that_is_killed_below_its_shell_ends_by_a_signal() {
    let script = Script::new("exit 137");
    let shell = Tool::Program(Arc::new(Program::Shell {
        cwd: None,
        install_dir: None,
        secrets: crate::config::Secrets::default(),
    }));
    let cases = [
        (shell.clone(), r#"{"run":"sh -c 'kill -KILL $$'; true","env":{}}"#, FailureKind::Signal),
        (shell.clone(), r#"{"run":"sh -c 'kill -TERM $$'; true","env":{}}"#, FailureKind::Signal),
        (shell, r#"{"run":"exit 129","env":{}}"#, FailureKind::Exit),
        (script.tool(), "null", FailureKind::Exit),
    ];
    for (fence, (tool, args, expected)) in (1..).zip(cases) {
        let end = script.harness.end(tool, assign(fence, args)).await;
        assert!(
            matches!(end, End::Finished(Ending::Failed(Failure { kind, .. })) if kind == expected),
            "{args}: {end:?}"
        );
    }
    script.harness.shut_down().await;
}
