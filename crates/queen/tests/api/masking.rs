//! A masked result is accepted at every feature level, and recorded as such from level 3.

use antfarm_model::{FeatureLevel, ProtocolLevel};
use antfarm_protocol::{Extension, Hello, JsonText, MaskedResult, QueenMessage};

use crate::cluster::{Cluster, read, tick};
use crate::forager::{Forager, hello};

#[tokio::test(start_paused = true)]
async fn a_masked_result_is_always_counted_in_metrics_but_marked_as_masked_only_from_feature_level_3() {
    for level in [FeatureLevel::V2, FeatureLevel::V3] {
        // The third member supports only `level`, which holds the whole cluster at that feature level.
        let mut cluster = Cluster::with_levels(&[FeatureLevel::V3, FeatureLevel::V3, level], &[]).await;
        let graph = r#"{"id": "g", "nodes": {"a": {"tool": "echo", "array": {"count": 7}}}}"#;
        cluster.client().submit_graph(graph, "application/json").await.expect("it is valid");
        cluster.stop(3).await;
        let client = cluster.client_of(&[1, 2]);
        client.show_graph("g").await.expect("two queens are a quorum");
        let leader = cluster.leader().await;
        let mut forager = Forager::connect_at_level(&cluster, leader, ProtocolLevel::V3).await;
        forager.send(Hello { slots: 7, ..hello("f") }).await;
        let mut attempts = Vec::new();
        while attempts.len() < 7 {
            for message in forager.frame().await.1 {
                if let QueenMessage::Assign(assign) = message {
                    attempts.push(assign.attempt);
                }
            }
        }
        for &attempt in attempts.iter().chain(&attempts) {
            forager.send_extension(&Extension::MaskedResult(MaskedResult { attempt, result: JsonText::null() })).await;
        }
        while client.show_graph("g").await.expect("it exists").state != "succeeded" {
            tick().await;
        }

        let is_recorded = level == FeatureLevel::V3;
        let masked = client.show_graph("g").await.expect("it exists").masked_results;
        assert_eq!(masked.map(|masked| (masked.count, masked.first.len())), is_recorded.then_some((7, 5)));
        assert_eq!(client.list_attempts("g", "a[6]").await.expect("it exists").attempts[0].is_masked(), is_recorded);
        assert_eq!(client.explain("g", "a").await.expect("it exists").explanation.contains("masking"), is_recorded);
        let metrics = read(&cluster.client_of(&[leader]), "/metrics").await.expect("it leads").text();
        assert!(metrics.contains("\nantfarm_masked_results_total 7\n"), "{metrics}");
    }
}
