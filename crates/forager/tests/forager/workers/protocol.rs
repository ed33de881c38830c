//! Requests, replies, logs and secrets.

use antfarm_forager::OnMasked;
use serde_json::{Value, json};

use super::*;

#[tokio::test]
async fn attempts_share_a_worker_but_have_their_own_arguments_variables_directory_and_log() {
    let mut farm = Farm::start().await;
    farm.write("start.sh", "echo loading $ANTFARM_REQUEST_FD $ANTFARM_REPLY_FD $ANTFARM_FENCE; cat");
    let script = r#"ls $dir; touch $dir/left; echo out $fence; echo err >&2; reply "\"result\":[$$,$request]""#;
    let mut workers = Vec::new();
    for (fence, log) in [(1, "loading 3 4\nout 1\nerr\n"), (2, "out 2\nerr\n")] {
        let result = farm.call(("t", &format!("[\r\n{fence}, \"a\\nb\"]")), Guarded, script).await;
        let (worker, request): (u32, Value) = serde_json::from_str(&result).expect(&result);
        assert_eq!(request["args"], json!([fence, "a\nb"]));
        assert_eq!(request["env"]["ANTFARM_IDEMPOTENCY_KEY"], assign(fence, "t", "1").idempotency_key());
        assert_eq!(farm.log(fence).await, log);
        workers.push(worker);
    }
    assert_eq!(workers[0], workers[1]);
}

#[tokio::test]
async fn errors_are_read_like_exit_statuses_and_a_pure_worker_survives_them() {
    let mut farm = Farm::with(|config, _| program(config, "t").no_retry_exit_codes = vec![9]).await;
    let worker = farm.worker("t", Pure).await;
    for (script, end) in [
        (r#"reply '"result":null,"error":null,"other":1'"#, "null"),
        (r#"echo trace; reply '"error":"no"'"#, "Exit: no: trace"),
        (r#"reply '"error":"no","status":75'"#, "Temporary: no"),
        (r#"reply '"error":"no","status":76'"#, "Fenced: no"),
        (r#"reply '"error":"no","status":9'"#, "Exit: permanent failure: no"),
        (r#"reply '"error":{"a":1},"retry":false'"#, r#"Exit: permanent failure: {"a":1}"#),
    ] {
        assert_eq!(farm.run(Pure, script).await, end);
    }
    assert_eq!(farm.run(Pure, r#"reply '"retire":true,"result":'$$"#).await, worker.to_string());
    assert!(!is_alive(worker));
}

#[tokio::test]
async fn a_worker_without_a_valid_reply_is_killed_and_the_effect_is_unknown() {
    let mut farm = Farm::start().await;
    for (script, cause) in [
        ("echo hello >&4", r#"broke the protocol with the line "hello""#),
        (r#"echo '{"id":9,"result":1}' >&4"#, "expected the id 2"),
        (r#"reply '"results":1'"#, "expected `result` or `error`"),
        (r#"reply '"error":"","status":0'"#, "from 1 to 255"),
        ("echo bye; exit 0", "exited with status 0 without a reply: bye"),
        ("exec 4>&-; sleep 600", "closed file descriptor 3 or 4"),
        ("kill -9 $$", "ended by signal 9"),
    ] {
        let worker = farm.worker("t", Pure).await;
        let end = farm.run(Pure, script).await;
        assert!(end.starts_with("Signal: ") && end.contains(cause) && !is_alive(worker), "{end}");
    }
    let worker = farm.worker("t", Pure).await;
    assert_eq!(farm.run(Pure, r#"reply '"result":1'; reply '"result":2'"#).await, "1");
    wait_for_exit(worker).await;
    assert_eq!(farm.run(Pure, r#"reply '"result":3'; exit 1"#).await, "3");
}

#[tokio::test]
async fn arguments_and_logs_may_exceed_a_pipe_but_results_are_limited() {
    let mut farm = Farm::start().await;
    let script = r#"echo '{"ready":true}' >&4; seq 30000; echo "{\"id\":1,\"result\":$(head -n 1 <&3 | tr -cd '~' | wc -c)}" >&4"#;
    let args = format!(r#"{{"worker":{},"args":"{}"}}"#, json!(script), "~".repeat(900_000));
    assert_eq!(farm.call(("antfarm.shell", &args), Pure, "").await, "900000");
    assert!(farm.log(1).await.ends_with("\n30000\n"));
    for script in [r#"reply "\"result\":[$(seq -s, 200000)]""#, "cat /dev/zero >&4"] {
        let worker = farm.worker("t", Guarded).await;
        assert_starts(&farm.run(Guarded, script).await, "ResultTooLarge: ");
        assert!(!is_alive(worker));
    }
}

#[tokio::test]
async fn secrets_are_masked_everywhere_and_a_changed_one_replaces_the_worker() {
    let mut farm = Farm::with(|config, fixture| {
        program(config, "t").secret_env.insert("KEY".into(), fixture.path("key"));
        *program(config, "u") = program(config, "t").clone();
        program(config, "u").on_masked = OnMasked::Fail;
    })
    .await;
    farm.write("key", "correct-horse-battery");
    let leak = r#"echo $KEY; echo $$ > leaker; reply "\"result\":\"a $KEY\"""#;
    assert_eq!(farm.run(Pure, r#"echo $KEY; reply "\"error\":\"bad $KEY\"""#).await, "Exit: bad ***: ***");
    farm.run(Pure, "printf correct-ho").await;
    farm.run(Pure, "echo rse-battery.").await;
    assert_eq!(farm.log(2).await + &farm.log(3).await, "***.\n");
    let broken = farm.run(Pure, r#"reply "\"status\":\"$KEY\"""#).await;
    assert!(broken.contains("***") && !broken.contains("horse"), "{broken}");
    assert_starts(&farm.call(("u", "null"), Guarded, leak).await, "BadResult: the program succeeded, but masking");
    assert!(!is_alive(farm.pid("leaker").await));

    let old = farm.worker("t", Pure).await;
    farm.write("key", "another-secret");
    assert_eq!(farm.run(Pure, r#"reply '"result":'${#KEY}"#).await, "14");
    wait_for_exit(old).await;
    let assign = farm.next(("t", "null"), Pure, leak);
    farm.session.send([assign]).await;
    let masked = |sent| if let Extension::MaskedResult(sent) = sent { Some(sent.result) } else { None };
    assert_eq!(farm.session.extension(masked).await.as_str(), r#""a ***""#);
}
