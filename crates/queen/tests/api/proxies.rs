//! What queens do for proxies and load balancers: paths, origins, tunnels and cheap forwarding.

use std::time::{Duration, UNIX_EPOCH};

use antfarm_env::{Identity, Net};
use antfarm_model::FeatureLevel;
use antfarm_tls::{Authority, Subject};
use axum::body::to_bytes;
use axum::http::{Request, Version};
use futures_util::{SinkExt as _, StreamExt as _};
use serde_json::{Value, json};
use tokio_tungstenite::tungstenite::Message;

use crate::cluster::{Cluster, http, read, tick};
use crate::contract::send;
use crate::metrics::metric;

async fn opened(cluster: &Cluster, queen: usize) -> u64 {
    metric(cluster, queen, "antfarm_leader_connections_total").await.expect("it is exported")
}

#[tokio::test(start_paused = true)]
async fn a_follower_keeps_a_connection_to_the_leader_and_to_its_successor() {
    let mut cluster = Cluster::of(3, &[]).await;
    cluster.submit("g").await;
    let (leader, follower) = (cluster.leader().await, cluster.followers().await[0]);
    let (client, before) = (cluster.client_of(&[follower]), opened(&cluster, follower).await);
    for _ in 0..20 {
        client.pause_graph("g").await.expect("it is forwarded");
        let old_style = Request::get("/v1/graphs").version(Version::HTTP_10).header("connection", "close");
        assert_eq!(send(&cluster, follower, old_style, "").await.status(), 200);
        tick().await;
    }
    read(&client, "/v1/graphs/g?wait=5s").await.expect("the leader passes its probes");
    let reused = opened(&cluster, follower).await;
    assert!(reused <= before + 2, "{before} became {reused}");

    tokio::time::sleep(Duration::from_secs(7)).await;
    client.show_graph("g").await.expect("it is forwarded");
    assert_eq!(opened(&cluster, follower).await, reused);
    let followers = cluster.followers().await;
    cluster.stop(leader).await;
    for queen in followers {
        cluster.leader().await;
        let before = opened(&cluster, queen).await;
        assert_eq!(send(&cluster, queen, Request::post("/v1/graphs/g/resume"), "").await.status(), 200);
        assert_eq!(opened(&cluster, queen).await, before);
    }
}

#[tokio::test(start_paused = true)]
async fn a_follower_drops_its_idle_connections_when_it_reloads_its_certificate() {
    let now = UNIX_EPOCH.elapsed().expect("the clock is set").as_secs().cast_signed();
    let (folder, ca) = (tempfile::tempdir().expect("a directory"), Authority::generate("test", now).expect("a CA"));
    let authority = Authority::load(&ca.cert, &ca.key).expect("it is valid");
    let issue = |id: usize| {
        let subject = Subject { cluster: "test".to_owned(), identity: Identity::Queen(id as u64) };
        let own =
            authority.issue(&subject, &["127.0.0.1".to_owned()], now, Duration::from_hours(24)).expect("it signs");
        [("ca", &ca.cert), ("cert", &own.cert), ("key", &own.key)].map(|(name, text)| {
            let path = folder.path().join(format!("{name}-{id}"));
            std::fs::write(&path, text).expect("it is writable");
            Some(path)
        })
    };
    let mut cluster = Cluster::of(3, &[]).await;
    for id in 1..=3 {
        cluster.stop(id).await;
        let options = cluster.options(id);
        [options.tls_ca, options.tls_cert, options.tls_key] = issue(id);
        options.tls_allow_plaintext = true; // for this test's clients
    }
    for id in 1..=3 {
        cluster.start(id).await;
    }
    cluster.submit("g").await;
    let follower = cluster.followers().await[0];
    let read_later = async || {
        tokio::time::sleep(Duration::from_millis(2_500)).await; // between the reload interval and the idle timeout
        // Three at once, because the status polls and the health probes open two connections without counting them.
        let (client, path) = (cluster.client_of(&[follower]), "/v1/graphs/g?wait=50ms");
        tokio::try_join!(read(&client, path), read(&client, path), read(&client, path)).expect("they are forwarded");
        opened(&cluster, follower).await
    };
    let before = read_later().await;
    assert_eq!(read_later().await, before);
    issue(follower);
    let after = read_later().await;
    assert!(after > before, "the old connections are still in use");
    assert_eq!(read_later().await, after);

    let client = cluster.client_of(&[follower]);
    futures_util::future::try_join_all((0..30).map(|_| client.show_graph("g"))).await.expect("they are forwarded");
    assert!(opened(&cluster, follower).await < before + 15, "a burst shares its connections");
}

#[tokio::test(start_paused = true)]
async fn a_write_that_cannot_be_resent_never_takes_an_idle_connection() {
    let cluster = Cluster::with_levels(&[FeatureLevel(2); 3], &[]).await;
    cluster.submit("g").await;
    let follower = cluster.followers().await[0];
    cluster.client_of(&[follower]).show_graph("g").await.expect("it is forwarded");
    let before = opened(&cluster, follower).await;
    assert_eq!(send(&cluster, follower, Request::post("/v1/graphs/g/pause"), "").await.status(), 200);
    assert_eq!(opened(&cluster, follower).await, before + 1);
}

#[tokio::test(start_paused = true)]
async fn urls_in_responses_start_with_a_forwarded_prefix_only_if_it_is_a_plain_path() {
    let cluster = Cluster::of(3, &[]).await;
    let follower = cluster.followers().await[0];
    for (header, prefix) in [("/a/b/", Some("/a/b")), ("//other", None), ("/\"", None), ("/", None)] {
        let submit = Request::post("/v1/graphs").header("x-forwarded-prefix", header);
        let response = send(&cluster, follower, submit, r#"{"id": "g", "nodes": {"a": {"tool": "echo"}}}"#).await;
        assert_eq!(response.headers()["location"], format!("{}/v1/graphs/g", prefix.unwrap_or_default()));
        let response = send(&cluster, 1, Request::get("/openapi.json").header("x-forwarded-prefix", header), "").await;
        let body = to_bytes(response.into_body(), usize::MAX).await.expect("a body");
        assert_eq!(serde_json::from_slice::<Value>(&body).expect("JSON")["servers"][0]["url"], json!(prefix));
    }
}

#[tokio::test(start_paused = true)]
async fn an_origin_may_match_a_forwarded_host_that_is_allowed() {
    let mut cluster = Cluster::of(1, &[]).await;
    cluster.options(1).allowed_hosts = vec!["ops".to_owned()];
    cluster.restart_with(1, |_| {}).await;
    for (origin, host, status) in [("ops", "ops", 200), ("other", "ops", 403), ("other", "other", 403)] {
        let request = Request::get("/healthz").header("origin", format!("https://{origin}"));
        assert_eq!(send(&cluster, 1, request.header("x-forwarded-host", host), "").await.status(), status);
    }
}

#[tokio::test(start_paused = true)]
async fn a_tunnel_ends_at_the_chosen_member_and_leads_only_to_the_session_route() {
    let mut cluster = Cluster::of(3, &[]).await;
    let net = Net::new(cluster.network.clone());
    let open = async |member: &str| {
        let stream = net.connect(&http(1)).await.expect("it listens");
        tokio_tungstenite::client_async(format!("ws://proxy/v1/forager/tunnel/{member}"), stream).await
    };
    for (member, end, path, status) in [
        ("any", 1, "/v1/forager", "101"),
        ("3", 3, "/v1/forager", "101"),
        ("3", 3, "/v1/graphs", "404"),
        ("9", 1, "/v1/forager/tunnel/2", "404"),
    ] {
        let (mut socket, response) = open(member).await.expect("the tunnel opens");
        assert_eq!(response.headers()["antfarm-tunnel-end"], http(end));
        let upgrade = "connection: upgrade\r\nupgrade: websocket\r\nsec-websocket-version: 13\r\nsec-websocket-key: a";
        socket.send(Message::binary(format!("GET {path} HTTP/1.1\r\n{upgrade}\r\n\r\n"))).await.expect("it is open");
        let answer = socket.next().await.expect("a message").expect("it is valid").into_text().expect("HTTP");
        assert!(answer.starts_with(&format!("HTTP/1.1 {status}")), "{path}: {answer}");
        assert!(!matches!(socket.next().await, Some(Ok(Message::Binary(_)))), "a silent tunnel is closed");
    }
    cluster.stop(3).await;
    assert!(open("3").await.is_err_and(|error| error.to_string().contains("503")));
}
