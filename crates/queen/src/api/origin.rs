//! Refuses requests that a web page makes through a visitor's browser.
//!
//! A page on another site sends its own `Origin`. A page whose DNS name was rebound to this queen has a matching
//! `Origin`, but sends that name as `Host`.

use std::net::IpAddr;

use axum::extract::{Request, State};
use axum::http::header::{HOST, ORIGIN};
use axum::middleware::Next;
use axum::response::Response;

use super::Api;
use super::problem::{Kind, Problem};

/// Middleware for every route, including the WebSocket upgrade.
pub(super) async fn refuse_foreign(
    State(api): State<Api>,
    mut request: Request,
    next: Next,
) -> Result<Response, Problem> {
    let headers = request.headers_mut();
    // Browsers always send `Host`; HTTP/1.0 health checks may not.
    if !headers.get_all(HOST).iter().all(|host| host.to_str().is_ok_and(|host| api.allows_host(host))) {
        return Err(Problem::new(Kind::Forbidden, "the Host header is not in this queen's allowed_hosts"));
    }
    let host = headers.get(HOST).and_then(|host| host.to_str().ok());
    let mut origins = headers.get_all(ORIGIN).iter().map(|origin| origin.to_str().ok());
    if !origins.all(|origin| origin.zip(host).is_some_and(|(origin, host)| is_same_origin(origin, host))) {
        let detail = "cross-origin requests are not allowed: omit the Origin header, or make it match the Host header";
        return Err(Problem::new(Kind::Forbidden, detail));
    }
    // Forwarding replaces `Host`, so the leader would take this origin for a foreign one.
    headers.remove(ORIGIN);
    Ok(next.run(request).await)
}

impl Api {
    fn allows_host(&self, host: &str) -> bool {
        let (allowed, config, name) = (&self.shared.options.allowed_hosts, &self.shared.config, name_of(host));
        let matches = |other: &str| name_of(other).eq_ignore_ascii_case(name);
        allowed.is_empty()
            || name.parse::<IpAddr>().is_ok() // an address cannot be rebound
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
        // Some WebSocket libraries omit the scheme. Browsers do so only in `null`, which any page can cause.
        None => return origin != "null" && name_of(origin).eq_ignore_ascii_case(name_of(host)),
    };
    let authority = authority.trim_end_matches('/').trim_end_matches(default_port);
    authority.eq_ignore_ascii_case(host.trim_end_matches(default_port))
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
    fn an_origin_must_name_the_same_host_and_port() {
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
}
