//! Tests every route in the route table against every kind of credential.

use std::time::Duration;

use antfarm_api::{Access, Operation, Problem};
use antfarm_env::{Identity, Net};
use antfarm_model::{Span, TokenRole};
use axum::body::{Body, to_bytes};
use axum::http::request::Builder;
use axum::http::{Method, Request, Response, StatusCode};
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::time::{sleep, timeout};

use crate::cluster::{BOOTSTRAP, Cluster, WAIT_TIMEOUT, http};
use crate::tokens::{THREE_QUEENS, create};

/// Builds a request with an unknown query parameter. Handlers reject it, so even an authorized request changes nothing.
fn request(operation: Operation) -> Builder {
    let path = operation.path().split(['{', '}']).step_by(2).collect::<Vec<_>>().join("9");
    Request::builder().method(operation.method()).uri(format!("{path}?unknown=1"))
}

fn with_token(request: Builder, secret: Option<&str>) -> Builder {
    secret.into_iter().fold(request, |request, secret| request.header("authorization", format!("Bearer {secret}")))
}

pub(crate) async fn send(
    cluster: &Cluster,
    queen: usize,
    certificate: Option<&Identity>,
    request: Builder,
) -> Response<Body> {
    let network = certificate.map_or_else(|| cluster.network.clone(), |it| cluster.network.certified(it.clone()));
    let stream = Net::new(network).connect(&http(queen)).await.expect("the queen listens");
    let (mut sender, connection) = hyper::client::conn::http1::handshake(TokioIo::new(stream)).await.expect("HTTP");
    tokio::spawn(connection);
    let request = request.header("host", http(queen)).body(String::new()).expect("a valid request");
    sender.send_request(request).await.expect("a response").map(Body::new)
}

#[test]
fn only_health_checks_and_the_dashboard_are_public_and_the_read_role_allows_only_get() {
    let with = |access| Operation::ALL.iter().copied().filter(move |operation| operation.access() == access);
    assert_eq!(with(Access::Public).map(Operation::path).collect::<Vec<_>>(), ["/", "/healthz", "/readyz"]);
    assert_eq!(with(Access::Forager).collect::<Vec<_>>(), [Operation::ForagerSession, Operation::ForagerTunnel]);
    assert!(with(Access::Token(TokenRole::Read)).all(|operation| operation.method() == Method::GET));
    let is_about_work = |path: &str| {
        ["/v1/graphs", "/v1/batches", "/v1/schedules", "/v1/bundles", "/v1/datasets"]
            .iter()
            .any(|it| path.starts_with(it))
    };
    assert!(with(Access::Token(TokenRole::Submit)).all(|operation| is_about_work(operation.path())));
}

#[tokio::test(start_paused = true)]
async fn every_route_admits_exactly_the_roles_that_it_declares() {
    let cluster = Cluster::with_auth(THREE_QUEENS, &[]).await;
    for role in TokenRole::ALL {
        create(&cluster, role.as_str(), role, None).await;
    }
    create(&cluster, "expired", TokenRole::Operate, Some(Span(100))).await;
    create(&cluster, "revoked", TokenRole::Operate, None).await;
    cluster.client().revoke_token("revoked").await.expect("it exists");
    sleep(Duration::from_secs(1)).await;
    let credentials = [
        (None, Err("no token")),
        (Some("aft_unknown"), Err("token")),
        (Some("aft_two words"), Err("Bearer")),
        (Some("aft_expired"), Err("expired at")),
        (Some("aft_revoked"), Err("was revoked")),
        (Some("aft_read"), Ok(TokenRole::Read)),
        (Some("aft_submit"), Ok(TokenRole::Submit)),
        (Some("aft_operate"), Ok(TokenRole::Operate)),
        (Some(BOOTSTRAP), Ok(TokenRole::Operate)),
    ];
    let (leader, follower) = (cluster.leader().await, cluster.followers().await[0]);
    let member = Identity::Queen(follower as u64);
    // The last case simulates a follower that forwards requests without checking them.
    for (queen, forwarder) in [(leader, None), (follower, None), (leader, Some(&member))] {
        for &operation in Operation::ALL {
            for (secret, role) in credentials {
                let mut request = with_token(request(operation), secret);
                if forwarder.is_some() {
                    request = request.header("antfarm-forwarded", follower);
                }
                let context = format!("{operation:?} with {secret:?} at queen {queen} from {forwarder:?}");
                let (head, body) = send(&cluster, queen, forwarder, request).await.into_parts();
                let (status, cause) = match (operation.access(), role) {
                    (Access::Token(_), Err(cause)) => (StatusCode::UNAUTHORIZED, cause),
                    (Access::Token(needed), Ok(role)) if role < needed => (StatusCode::FORBIDDEN, needed.as_str()),
                    _ => {
                        assert!([200, 400].contains(&head.status.as_u16()), "{context}: {head:?}");
                        continue;
                    }
                };
                assert_eq!(head.status, status, "{context}");
                assert!(head.headers["www-authenticate"].as_bytes().starts_with(b"Bearer "), "{context}");
                let body = to_bytes(body, usize::MAX).await.expect("a body");
                let Problem { detail, .. } = serde_json::from_slice(&body).expect("a problem");
                assert!(detail.contains(cause) && !detail.contains("aft_"), "{context}: {detail}");
            }
        }
    }
}

#[tokio::test(start_paused = true)]
async fn unknown_paths_unsupported_methods_and_stale_reads_require_a_token() {
    let cluster = Cluster::with_auth(&THREE_QUEENS[..1], &[]).await;
    create(&cluster, "read", TokenRole::Read, None).await;
    for (method, path, anonymous, as_reader) in [
        (Method::GET, "/v2", 401, 404),
        (Method::GET, "/healthz/../v1/graphs", 401, 404),
        (Method::POST, "/healthz", 401, 405),
        (Method::PATCH, "/v1/tokens/x", 401, 405),
        (Method::HEAD, "/healthz", 200, 200),
        (Method::HEAD, "/v1/graphs", 401, 200),
        (Method::HEAD, "/v1/tokens", 401, 403),
        (Method::GET, "/v1/graphs?consistency=stale", 401, 200),
        (Method::GET, "/v1/tokens?consistency=stale", 401, 403),
    ] {
        for (secret, expected) in [(None, anonymous), (Some("aft_read"), as_reader)] {
            let request = with_token(Request::builder().method(method.clone()).uri(path), secret);
            assert_eq!(send(&cluster, 1, None, request).await.status(), expected, "{method} {path} with {secret:?}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_member_certificate_grants_access_only_to_peer_status_routes() {
    let cluster = Cluster::with_auth(THREE_QUEENS, &[]).await;
    let members = cluster.client().show_cluster().await.expect("it responds").members;
    assert!(members.iter().all(|member| member.reachable), "{members:?}");
    let (member, others) = (Identity::Queen(2), [Identity::Queen(4), Identity::Forager("2".to_owned())]);
    let status = async |identity, request| send(&cluster, 1, Some(identity), request).await.status();
    for path in ["/v1/cluster?scope=member", "/v1/drill"] {
        assert_eq!(status(&member, Request::get(path)).await, 200, "{path}");
        assert_eq!(status(&member, Request::get(path).header("antfarm-forwarded", 2)).await, 401, "{path}");
        for other in &others {
            assert_eq!(status(other, Request::get(path)).await, 401, "{other} at {path}");
        }
    }
    assert_eq!(status(&member, Request::get("/v1/cluster")).await, 401);
    for &operation in Operation::ALL.iter().filter(|operation| matches!(operation.access(), Access::Token(_))) {
        assert_eq!(status(&member, request(operation)).await, 401, "{operation:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_token_is_checked_before_the_body_is_read_and_again_afterwards() {
    let cluster = Cluster::with_auth(THREE_QUEENS, &[]).await;
    let body = r#"{"id": "g", "nodes": {"a": {"tool": "echo"}}}"#;
    for queen in 1..=3 {
        let name = format!("slow-{queen}");
        let secret = create(&cluster, &name, TokenRole::Submit, None).await;
        for (secret, sends_body) in [("aft_unknown", false), (secret.as_str(), true)] {
            let mut stream = Net::new(cluster.network.clone()).connect(&http(queen)).await.expect("it listens");
            let length = body.len();
            let head = format!(
                "POST /v1/graphs HTTP/1.1\r\nhost: q\r\nauthorization: Bearer {secret}\r\ncontent-length: {length}\r\n\r\n"
            );
            stream.write_all(head.as_bytes()).await.expect("it reads");
            if sends_body {
                sleep(Duration::from_secs(1)).await;
                cluster.client().revoke_token(&name).await.expect("it exists");
                stream.write_all(body.as_bytes()).await.expect("it waits for the body");
            }
            let line = timeout(WAIT_TIMEOUT, BufReader::new(stream).lines().next_line()).await.expect("it responds");
            assert_eq!(line.expect("text").as_deref(), Some("HTTP/1.1 401 Unauthorized"), "queen {queen}, {secret}");
        }
    }
}
