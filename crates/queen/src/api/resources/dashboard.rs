//! Serves the dashboard: one page, built from `dashboard/` with its script and styles inlined.

use std::fmt::Write as _;

use axum::http::{HeaderMap, HeaderValue, header};
use axum::response::{Html, IntoResponse, Response};

use crate::api::Api;

const PAGE: &str = include_str!("../../../assets/dashboard.html");
const PAGE_GZIP: &[u8] = include_bytes!("../../../assets/dashboard.html.gz");

/// The content security policy. It ends in `connect-src 'self'`, so that the members' addresses can be appended.
const POLICY: &str = include_str!("../../../assets/dashboard.csp");

pub(crate) async fn show(api: Api, request: HeaderMap) -> Response {
    let mut policy = POLICY.trim_end().to_owned();
    let members = api.shared.replica.members().borrow().clone();
    for source in members.values().filter_map(|member| host_source(&member.http)) {
        let _ = write!(policy, " {}://{source}", api.scheme()); // writing to a String cannot fail
    }
    let headers = [
        (header::CACHE_CONTROL, "no-cache"),
        (header::REFERRER_POLICY, "no-referrer"),
        (header::VARY, "accept-encoding"),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
    ];
    let headers = (headers, [(header::CONTENT_SECURITY_POLICY, policy)]);
    if request.get_all(header::ACCEPT_ENCODING).iter().any(accepts_gzip) {
        (headers.0, headers.1, [(header::CONTENT_ENCODING, "gzip")], Html(PAGE_GZIP)).into_response()
    } else {
        (headers.0, headers.1, Html(PAGE)).into_response()
    }
}

/// Converts an address to a host source for the content security policy. That syntax allows neither IPv6 addresses nor
/// underscores, so such hosts become `*` and match by port alone.
fn host_source(address: &str) -> Option<String> {
    let (host, port) = address.rsplit_once(':')?;
    let is_plain = host.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-.".contains(&byte));
    Some(format!("{}:{}", if is_plain { host } else { "*" }, port.parse::<u16>().ok()?))
}

fn accepts_gzip(value: &HeaderValue) -> bool {
    value.to_str().unwrap_or_default().split(',').any(|coding| {
        let (name, weight) = coding.split_once(';').unwrap_or((coding, "q=1"));
        let weight = weight.trim().strip_prefix("q=").and_then(|weight| weight.parse::<f32>().ok());
        name.trim().eq_ignore_ascii_case("gzip") && weight.is_some_and(|weight| weight > 0.0)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_member_address_cannot_inject_into_the_content_security_policy() {
        assert_eq!(host_source("q1.example:7101").as_deref(), Some("q1.example:7101"));
        for address in ["[::1]:7101", "q_1:7101", "q; script-src *:7101"] {
            assert_eq!(host_source(address).as_deref(), Some("*:7101"), "{address}");
        }
        assert_eq!((host_source("q:1; img-src *"), host_source("q")), (None, None));
    }

    #[test]
    fn gzip_is_used_only_if_accept_encoding_lists_it_with_a_nonzero_weight() {
        let accepts = |text| accepts_gzip(&HeaderValue::from_static(text));
        assert_eq!(
            ["gzip, deflate, br", "br, GZIP;q=0.5", "gzip; q=0", "br", ""].map(accepts),
            [true, true, false, false, false]
        );
    }
}
