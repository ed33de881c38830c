//! Refuses cross-site and DNS-rebinding requests from browsers.
//!
//! A page on another site is detected by its `Origin`. A page whose DNS name was rebound to this queen has a matching
//! `Origin`, and is detected by its `Host`. The members' origins are allowed, so that a dashboard can fail over to
//! another queen.

use std::net::IpAddr;

use axum::extract::Request;
use axum::http::header::{self, HOST, ORIGIN};
use axum::http::{HeaderName, HeaderValue, Method, StatusCode};
use axum::response::{IntoResponse, Response};

use super::handler::Handler;
use super::problem::{Kind, Problem};
use crate::api::Api;

/// The headers of the response to a CORS preflight request, which never has a token.
const PREFLIGHT: [(HeaderName, &str); 3] = [
    (header::ACCESS_CONTROL_ALLOW_METHODS, "GET, POST, PUT, DELETE"),
    (header::ACCESS_CONTROL_ALLOW_HEADERS, "authorization, content-type, idempotency-key"),
    (header::ACCESS_CONTROL_MAX_AGE, "600"),
];

/// Middleware that checks `Host` and `Origin` on every route, including the WebSocket upgrade.
pub(crate) async fn refuse_cross_origin(api: Api, mut request: Request, next: Handler) -> Result<Response, Problem> {
    let headers = request.headers_mut();
    // A missing `Host` is allowed: browsers always send one, but HTTP/1.0 health checks may not.
    if !headers.get_all(HOST).iter().all(|host| host.to_str().is_ok_and(|host| api.allows_host(host))) {
        return Err(Problem::new(Kind::Forbidden, "the Host header is not in this queen's allowed_hosts"));
    }
    let host = headers.get(HOST).and_then(|host| host.to_str().ok());
    // A page cannot add this header to a request for another origin, because no preflight response allows it.
    let public = headers.get("x-forwarded-host").and_then(|hosts| hosts.to_str().ok()?.split(',').next());
    let hosts = [host, public.filter(|host| api.allows_host(host))];
    let is_own = |origin: &&HeaderValue| {
        origin.to_str().is_ok_and(|origin| hosts.iter().flatten().any(|host| is_same_origin(origin, host)))
    };
    let others: Vec<HeaderValue> = headers.get_all(ORIGIN).iter().filter(|origin| !is_own(origin)).cloned().collect();
    if !others.iter().all(|origin| origin.to_str().is_ok_and(|origin| api.is_member_origin(origin))) {
        let detail = "cross-origin requests are not allowed: omit the Origin header, or make it match the Host header \
                      or a member's address; a proxy must keep Host with its port, or set X-Forwarded-Host";
        return Err(Problem::new(Kind::Forbidden, detail));
    }
    // Forwarding replaces `Host`, so the leader would reject this origin as foreign.
    headers.remove(ORIGIN);
    let Some(origin) = others.into_iter().next() else { return Ok(next.run(api, request).await) };
    let mut response = if request.method() == Method::OPTIONS {
        (StatusCode::NO_CONTENT, PREFLIGHT).into_response()
    } else {
        next.run(api, request).await
    };
    response.headers_mut().insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, origin);
    response.headers_mut().append(header::VARY, HeaderValue::from_static("origin"));
    Ok(response)
}

impl Api {
    fn is_member_origin(&self, origin: &str) -> bool {
        let members = self.shared.replica.members();
        members.borrow().values().any(|member| is_origin_of(origin, self.scheme(), &member.http))
    }

    fn allows_host(&self, host: &str) -> bool {
        let (allowed, config, name) = (&self.shared.options.allowed_hosts, &self.shared.config, name_of(host));
        let matches = |other: &str| name_of(other).eq_ignore_ascii_case(name);
        allowed.is_empty()
            || name.parse::<IpAddr>().is_ok() // DNS rebinding cannot affect an IP address
            || allowed.iter().any(|other| matches(other))
            || matches(config.advertised_http())
            || self.http_address(config.id).is_some_and(|own| matches(&own))
    }
}

/// Compares host and port. The scheme is ignored, because a proxy may terminate TLS.
fn is_same_origin(origin: &str, host: &str) -> bool {
    let (authority, default_port) = match origin.split_once("://") {
        Some(("http" | "ws", authority)) => (authority, ":80"),
        Some(("https" | "wss", authority)) => (authority, ":443"),
        Some(_) => return false,
        // Some WebSocket libraries omit the scheme. Browsers do so only in the origin `null`, which any page can send.
        None => return origin != "null" && name_of(origin).eq_ignore_ascii_case(name_of(host)),
    };
    let authority = authority.trim_end_matches('/').trim_end_matches(default_port);
    authority.eq_ignore_ascii_case(host.trim_end_matches(default_port))
}

/// Whether `origin` names the API at `address`. A loopback address also matches `localhost`.
fn is_origin_of(origin: &str, scheme: &str, address: &str) -> bool {
    let is_loopback = name_of(address).parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback());
    let alias = address.rsplit_once(':').filter(|_| is_loopback).map(|(_, port)| format!("localhost:{port}"));
    origin.split_once("://").is_some_and(|(used, _)| used == scheme)
        && (is_same_origin(origin, address) || alias.is_some_and(|alias| is_same_origin(origin, &alias)))
}

/// Strips the port, IPv6 brackets and a final dot.
fn name_of(authority: &str) -> &str {
    let with_port = authority.rsplit_once(':').filter(|(_, port)| port.parse::<u16>().is_ok());
    with_port.map_or(authority, |(name, _)| name).trim_start_matches('[').trim_end_matches([']', '.'])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_origin_is_same_origin_only_if_its_host_and_port_match_the_host_header() {
        for origin in ["http://q:7101", "https://Q:7101", "ws://q:7101/", "q:7101", "q"] {
            assert!(is_same_origin(origin, "q:7101"), "{origin}");
        }
        for origin in
            ["null", "", "http://q", "http://q:3000", "http://q.example:7101", "http://q:7101@x", "file://q:7101"]
        {
            assert!(!is_same_origin(origin, "q:7101"), "{origin}");
        }
        assert!(is_same_origin("https://q", "q:443") && is_same_origin("http://[::1]:80", "[::1]"));
        assert!(!is_same_origin("http://q", "q:443") && !is_same_origin("null", "null:7101"));
    }

    #[test]
    fn a_member_origin_must_match_in_scheme_host_and_port() {
        assert!(is_origin_of("https://q:7101", "https", "q:7101"));
        assert!(is_origin_of("http://localhost:7101", "http", "127.0.0.1:7101"));
        for origin in
            ["http://q:7101", "wss://q:7101", "https://q:7102", "https://localhost:7101", "q:7101", "q", "null"]
        {
            assert!(!is_origin_of(origin, "https", "q:7101"), "{origin}");
        }
    }
}
