//! The router matches the OpenAPI document, and every error is a problem document.

use std::collections::BTreeSet;

use antfarm_api::{Problem, ProblemType};
use antfarm_env::Net;
use axum::body::{Body, to_bytes};
use axum::http::request::Builder;
use axum::http::{Request, Response, Version};
use hyper_util::rt::TokioIo;
use serde_json::Value;

use crate::cluster::{Cluster, http, read};

#[tokio::test(start_paused = true)]
async fn every_path_has_exactly_the_documented_methods_and_accepts_the_documented_parameters() {
    let cluster = Cluster::of(1, &[]).await;
    let document: Value = read(&cluster.client(), "/openapi.json").await.expect("served").json().expect("JSON");
    let mut operations = 0;
    for (template, methods) in document["paths"].as_object().expect("paths") {
        let path = template.split(['{', '}']).step_by(2).collect::<Vec<_>>().join("9");
        let methods = methods.as_object().expect("methods");
        let response = send(&cluster, 1, Request::trace(&path), "").await;
        let allow = response.headers()["allow"].to_str().expect("text").to_lowercase();
        let allowed: BTreeSet<&str> = allow.split(',').filter(|method| *method != "head").collect();
        assert_eq!(allowed, methods.keys().map(String::as_str).collect(), "{template}");
        assert_eq!(problem(response).await.problem_type(), ProblemType::MethodNotAllowed);
        for (method, operation) in methods {
            operations += 1;
            let parameters = operation["parameters"].as_array().expect("parameters").iter();
            let parameters = parameters.filter(|parameter| parameter["in"] == "query");
            for parameter in parameters.clone() {
                let others = parameters.clone().filter(|other| other["required"] == true && *other != parameter);
                let query: Vec<String> = others.chain([parameter]).map(sample).collect();
                let uri = format!("{path}?{}", query.join("&"));
                let request = Request::builder().method(method.to_uppercase().as_str()).uri(&uri);
                assert_ne!(send(&cluster, 1, request, "").await.status(), 400, "{method} {uri}");
            }
        }
    }
    assert_eq!(operations, antfarm_api::Operation::ALL.len());
}

#[tokio::test(start_paused = true)]
async fn leaders_and_followers_reject_bad_requests_with_problem_documents() {
    use ProblemType::{BadRequest, Invalid, MethodNotAllowed, NotFound, TooLarge, UpgradeRequired};
    let cluster = Cluster::of(3, &[("limits.graph_bytes", "1KiB")]).await;
    cluster.submit("g").await;
    let large = " ".repeat(2_000);
    let decide = "/v1/graphs/g/nodes/a/decide";
    for queen in 1..=3 {
        for (request, body, expected, detail) in [
            (Request::get("/v2"), "", NotFound, "unknown path"),
            (Request::put("/v1/graphs"), "", MethodNotAllowed, "Allow"),
            (Request::get("/v1/graphs/%FF"), "", BadRequest, "UTF-8"),
            (Request::get("/v1/graphs/g/nodes/a/attempts/first/log"), "", BadRequest, "first"),
            (Request::get("/v1/graphs?limit=many"), "", BadRequest, "limit"),
            (Request::get("/v1/graphs?consistency=stale&limits=1"), "", BadRequest, "limits"),
            (Request::get("/v1/graphs?state=unrecognized"), "", BadRequest, "running"),
            (Request::get("/v1/events").header("last-event-id", "x"), "", BadRequest, "Last-Event-ID"),
            (Request::post(decide), "{", BadRequest, "invalid body"),
            (Request::post(decide), r#"{"verdict": "maybe", "fence": 1}"#, BadRequest, "verdict"),
            (Request::post("/v1/cluster/transfer"), "[null, null]", BadRequest, "object"),
            (Request::post("/v1/graphs"), "{}", Invalid, "id"),
            (Request::post("/v1/graphs"), &large, TooLarge, "1024"),
            (Request::post("/v1/graphs").header("transfer-encoding", "chunked"), &large, TooLarge, "1024"),
            (Request::get("/v1/forager"), "", BadRequest, "upgrade"),
            (websocket("12"), "", BadRequest, "13"),
            (websocket("13").version(Version::HTTP_10), "", UpgradeRequired, "upgrade"),
        ] {
            let context = format!("queen {queen}, {request:?}");
            let problem = problem(send(&cluster, queen, request, body).await).await;
            assert_eq!(problem.problem_type(), expected, "{context}: {problem:?}");
            assert!(problem.detail.contains(detail), "{context}: {problem:?}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_missing_result_is_null_in_a_node_view_and_omitted_in_a_node_list() {
    let cluster = Cluster::of(1, &[]).await;
    cluster.submit("g").await;
    let text = async |path| read(&cluster.client(), path).await.expect("it exists").text();
    assert!(text("/v1/graphs/g/nodes/a").await.ends_with(r#""needs":[],"needs_count":0,"args":[1],"result":null}"#));
    assert!(text("/v1/graphs/g/nodes").await.ends_with(r#""reason":null}],"next":null}"#));
}

/// A query parameter with a valid value.
fn sample(parameter: &Value) -> String {
    let (name, schema) = (parameter["name"].as_str().expect("a name"), &parameter["schema"]);
    let value = schema["enum"][0].as_str().unwrap_or(if schema["type"] == "boolean" { "true" } else { "1" });
    format!("{name}={}", value.repeat(if name == "bundle" { 64 } else { 1 }))
}

fn websocket(version: &str) -> Builder {
    Request::get("/v1/forager")
        .header("connection", "upgrade")
        .header("upgrade", "websocket")
        .header("sec-websocket-key", "AAAAAAAAAAAAAAAAAAAAAA==")
        .header("sec-websocket-version", version)
}

pub(crate) async fn send(cluster: &Cluster, queen: usize, request: Builder, body: &str) -> Response<Body> {
    let stream = Net::new(cluster.network.clone()).connect(&http(queen)).await.expect("the queen listens");
    let (mut sender, connection) = hyper::client::conn::http1::handshake(TokioIo::new(stream)).await.expect("HTTP");
    tokio::spawn(connection);
    let request = request.header("host", http(queen)).body(body.to_owned()).expect("a valid request");
    sender.send_request(request).await.expect("a response").map(Body::new)
}

async fn problem(response: Response<Body>) -> Problem {
    let (parts, body) = response.into_parts();
    assert_eq!(parts.headers["content-type"], "application/problem+json", "{parts:?}");
    assert!(parts.headers.contains_key("antfarm-index"), "{parts:?}");
    let problem: Problem =
        serde_json::from_slice(&to_bytes(body, usize::MAX).await.expect("a body")).expect("a problem");
    assert_eq!(parts.status, problem.status);
    problem
}
