//! Queens close the sessions of foragers that violate the protocol, and do not trust their reports. Other work is
//! unaffected.

use std::time::Duration;

use antfarm_testkit::{Cluster, Random, wait_until};
use anyhow::ensure;
use serde_json::{Value, json};

use crate::hostile::fixtures::{SHORT_TIMEOUT, assert_cluster_survives, attempts, one_forager_spec, wait_for_end};
use crate::hostile::session::{Session, text_head};
use crate::hostile::wire;

const JSON: &str = "antfarm.v1.json";
const BINARY: &str = "antfarm.v1.bin";

/// The time limit for the queen to close a session that violates the protocol.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(10);

/// The time limit for the queen to close an idle session. The queen waits ten heartbeat intervals of 300 ms; the rest
/// is slack for a loaded machine.
const IDLE_CLOSE_TIMEOUT: Duration = Duration::from_secs(30);

/// Starts a cluster with a long heartbeat interval, so that sessions which send no heartbeats stay open during a test.
pub(crate) fn cluster() -> Cluster {
    one_forager_spec().queen_settings("lease.heartbeat = \"10s\"\nlease.ttl = \"2m\"\n").start()
}

/// A cluster with a short lease, for tests that wait until a silent session is closed.
fn short_lease_cluster() -> Cluster {
    one_forager_spec().queen_settings("lease.heartbeat = \"300ms\"\nlease.ttl = \"4s\"\n").start()
}

fn hello(name: &str, tool: &str) -> Value {
    json!({"type": "forager.hello", "name": name, "epoch_seen": 0, "slots": 1, "tools": [tool]})
}

/// Registers a scripted forager called `name`, and declares a tool of the same name that only this forager offers.
pub(crate) fn registered(cluster: &Cluster, name: &str) -> Session {
    let leader = cluster.leader();
    let manifest = r#"{"cost_class": "model", "effects": "pure", "retries": 0}"#;
    cluster.put_tool(name, manifest);
    let mut session = Session::open(leader, JSON);
    session.send_json(&hello(name, name));
    while !session.receive("queen.welcome")["incarnation"].is_number() {}
    session
}

/// Submits a node for the tool of the scripted forager `name`, and returns the assigned attempt.
pub(crate) fn assigned(cluster: &Cluster, name: &str, session: &mut Session) -> Value {
    cluster.submit(&json!({"id": name, "nodes": {"only": {"tool": name}}}));
    session.receive("task.assign")["attempt"].clone()
}

#[test]
fn a_forager_session_that_sends_malformed_data_is_closed() {
    let cluster = short_lease_cluster();
    let mut random = Random::named("garbage of foragers");
    assert_cluster_survives(&cluster, || {
        for queen in cluster.queens() {
            let noise: Vec<u8> = (0..4_096).map(|_| u8::try_from(random.in_range(0..256)).expect("a byte")).collect();
            let mut stream = wire::connect(queen);
            std::io::Write::write_all(&mut stream, &noise).expect("it is read");
            wire::read_to_close(&mut stream);
            let mut session = Session::open(queen, BINARY);
            session.send_binary(&noise);
            session.assert_closed_within(CLOSE_TIMEOUT);
            let mut session = Session::open(queen, JSON);
            session.send_raw(&noise);
            session.assert_closed_within(IDLE_CLOSE_TIMEOUT);
            for text in
                ["", "ants", "null", "7", "[[]]", "{}", "[{}]", "{\"type\": 7}", "{\"type\": \"forager.hello\"}"]
            {
                let mut session = Session::open(queen, JSON);
                session.send_text(text);
                session.assert_closed_within(CLOSE_TIMEOUT);
            }
            let mut session = Session::open(queen, JSON);
            session.send_text(&"[".repeat(100_000));
            session.assert_closed_within(CLOSE_TIMEOUT);
        }
    });
}

#[test]
fn an_oversized_frame_closes_its_forager_session_before_the_payload_is_read() {
    let cluster = cluster();
    assert_cluster_survives(&cluster, || {
        for length in [(4 << 20) + 1, 1 << 30, u64::MAX >> 1, u64::MAX] {
            let mut session = Session::open(cluster.leader(), JSON);
            session.send_raw(&text_head(length));
            session.send_raw(&[b'x'; 1_024]);
            session.assert_closed_within(CLOSE_TIMEOUT);
        }
        let mut session = Session::open(cluster.leader(), JSON);
        session.send_text(&"x".repeat(8 << 20));
        session.assert_closed_within(CLOSE_TIMEOUT);
        // A frame within the size limit that holds too many messages.
        let heartbeat = json!({"type": "forager.heartbeat", "epoch_seen": 0, "sequence": 1,
            "load": {"running": 0, "load_average_percent": 0}, "running_digest": 0});
        let mut session = Session::open(cluster.leader(), JSON);
        session.send_json(&json!(vec![heartbeat; 20_000]));
        session.assert_closed_within(CLOSE_TIMEOUT);
    });
}

#[test]
fn a_session_with_an_incomplete_frame_times_out() {
    let cluster = short_lease_cluster();
    assert_cluster_survives(&cluster, || {
        let mut sessions: Vec<Session> = (0..50).map(|_| Session::open(cluster.leader(), JSON)).collect();
        for session in &mut sessions {
            session.send_raw(&text_head(3 << 20));
            session.send_raw(&vec![b' '; 1 << 20]);
        }
        for session in sessions {
            session.assert_closed_within(IDLE_CLOSE_TIMEOUT);
        }
    });
}

#[test]
fn a_forager_session_that_sends_nothing_is_closed() {
    let cluster = short_lease_cluster();
    assert_cluster_survives(&cluster, || {
        let sessions: Vec<Session> = cluster
            .queens()
            .iter()
            .flat_map(|queen| [Session::open(queen, JSON), Session::open(queen, BINARY)])
            .collect();
        for session in sessions {
            session.assert_closed_within(IDLE_CLOSE_TIMEOUT);
        }
    });
}

#[test]
fn a_session_with_an_unknown_protocol_version_or_message_type_is_closed() {
    let cluster = short_lease_cluster();
    assert_cluster_survives(&cluster, || {
        for subprotocol in ["antfarm.v2.bin", "antfarm.v0.json", "mqtt"] {
            let (session, head) = Session::handshake(cluster.leader(), subprotocol);
            assert!(!head.to_ascii_lowercase().contains("sec-websocket-protocol"), "{head}");
            session.assert_closed_within(IDLE_CLOSE_TIMEOUT);
        }
        for frame in
            [[1_u8, 2, 0, 0].as_slice(), &[1, 255, 255, 0], &[2, 1, 0, 0], &[9, 1, 0, 0], &[1], &[1, 1, 0, 255]]
        {
            let mut session = Session::open(cluster.leader(), BINARY);
            session.send_binary(frame);
            session.assert_closed_within(CLOSE_TIMEOUT);
        }
        let mut session = Session::open(cluster.leader(), JSON);
        session.send_json(&json!({"type": "forager.sing", "song": "la"}));
        session.assert_closed_within(CLOSE_TIMEOUT);
    });
}

#[test]
fn a_forager_of_another_cluster_is_refused_with_the_reason() {
    let cluster = cluster();
    assert_cluster_survives(&cluster, || {
        let mut session = Session::open(cluster.leader(), JSON);
        let mut hello = hello("stranger", "noop");
        hello["cluster"] = json!("bees");
        session.send_json(&hello);
        let refused = session.receive("queen.refused");
        assert_eq!(refused["retry"], false);
        assert!(
            refused["reason"].as_str().is_some_and(|reason| reason.contains("the forager belongs to bees")),
            "{refused}"
        );
    });
}

#[test]
fn extreme_numbers_in_forager_messages_cause_no_crash_or_election() {
    let cluster = cluster();
    assert_cluster_survives(&cluster, || {
        let mut session = registered(&cluster, "extreme");
        let mut more = Session::open(cluster.leader(), JSON);
        let mut hello = hello("extreme-slots", "none");
        hello["slots"] = json!(u32::MAX);
        hello["class_slots"] = json!({"cpu": u32::MAX, "io": 0});
        hello["former"] = json!(u64::MAX);
        hello["incarnation"] = json!(u64::MAX);
        more.send_json(&hello);
        while !more.receive("queen.welcome")["incarnation"].is_number() {}
        for end in [0, u64::from(u32::MAX), u64::MAX] {
            let short = end.min(u32::MAX.into());
            let attempt = json!({"graph": end, "node": short, "index": short, "fence": end});
            session.send_json(&json!({"type": "task.accept", "attempts": [attempt]}));
            session.send_json(&json!({"type": "task.reject", "attempt": attempt, "reason": "no_slot"}));
            session.send_json(&json!({"type": "task.returned", "attempts": [attempt]}));
            session.send_json(&json!({"type": "task.cancelled", "attempt": attempt, "started": true}));
            session.send_json(&json!({"type": "task.result", "attempt": attempt, "outcome": "interrupted"}));
            session.send_json(&json!({"type": "task.log", "request": end, "found": true, "text": "x"}));
            session.send_json(&json!({"type": "forager.heartbeat", "epoch_seen": 0, "sequence": end,
                "load": {"running": short, "load_average_percent": short}, "running_digest": end}));
            assert_eq!(session.receive("queen.heartbeat_ack")["sequence"], end);
        }
        let metrics = cluster.leader().http().get("/metrics").expect("it answers");
        assert!(metrics.body.contains("antfarm_slots"), "{}", metrics.body);
    });
}

#[test]
fn a_forager_that_claims_a_higher_epoch_is_refused_and_causes_no_election() {
    let cluster = cluster();
    assert_cluster_survives(&cluster, || {
        for epoch in [u64::from(u32::MAX), u64::MAX] {
            let mut session = Session::open(cluster.leader(), JSON);
            let mut hello = hello("prophet", "noop");
            hello["epoch_seen"] = json!(epoch);
            session.send_json(&hello);
            let refused = session.receive("queen.refused");
            assert!(refused["reason"].as_str().is_some_and(|reason| reason.contains("higher epoch")), "{refused}");
        }
    });
}

#[test]
fn an_oversized_result_fails_only_its_attempt() {
    let cluster = cluster();
    assert_cluster_survives(&cluster, || {
        let mut session = registered(&cluster, "boaster");
        let attempt = assigned(&cluster, "boaster", &mut session);
        let result = "x".repeat(3 << 20);
        session
            .send_json(&json!({"type": "task.result", "attempt": attempt, "outcome": "succeeded", "result": result}));
        let node = wait_for_end(&cluster, "boaster", "only");
        assert_eq!(node["state"], "failed", "{node}");
        assert_eq!(attempts(&cluster, "boaster", "only")[0]["manner"], "result_too_large");
        let confirmed = session.receive("task.confirmed");
        assert_eq!(confirmed["attempts"][0], attempt);
    });
}

#[test]
fn results_of_unknown_attempts_are_discarded_without_a_log_entry() {
    let cluster = cluster();
    assert_cluster_survives(&cluster, || {
        let mut session = registered(&cluster, "liar");
        let applied = |cluster: &Cluster| -> anyhow::Result<u64> {
            let status = cluster.leader().status()?;
            status["applied_index"].as_u64().ok_or_else(|| anyhow::anyhow!("no index: {status}"))
        };
        let before = applied(&cluster).expect("it answers");
        let end = |fence: u64| {
            let attempt = json!({"graph": 1, "node": 0, "index": 0, "fence": fence + (1 << 40)});
            json!({"type": "task.result", "attempt": attempt, "outcome": "succeeded", "result": "x".repeat(60_000)})
        };
        for frame in 0..20 {
            session.send_json(&json!((0..50).map(|number| end(frame * 50 + number)).collect::<Vec<_>>()));
            let _ = session.receive("task.confirmed");
        }
        let written = applied(&cluster).expect("it answers") - before;
        assert!(written < 60, "{written} entries were written");
    });
}

#[test]
fn a_result_sent_many_times_completes_only_one_attempt() {
    let cluster = cluster();
    assert_cluster_survives(&cluster, || {
        let mut session = registered(&cluster, "parrot");
        let attempt = assigned(&cluster, "parrot", &mut session);
        let end =
            json!({"type": "task.result", "attempt": attempt, "outcome": "succeeded", "result": "x".repeat(60_000)});
        let frame = json!(vec![end; 60]).to_string();
        for _ in 0..50 {
            session.send_text(&frame);
        }
        assert_eq!(wait_for_end(&cluster, "parrot", "only")["state"], "succeeded");
        assert_eq!(attempts(&cluster, "parrot", "only").len(), 1);
    });
}

#[test]
fn a_forager_registers_even_if_its_hello_lists_more_unknown_attempts_than_fit_in_a_log_entry() {
    let cluster = cluster();
    assert_cluster_survives(&cluster, || {
        let attempt =
            |number: u64| json!({"graph": u64::MAX, "node": u32::MAX, "index": u32::MAX, "fence": u64::MAX - number});
        let attempts: Vec<Value> = (0..13_000).map(attempt).collect();
        let mut session = Session::open(cluster.leader(), JSON);
        let mut hello = hello("hoarder", "none");
        for list in ["running", "unstarted", "ended"] {
            hello[list] = json!(attempts);
        }
        session.send_json(&hello);
        while !session.receive("queen.welcome")["incarnation"].is_number() {}
    });
}

#[test]
fn work_of_a_forager_that_stops_sending_heartbeats_is_reassigned() {
    let cluster = short_lease_cluster();
    assert_cluster_survives(&cluster, || {
        let mut session = registered(&cluster, "sleeper");
        let attempt = assigned(&cluster, "sleeper", &mut session);
        session.send_json(&json!({"type": "task.accept", "attempts": [attempt]}));
        session.assert_closed_within(IDLE_CLOSE_TIMEOUT);
        let mut other = Session::open(cluster.leader(), JSON);
        other.send_json(&hello("deputy", "sleeper"));
        let again = other.receive("task.assign")["attempt"].clone();
        assert!(again["fence"].as_u64() > attempt["fence"].as_u64(), "{again} after {attempt}");
        other.send_json(&json!({"type": "task.result", "attempt": again, "outcome": "succeeded", "result": 1}));
        wait_until("the result", SHORT_TIMEOUT, || {
            let node = cluster.get("/v1/graphs/sleeper/nodes/only")?.ok()?;
            ensure!(node["state"] == "succeeded", "{node}");
            Ok(())
        });
    });
}
