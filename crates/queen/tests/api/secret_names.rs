//! What the API says about a node whose secrets no forager has, and about secrets below feature level 4.

use std::time::Duration;

use antfarm_api::ProblemType;
use antfarm_model::{FeatureLevel, Manifest};
use antfarm_protocol::Hello;
use axum::http::Request;
use tokio::time::sleep;

use crate::cluster::{Cluster, refused};
use crate::contract::send;
use crate::forager::{Forager, hello};

const NODES: &str = "nodes: {a: {run: x, secrets: [B, A]}, b: {run: x, secrets: [A, B]},
    s: {graph: {defaults: {secrets: [C]}, nodes: {c: {run: x}}}}}";

#[tokio::test(start_paused = true)]
async fn a_submission_warns_once_about_each_set_of_secrets_that_no_forager_has() {
    let cluster = Cluster::of(1, &[]).await;
    let submitted = cluster.client().submit_graph(format!("{{id: g, {NODES}}}"), "application/yaml").await;
    let warnings = submitted.expect("it is valid").graph.warnings;
    let about_secrets = warnings.iter().filter(|warning| warning.path.contains("secrets"));
    let lines: Vec<_> = about_secrets.map(|warning| format!("{}: {}", warning.path, warning.message)).collect();
    assert_eq!(
        lines,
        [
            "nodes.a.secrets: no forager that could run it has the secrets A, B, so the node waits; add them to \
             `[secrets]` in the forager's configuration and reload that forager, or use \
             `antfarm dev --secret NAME=FILE`",
            "nodes.s.graph.nodes.c.secrets: no forager that could run it has the secret C, so the node waits; add it \
             to `[secrets]` in the forager's configuration and reload that forager, or use \
             `antfarm dev --secret C=FILE`",
        ]
    );
}

#[tokio::test(start_paused = true)]
async fn a_node_shows_its_secrets_and_explains_which_one_is_missing() {
    let cluster = Cluster::of(1, &[]).await;
    let _forager = Forager::registered(&cluster, Hello { tools: vec![Manifest::shell().name], ..hello("f") }).await;
    cluster.client().submit_graph(format!("{{id: g, {NODES}}}"), "application/yaml").await.expect("it is valid");
    sleep(Duration::from_millis(500)).await;
    let get = async |path| {
        let body = axum::body::to_bytes(send(&cluster, 1, Request::get(path), "").await.into_body(), usize::MAX).await;
        serde_json::from_slice::<serde_json::Value>(&body.expect("it is complete")).expect("it is JSON")
    };
    assert_eq!(get("/v1/graphs/g/nodes/a").await["secrets"], serde_json::json!(["A", "B"]));
    let why = get("/v1/graphs/g/nodes/s.c/explain").await;
    assert_eq!(why["reason"], "no_forager_with_secrets", "{why}");
    assert_eq!(why["explanation"], "no forager that could run it has the secret C");
}

#[tokio::test(start_paused = true)]
async fn graphs_and_schedules_with_secrets_are_refused_below_feature_level_4() {
    let cluster = Cluster::with_levels(&[FeatureLevel::V3], &[]).await;
    let submitted = cluster.client().submit_graph(format!("{{id: g, {NODES}}}"), "application/yaml").await;
    let problem = refused(submitted).expect_err("the level is 3");
    assert!(
        problem.problem_type() == ProblemType::FeatureLevelTooLow && problem.detail.contains("level 4"),
        "{problem:?}"
    );

    let schedule = format!("{{id: s, every: 1h, graph: {{{NODES}}}}}");
    let response = send(&cluster, 1, Request::put("/v1/schedules/s"), &schedule).await;
    let body = axum::body::to_bytes(response.into_body(), usize::MAX).await.expect("it is complete");
    let body = String::from_utf8_lossy(&body);
    assert!(body.contains("cannot use `secrets` in a schedule yet") && body.contains("level 4"), "{body}");
}
