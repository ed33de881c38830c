//! Parses queen addresses and builds request paths.

use std::fmt::Write as _;

use antfarm_api::Operation;
use antfarm_model::base_url;

use crate::error::ClientError;

/// How often a round of tries uses a load balancer, which may choose another queen each time.
const BALANCER_TRIES: usize = 3;

/// Validates an address and returns it as `host:port` or `host:port/path`. It needs the `scheme` prefix or a port.
pub(crate) fn server(scheme: &str, text: &str) -> Result<String, ClientError> {
    let rest = text.trim().strip_prefix(scheme);
    let default_port = rest.map(|_| if scheme == "https://" { 443 } else { 80 });
    base_url::normalize(rest.unwrap_or(text.trim()), default_port)
        .ok_or_else(|| ClientError::BadServer(text.to_owned()))
}

/// The number of tries in one round over `servers`. An address with a path or a default port counts as a load balancer.
pub(crate) fn tries_per_round(servers: &[String]) -> usize {
    let has_balancer = servers.iter().any(|server| base_url::host_header(server) != server);
    servers.len().max(if has_balancer { BALANCER_TRIES } else { 0 })
}

/// The path of an operation, with its parameters replaced by the percent-encoded `names`.
pub(crate) fn path(operation: Operation, names: &[&str]) -> String {
    let mut pieces = operation.path().split(['{', '}']).step_by(2);
    let mut path = pieces.next().unwrap_or_default().to_owned();
    for (name, piece) in names.iter().zip(pieces) {
        escape(name, &mut path);
        path.push_str(piece);
    }
    path
}

/// Appends a query string to `path`, omitting pairs without a value.
pub(crate) fn with_query(path: &str, pairs: &[(&str, Option<String>)]) -> String {
    let mut address = path.to_owned();
    let mut separator = if path.contains('?') { '&' } else { '?' };
    for (key, value) in pairs {
        if let Some(value) = value {
            address.push(separator);
            address.push_str(key);
            address.push('=');
            escape(value, &mut address);
            separator = '&';
        }
    }
    address
}

fn escape(text: &str, into: &mut String) {
    for byte in text.bytes() {
        if byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'.' | b'_' | b'~') {
            into.push(char::from(byte));
        } else {
            let _ = write!(into, "%{byte:02X}"); // writing to a String cannot fail
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_server_address_is_accepted_with_or_without_its_scheme() {
        for text in ["http://127.0.0.1:7101", "127.0.0.1:7101", " http://127.0.0.1:7101/ "] {
            assert_eq!(server("http://", text).as_deref(), Ok("127.0.0.1:7101"));
        }
        assert_eq!(server("http://", "[::1]:7101").as_deref(), Ok("[::1]:7101"));
        assert_eq!(server("https://", "https://ops/antfarm/").as_deref(), Ok("ops:443/antfarm"));
    }

    #[test]
    fn invalid_server_addresses_are_rejected() {
        for text in ["", "localhost", "https://localhost:7101", "http://:7101", "a b:1", "x:99999", "http://h:1/v1"] {
            assert_eq!(server("http://", text), Err(ClientError::BadServer(text.to_owned())));
        }
    }

    #[test]
    fn path_and_query_parameters_are_percent_encoded() {
        assert_eq!(path(Operation::ShowNode, &["a/b?", "fan[3]"]), "/v1/graphs/a%2Fb%3F/nodes/fan%5B3%5D");
        let pairs = [("state", None), ("after", Some("a b".to_owned())), ("limit", Some("3".to_owned()))];
        assert_eq!(with_query("/v1/graphs", &pairs), "/v1/graphs?after=a%20b&limit=3");
    }
}
