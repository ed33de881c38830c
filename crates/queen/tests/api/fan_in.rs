//! Large arguments reach a slow forager once and in parts. At feature level 1, they fail with an upgrade hint.

use std::time::Duration;

use antfarm_model::{Epoch, FeatureLevel, ProtocolLevel};
use antfarm_protocol::{Accept, Extension, Heartbeat, Hello, JsonText, Load, Outcome, QueenMessage, TaskResult};
use serde_json::json;

use crate::cluster::{Cluster, tick};
use crate::forager::{Forager, hello};

const COPIES: usize = 70;

/// Runs the node `part` on a protocol level 1 forager, which gives each instance of `all` 4.2 MB of arguments. Returns
/// the forager and those arguments.
async fn fan_in(cluster: &Cluster) -> (Forager, String) {
    let (mut old, _) = Forager::registered(cluster, hello("old")).await;
    let all = json!({"tool": "echo", "array": {"count": 3}, "args": vec![json!({"$ref": "part"}); COPIES]});
    let graph = json!({"id": "g", "nodes": {"part": {"tool": "echo"}, "all": all}});
    cluster.client().submit_graph(graph.to_string(), "application/json").await.expect("it is valid");
    let assign =
        old.receive_until(|message| if let QueenMessage::Assign(assign) = message { Some(assign) } else { None }).await;
    let part = json!("€".repeat(20_000));
    let result = JsonText::new(part.to_string()).expect("it is JSON");
    old.send(TaskResult { attempt: assign.attempt, outcome: Outcome::Succeeded { result } }).await;
    while cluster.client().show_graph("g").await.expect("it exists").nodes.waiting > 0 {
        tick().await;
    }
    (old, json!(vec![part; COPIES]).to_string())
}

#[tokio::test(start_paused = true)]
async fn a_forager_that_does_not_read_keeps_no_other_from_its_large_arguments() {
    let cluster = Cluster::of(1, &[]).await;
    let (mut old, expected) = fan_in(&cluster).await;
    let (epoch_seen, mut foragers) = (old.heartbeat().await.0.epoch.expect("it leads"), Vec::new());
    for name in ["a", "b", "c"] {
        let mut forager = Forager::connect_at_level(&cluster, 1, ProtocolLevel::V2).await;
        forager.send(Hello { slots: 1, epoch_seen, ..hello(name) }).await;
        foragers.push(forager);
    }
    for forager in foragers.iter_mut().rev() {
        let (mut received, mut is_assigned) = (String::new(), false);
        while !is_assigned {
            let (extension, messages) = forager.frame().await;
            if let Some(Extension::ArgsPart(part)) = extension {
                received.push_str(&part.text);
            }
            is_assigned = messages.iter().any(|message| matches!(message, QueenMessage::Assign(_)));
        }
        assert!(received == expected);
    }
}

#[tokio::test(start_paused = true)]
async fn large_arguments_are_transferred_once_per_array_and_do_not_delay_heartbeats() {
    let cluster = Cluster::of(1, &[]).await;
    let (mut old, expected) = fan_in(&cluster).await;
    let (_, before) = old.heartbeat().await;
    assert!(!before.iter().any(|message| matches!(message, QueenMessage::Assign(_))));
    let explained = cluster.client().explain("g", "all[0]").await.expect("it exists");
    assert_eq!(explained.foragers[0].obstacle, "outdated");

    let mut forager = Forager::connect_at_level(&cluster, 1, ProtocolLevel::V2).await;
    forager
        .send(Hello { slots: 3, epoch_seen: old.heartbeat().await.0.epoch.expect("it leads"), ..hello("new") })
        .await;
    let (mut received, mut announced, mut assigned) = (String::new(), 0, 0);
    let (mut sent, mut acknowledged) = (0, 0);
    loop {
        let (extension, messages) = forager.frame().await;
        if let Some(Extension::ArgsPart(part)) = &extension {
            if part.total == 0 {
                break; // the queen released the idle arguments
            }
            assert_eq!(part.offset, received.len(), "it is sent once");
            received.push_str(&part.text);
            assert!(sent - acknowledged <= 8, "heartbeat {acknowledged} is the last one answered, of {sent}");
        }
        announced += usize::from(matches!(extension, Some(Extension::UseArgs(_))));
        let mut may_send_heartbeat = extension.is_some();
        for message in messages {
            if let QueenMessage::HeartbeatAck(ack) = message {
                (acknowledged, may_send_heartbeat) = (ack.sequence, assigned == 3);
            } else if let QueenMessage::Assign(assign) = message {
                assigned += 1;
                assert!(received == expected && assigned <= announced && assign.work.args.as_str() == "null");
                forager.send(Accept { attempts: vec![assign.attempt] }).await;
                may_send_heartbeat = true;
            }
        }
        if may_send_heartbeat {
            tokio::time::sleep(Duration::from_millis(105)).await; // one part's transfer time at 5 Mbit/s
            sent += 1;
            forager
                .send(Heartbeat { epoch_seen: Epoch(0), sequence: sent, load: Load::default(), running_digest: 0 })
                .await;
        }
    }
    assert_eq!((announced, assigned), (3, 3));
}

#[tokio::test(start_paused = true)]
async fn oversized_arguments_at_feature_level_1_fail_with_an_upgrade_hint() {
    let cluster = Cluster::with_levels(&[FeatureLevel::V1], &[]).await;
    fan_in(&cluster).await;
    let reason =
        cluster.client().show_graph("g").await.expect("it exists").troubles[0].reason.clone().expect("it failed");
    assert!(reason.contains("`antfarm cluster upgrade`") && reason.contains("limits.args_bytes"), "{reason}");
}
