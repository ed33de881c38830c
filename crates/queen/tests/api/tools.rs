//! Creating, updating and deleting tool manifests and their limits.

use std::time::Duration;

use antfarm_client::Page;
use antfarm_client::views::ToolDefinition;
use antfarm_model::document::ManifestDocument;
use antfarm_model::{CostClass, EffectClass, FeatureLevel, Manifest, Name, Order, ProtocolLevel};
use antfarm_protocol::{Extension, QueenMessage};
use serde_json::json;
use tokio::time::sleep;

use crate::cluster::{Cluster, read, refused};
use crate::forager::{Forager, hello};

#[tokio::test(start_paused = true)]
#[expect(deprecated, reason = "the released methods must keep working")]
async fn a_manifest_can_be_created_updated_and_deleted() {
    let cluster = Cluster::of(1, &[]).await;
    let client = cluster.client();
    let mut manifest = ManifestDocument::from(&Manifest::new(Name::new("score").expect("a name"), CostClass::Model));
    assert_eq!(client.put_tool(&manifest).await, Ok(manifest.clone()));
    manifest.retries = 7;
    assert_eq!(client.put_tool(&manifest).await, Ok(manifest.clone()));
    assert_eq!(client.tool("score").await, Ok(manifest.clone()));
    let page = Page { after: Some("echo".into()), ..Page::first() };
    let later = client.tools(&page).await.expect("it is answered").tools;
    assert!(later.contains(&manifest) && later.iter().all(|tool| tool.name.as_str() > "echo"));
    client.delete_tool("score").await.expect("nothing uses it");
    assert!(client.tool("score").await.is_err_and(|error| error.is_not_found()));
}

#[tokio::test(start_paused = true)]
async fn a_tool_in_use_cannot_be_deleted() {
    let cluster = Cluster::of(1, &[]).await;
    cluster.submit("g").await;
    let problem = refused(cluster.client().delete_tool("echo").await).expect_err("a graph uses it");
    assert_eq!(problem.status, 409);
}

#[tokio::test(start_paused = true)]
async fn tool_limits_are_validated_and_can_be_read_back_and_removed() {
    let cluster = Cluster::of(1, &[]).await;
    let client = cluster.client();
    let tool = |json| serde_json::from_value::<ToolDefinition>(json).expect("a manifest");
    let limited =
        tool(json!({"name": "t", "cost_class": "io", "max_concurrent": 2, "rate": "300 per min", "burst": 3}));
    client.define_tool(&limited).await.expect("it is valid");
    let shown = client.tool_definition("t").await.expect("it exists");
    let limits = (shown.max_concurrent, shown.rate.as_deref(), shown.burst, shown.open_attempts);
    assert_eq!(limits, (Some(2), Some("300/min"), Some(3), Some(0)));
    client.define_tool(&shown).await.expect("a response can be sent back");

    let invalid = tool(json!({"name": "t", "cost_class": "io", "max_concurrent": 0, "rate": "fast"}));
    let problem = refused(client.define_tool(&invalid).await).expect_err("it is invalid");
    assert_eq!(problem.faults.iter().map(|fault| fault.path.as_str()).collect::<Vec<_>>(), ["max_concurrent", "rate"]);

    let unlimited = tool(json!({"name": "t", "cost_class": "io"}));
    client.define_tool(&unlimited).await.expect("it is valid");
    assert_eq!(client.tool_definition("t").await, Ok(unlimited));
}

#[tokio::test(start_paused = true)]
#[expect(deprecated, reason = "only the released `put_tool` keeps them")]
async fn changing_a_manifest_keeps_its_tool_limits_and_disconnect_grace() {
    let cluster = Cluster::of(1, &[]).await;
    let client = cluster.client();
    let tool = json!({
        "name": "t", "cost_class": "io", "disconnect_grace": "5m", "max_concurrent": 2, "rate": "5/s", "burst": 3
    });
    client.define_tool(&serde_json::from_value(tool).expect("a manifest")).await.expect("it is valid");
    let mut expected = client.tool_definition("t").await.expect("it exists");

    let mut manifest = client.tool("t").await.expect("it exists");
    manifest.retries = 7;
    assert_eq!(client.put_tool(&manifest).await, Ok(manifest.clone()));
    expected.manifest.retries = 7;
    assert_eq!(client.tool_definition("t").await, Ok(expected.clone()));

    // Only guarded tools have a disconnect grace.
    manifest.effects = EffectClass::Pure;
    client.put_tool(&manifest).await.expect("it is valid");
    (expected.manifest, expected.disconnect_grace) = (manifest, None);
    assert_eq!(client.tool_definition("t").await, Ok(expected));
}

#[tokio::test(start_paused = true)]
async fn tool_limits_graph_constraints_and_fair_order_require_feature_level_2() {
    let levels = [FeatureLevel::V1, FeatureLevel::LATEST, FeatureLevel::LATEST];
    let mut cluster = Cluster::with_levels(&levels, &[("scheduler.order", "fair")]).await;
    cluster.restart_with(1, |_| {}).await;
    let client = cluster.client();
    let tool = serde_json::from_value(json!({"name": "t", "cost_class": "io", "rate": "5/s"})).expect("a manifest");
    let mut problems = vec![refused(client.define_tool(&tool).await).expect_err("it needs level 2")];
    for graph in
        ["{id: g, max_parallel: 1, nodes: {a: {tool: echo}}}", "{id: g, nodes: {a: {tool: echo, requires: {a: b}}}}"]
    {
        problems.push(refused(client.submit_graph(graph, "application/yaml").await).expect_err("it needs level 2"));
    }
    assert!(problems.iter().all(|problem| problem.detail.contains("antfarm cluster upgrade")), "{problems:?}");
    let status = async || read(&client, "/v1/cluster").await.expect("a queen responds").text();
    sleep(Duration::from_secs(10)).await;
    assert!(status().await.contains("ignores scheduler.order at feature level 1"), "{}", status().await);

    client.upgrade().await.expect("all queens support level 2");
    client.define_tool(&tool).await.expect("it is valid");
    sleep(Duration::from_secs(10)).await;
    assert_eq!(cluster.stored_settings(2).map(|settings| settings.order), Some(Order::Fair));
    assert!(!status().await.contains("ignores"), "{}", status().await);
}

#[tokio::test(start_paused = true)]
async fn the_leader_marks_only_the_attempts_that_need_a_slot_and_says_which_have_a_rate() {
    for (effects, rate, expected) in [
        ("guarded", None, None),
        ("irrevocable", None, Some(false)),
        ("irrevocable", Some("5/s"), Some(true)),
        ("pure", Some("5/s"), Some(true)),
    ] {
        let cluster = Cluster::of(1, &[]).await;
        let tool = json!({"name": "echo", "cost_class": "io", "effects": effects, "rate": rate});
        cluster.client().define_tool(&serde_json::from_value(tool).expect("a manifest")).await.expect("it is valid");
        let mut forager = Forager::connect_at_level(&cluster, 1, ProtocolLevel::V3).await;
        forager.send(hello("f")).await;
        cluster.submit("g").await;
        let mut has_rate = None;
        loop {
            let (extension, messages) = forager.frame().await;
            if let Some(Extension::NeedsSlot(marked)) = extension {
                has_rate = Some(marked.has_rate);
            }
            if messages.iter().any(|message| matches!(message, QueenMessage::Assign(_))) {
                break;
            }
        }
        assert_eq!(has_rate, expected, "{effects} at {rate:?}");
    }
}
