//! Every queen accepts a new token at once and rejects an expired or revoked one. Changes record the token's name.

use std::time::Duration;

use antfarm_api::requests::FaultRequest;
use antfarm_api::{FaultKind, ProblemType, TokenState};
use antfarm_client::{Ask, Client, Page};
use antfarm_model::{DrillId, FeatureLevel, Span, TokenHash, TokenRole};
use axum::http::Method;
use serde_json::json;
use tokio::time::{sleep, timeout};

use crate::cluster::{BOOTSTRAP, Cluster, WAIT_TIMEOUT, http, raft, read, refused, tick};

pub(crate) const THREE_QUEENS: &[FeatureLevel] = &[FeatureLevel::LATEST; 3];
const ALL: &[usize] = &[1, 2, 3];

/// Creates a token with the secret `aft_NAME`, and returns the secret.
pub(crate) async fn create(cluster: &Cluster, name: &str, role: TokenRole, ttl: Option<Span>) -> String {
    let secret = format!("aft_{name}");
    cluster.client().create_token(name, role, TokenHash::of(secret.as_bytes()), ttl).await.expect("the name is free");
    secret
}

/// Lists graphs, as an example of a read that is forwarded to the leader.
async fn list_graphs(client: &Client) -> Result<(), ProblemType> {
    refused(client.list_graphs(&Page::first()).await).map(drop).map_err(|problem| problem.problem_type())
}

async fn listed(client: &Client) -> Vec<(String, TokenState)> {
    client.tokens().await.expect("it may list").into_iter().map(|token| (token.name, token.state)).collect()
}

#[tokio::test(start_paused = true)]
async fn a_lagging_follower_accepts_a_newly_created_token_and_refuses_a_newly_revoked_one() {
    let cluster = Cluster::with_auth(THREE_QUEENS, &[("drills.enabled", "true")]).await;
    let (leader, follower) = (cluster.leader().await, cluster.followers().await[0]);
    let old = create(&cluster, "old", TokenRole::Read, None).await;
    cluster.client().start_drill(DrillId(1), "test").await.expect("no other drill runs");
    sleep(Duration::from_secs(1)).await;
    let status = cluster.client_of(&[follower]).drill_status().await.expect("it responds");
    let (process, term) = (status.process, status.term);
    let fault = FaultRequest { kind: FaultKind::Isolate, duration_ms: 4_000, process, term, number: 1 };
    cluster.client_of(&[follower]).inject_fault(DrillId(1), &fault).await.expect("a majority remains");
    let is_isolated = async || {
        let status = cluster.client_of(&[follower]).drill_status().await.expect("it responds");
        status.fault.is_some_and(|fault| fault.held_traffic)
    };
    while !is_isolated().await {
        tick().await;
    }

    let (at_leader, hash) = (cluster.client_of(&[leader]), TokenHash::of(b"aft_new"));
    at_leader.create_token("new", TokenRole::Read, hash, None).await.expect("the name is free");
    at_leader.revoke_token("old").await.expect("it exists");
    let new = cluster.client_as(&[follower], "aft_new");
    assert_eq!(list_graphs(&new).await, Ok(()));
    read(&new, "/metrics").await.expect("a route that is not forwarded works too");
    assert_eq!(list_graphs(&cluster.client_as(&[follower], &old)).await, Err(ProblemType::Unauthorized));
    assert!(cluster.queen(follower).read(|state| state.token(&hash).is_none()), "the follower did not lag");
}

#[tokio::test(start_paused = true)]
async fn open_streams_and_waiting_reads_fail_when_their_token_expires_or_is_revoked() {
    let cluster = Cluster::with_auth(THREE_QUEENS, &[]).await;
    cluster.submit("g").await;
    for (queen, ttl) in [(1, None), (2, None), (3, None), (1, Some(Span(3_000))), (2, Some(Span(3_000)))] {
        let name = format!("t{queen}-{}", ttl.is_some());
        let client = cluster.client_as(&[queen], &create(&cluster, &name, TokenRole::Read, ttl).await);
        let mut events = client.events(None, Some("g"));
        assert_eq!(events.next_unless_idle(Duration::from_secs(1)).await, Ok(None));
        let end = async {
            sleep(Duration::from_secs(1)).await;
            if ttl.is_none() {
                cluster.client().revoke_token(&name).await.expect("it exists");
            }
        };
        let (event, graph, ()) =
            tokio::join!(timeout(WAIT_TIMEOUT, events.next()), read(&client, "/v1/graphs/g?wait=5s"), end);
        assert_eq!(refused(event.expect("the stream ends")).map_err(|problem| problem.status), Err(401), "{name}");
        assert_eq!(graph.err().map(|problem| problem.status), Some(401), "{name}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_revoked_bootstrap_token_stays_revoked_and_a_new_one_restores_access() {
    let mut cluster = Cluster::with_auth(THREE_QUEENS, &[]).await;
    assert_eq!(listed(&cluster.client()).await, [("bootstrap".to_owned(), TokenState::Active)]);
    cluster.client().revoke_token("bootstrap").await.expect("it is configured");
    cluster.cut_power().await;
    for &queen in ALL {
        assert_eq!(list_graphs(&cluster.client_as(&[queen], BOOTSTRAP)).await, Err(ProblemType::Unauthorized));
    }
    for &queen in ALL {
        cluster.stop(queen).await;
        cluster.set_bootstrap_token(queen, Some("aft_second"));
        cluster.start(queen).await;
    }
    let expected = [TokenState::Revoked, TokenState::Active].map(|state| ("bootstrap".to_owned(), state));
    assert_eq!(listed(&cluster.client_as(ALL, "aft_second")).await, expected);
}

#[tokio::test(start_paused = true)]
async fn known_tokens_work_without_a_quorum_and_still_expire() {
    let mut cluster = Cluster::with_auth(THREE_QUEENS, &[]).await;
    let short = create(&cluster, "short", TokenRole::Read, Some(Span::from_secs(30))).await;
    sleep(Duration::from_secs(1)).await;
    cluster.stop(2).await;
    cluster.stop(3).await;
    for secret in [BOOTSTRAP, &short] {
        cluster.client_as(&[1], secret).show_cluster().await.expect("it needs no quorum");
    }
    let unknown = cluster.client_as(&[1], "aft_unknown").show_cluster().await;
    assert_eq!(unknown.err().map(|error| error.exit_code()), Some(3), "it cannot know that the token is invalid");
    sleep(Duration::from_secs(30)).await;
    assert_eq!(read(&cluster.client_as(&[1], &short), "/metrics").await.err().map(|it| it.status), Some(401));
}

#[tokio::test(start_paused = true)]
async fn at_feature_level_1_only_the_bootstrap_token_exists() {
    let cluster = Cluster::with_auth(&[FeatureLevel::V1, FeatureLevel::V2, FeatureLevel::V2], &[]).await;
    cluster.submit("g").await;
    assert_eq!(list_graphs(&cluster.client_as(ALL, "aft_unknown")).await, Err(ProblemType::Unauthorized));
    let created = refused(cluster.client().create_token("ci", TokenRole::Read, TokenHash([1; 32]), None).await);
    assert_eq!(created.map_err(|problem| problem.problem_type()), Err(ProblemType::FeatureLevelTooLow));
}

#[tokio::test(start_paused = true)]
async fn a_leader_with_authentication_off_still_checks_tokens_for_followers() {
    let mut cluster = Cluster::of(3, &[]).await;
    let secret = create(&cluster, "early", TokenRole::Read, None).await;
    let follower = cluster.followers().await[0];
    cluster.stop(follower).await;
    cluster.set_bootstrap_token(follower, Some(BOOTSTRAP));
    cluster.start(follower).await;
    assert_eq!(list_graphs(&cluster.client_as(&[follower], &secret)).await, Ok(()));
    assert_eq!(list_graphs(&cluster.client_as(&[follower], "aft_unknown")).await, Err(ProblemType::Unauthorized));
}

#[tokio::test(start_paused = true)]
async fn token_creation_is_safe_to_retry_and_its_errors_never_echo_a_secret() {
    let cluster = Cluster::with_auth(&THREE_QUEENS[..1], &[]).await;
    let hash = TokenHash([1; 32]).to_string();
    for (name, body, expected) in [
        ("ci", json!({"role": "read", "sha256": hash, "expires_in": "30d"}), 201),
        ("ci", json!({"role": "read", "sha256": hash, "expires_in": "30d"}), 200),
        ("ci", json!({"role": "operate", "sha256": hash}), 409),
        ("x", json!({"role": "read", "sha256": TokenHash::of(BOOTSTRAP.as_bytes()).to_string()}), 409),
        ("x", json!({"role": "root", "sha256": hash}), 400),
        ("x", json!({"role": "read", "sha256": "aft_secret"}), 400),
        ("x", json!({"role": "read", "sha256": hash, "expires_in": "0s"}), 400),
        ("aft_secret", json!({"role": "read", "sha256": hash}), 400),
    ] {
        let ask =
            Ask::change(Method::PUT, format!("/v1/tokens/{name}")).with_body(body.to_string(), "application/json");
        let (status, text) = match refused(cluster.client().ask(&ask).await) {
            Ok(answer) => (answer.status.as_u16(), answer.text()),
            Err(problem) => (problem.status, problem.detail),
        };
        assert_eq!(status, expected, "{name} {body}: {text}");
        assert!(!text.contains("aft_secret") && !text.contains(&hash), "{text}");
    }
}

#[tokio::test(start_paused = true)]
async fn every_queen_reports_which_token_made_each_change() {
    let mut cluster = Cluster::with_auth(THREE_QUEENS, &[]).await;
    let follower = cluster.followers().await[0];
    let ops = cluster.client_as(&[follower], &create(&cluster, "ops", TokenRole::Operate, None).await);
    let large = json!({"id": "g", "nodes": {"a": {"tool": "echo", "args": ["x".repeat(20_000)]}}});
    ops.submit_graph(large.to_string(), "application/json").await.expect("it is valid");
    cluster.client().pause_graph("g").await.expect("it runs");
    ops.revoke_forager("f").await.expect("it is a name");
    ops.add_member(4, &http(4), &raft(4)).await.expect("the id is free");
    ops.remove_member(4, false).await.expect("it is a member");
    ops.transfer(Some(follower as u64)).await.expect("it is a voter");
    ops.revoke_token("ops").await.expect("it exists");
    let expected = [
        "tool bootstrap",
        "token bootstrap",
        "graph ops",
        "node ops",
        "graph bootstrap",
        "forager_revoked ops",
        "member_added ops",
        "member_removed ops",
        "transfer_requested ops",
        "token ops",
    ];
    for &queen in ALL {
        let mut events = cluster.client_of(&[queen]).events(Some(0), None);
        for expected in expected {
            let event = events.next().await.expect("it is retained").document;
            let text = |field: &str| event[field].as_str();
            let what = text("action").or(text("type")).unwrap_or_default();
            assert_eq!(format!("{what} {}", text("by").unwrap_or_default()), expected, "queen {queen}");
        }
    }
    cluster.cut_power().await;
    let graph = cluster.client().show_graph("g").await.expect("it exists");
    assert_eq!(graph.submitted_by.as_deref(), Some("ops"), "the submitter is stored");
}
